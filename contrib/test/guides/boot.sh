# shellcheck shell=bash disable=SC2154 # a part of run.sh
# The databases use single_primary. So the packaged agent, in its sandbox, must tell a boot of its host from a restart.

# log_of_last_start prints what the running agent of web1 has logged.
log_of_last_start() {
  on web1 journalctl --no-pager "_SYSTEMD_INVOCATION_ID=$(on web1 systemctl show -P InvocationID muster)"
}

expect_restart_without_wait() {
  on web1 systemctl restart muster
  await_match 30 'the agent has logged its start' '*listening*' log_of_last_start
  log_of_last_start | has_no 'the host has booted' || fail 'a restart waits for a current catalog'
}

step 'an agent waits for a current catalog after a boot, but not after a restart'
expect_restart_without_wait

record=$(on web1 cat /var/lib/muster/local/boot)
has_new_boot_record() { [ "$(on web1 cat /var/lib/muster/local/boot)" != "$record" ]; }

podman stop -t 90 web1 >/dev/null
podman start web1 >/dev/null
await 90 'the agent runs again' podman exec web1 systemctl is-active muster
await_match 30 'the agent has waited' '*the host has booted*' log_of_last_start
await 30 'the agent has recorded the boot' has_new_boot_record

expect_restart_without_wait
