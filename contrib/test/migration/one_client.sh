# shellcheck shell=bash disable=SC2154 # a part of run.sh
# "muster consul switch" on web1, with all that can go wrong. The sync runs, and the resolver asks muster's servers.

# fingerprint prints all that a switch may change on web1.
fingerprint() {
  on web1 sh -c 'find /etc/muster.d /etc/consul.d /etc/systemd/system /run/systemd/system /var/lib/muster/local/services \
    /var/lib/muster/local/checks /var/lib/muster/local/tokens -type f -exec md5sum {} + | sort; ls /var/lib /var/lib/muster/consul-* 2>&1; :'
}
is_as_before() {
  fingerprint | diff "$tmp/fingerprint" - || fail 'web1 is not as it was before the switch'
  is '8500=consul 8510=muster' http_ports web1
  leaves_no_tokens web1
  await_right_answers
}
has_moved() {
  runs_only muster 8500 web1
  leaves_no_tokens web1
  is running on web1 systemctl is-system-running
  await_right_answers
}

# refuses PATTERN ARGUMENT...: the switch exits with 1, and prints a match.
refuses() {
  await_match 0 "switch ${*:2} refuses" "$1" switch "${@:2}"
  [ "$got_status" = 1 ] || fail "switch ${*:2}: got exit code $got_status, want 1"
}

# watched WHAT COMMAND...: runs a command, and prints the longest gaps that web1's programs and another host have seen.
watched() {
  local ports lookups
  on web1 python3 /tests/migration/gaps.py ports >"$tmp/ports" </dev/null &
  ports=$!
  on web2 python3 /tests/migration/gaps.py lookups "${ip[web1]}" web db shop >"$tmp/lookups" </dev/null &
  lookups=$!
  await 60 'both watchers run' watchers_run

  "${@:2}"
  sleep 10 # Consul's servers notice only now that its agent has failed

  on web1 rm /run/gaps
  on web2 rm /run/gaps
  wait $ports || fail 'the watcher of the ports'
  wait $lookups || fail 'the watcher of the lookups'
  echo "longest gaps in ms during $1: $(<"$tmp/ports"); at another host $(<"$tmp/lookups")"
}
watchers_run() { on web1 test -e /run/gaps && on web2 test -e /run/gaps; }

# hang_at PATTERN: the next "systemctl" of a switch with such arguments does its work, and then hangs until /run/hanging is gone.
hang_at() {
  on web1 install /dev/stdin /usr/local/bin/systemctl <<SCRIPT
#!/bin/sh
case "\$*" in
  $1)
    rm /usr/local/bin/systemctl
    /usr/bin/systemctl "\$@" || exit
    touch /run/hanging
    while [ -e /run/hanging ]; do sleep 0.1; done
    ;;
  *) exec /usr/bin/systemctl "\$@" ;;
esac
SCRIPT
}

# apply_until PATTERN: starts an apply in a session of its own, and returns when it hangs at that step.
apply_until() {
  hang_at "$1"
  shell web1 "setsid sh -c 'echo \$\$ >/run/session; exec $(commands web1 'consul switch apply')' >/run/session.log 2>&1 </dev/null &"
  wait_for "apply reaches $1" on web1 test -e /run/hanging
}
job_has_ended() { exits 3 on web1 systemctl -q is-active muster-switch && on web1 test ! -e /run/systemd/transient/muster-switch.service; }

cut_power() {
  podman kill web1 >/dev/null
  podman wait web1 >/dev/null
  podman start web1 >/dev/null
  wait_for 'web1 has booted' podman exec web1 systemctl is-system-running
}

# An operator who strays from the guide has copied one service file with cp, forgotten the other, and names Consul's own directory.
dry_run_finds_what_would_fail() {
  local text
  text=$(commands web1 '-dry-run -config-dir' | sed -n '/CONSUL_HTTP_ADDR/,/-dry-run/{s,/var/lib/consul-copy |,/opt/consul,;p}')

  on web1 cp /etc/consul.d/web.hcl /etc/muster.d
  await_match 0 'the dry run lists all losses' '*web.hcl*cannot read*/opt/consul*cannot read*"db" would be missing*Losses: 3*' \
    shell web1 "$text"
  on web1 rm /etc/muster.d/web.hcl
}

build_site
prepare

step 'the preparations by hand'
dry_run_finds_what_would_fail
follow web1 /etc/consul.d/web.hcl
shell web1 "$(commands web1 /etc/consul.d/web.hcl | sed s/web.hcl/db.hcl/)"
dry_run web1
has 'Warning: script checks.*check-db' "$tmp/dry-run" || fail "no warning of the script: $(<"$tmp/dry-run")"
exits 1 follow web1 systemd-run || fail 'the trial hides that the script needs sudo'
on web1 rm /etc/muster.d/web.hcl /etc/muster.d/db.hcl
dry_run web2
has "Warning.*without a token.*import Consul's tokens" "$tmp/dry-run" || fail "no warning of the default token: $(<"$tmp/dry-run")"

step 'a plan that refuses'
fingerprint >"$tmp/fingerprint"
refuses '*Consul server*by hand*' server1 plan
refuses '*no unit nomad.service*by hand*' web1 plan -unit nomad
refuses '*does not belong to web.service*' web1 plan -unit web
refuses '*does not know the token*"service:db" is passing in Consul, but warning*sudo*-accept check/service:db*' web1 plan
refuses '*Nothing was changed*' web1 apply
is_as_before

start_sync
dry_run_is_silent() { follow web2 '-dry-run -config-dir' 2>&1 | has_no Warning; }
wait_for 'a dry run without warnings' dry_run_is_silent
switch web1 plan -accept check/service:db
free_script_of_sudo

on web1 mv /etc/muster.d/token.json /root
refuses '*Consul uses a default token*-accept acl.tokens.default*' web1 plan
on web1 mv /root/token.json /etc/muster.d

on web1 setpriv --reuid consul --regid consul --clear-groups ln -s /etc/shadow /opt/consul/services/planted
refuses '*planted*' web1 plan
on web1 rm /opt/consul/services/planted
switch web1 plan
is_as_before

step 'an apply that goes back by itself'
on web1 sed -i '1a pgrep -x consul || exit 2' /usr/local/bin/check-db
watched 'an automatic return' refuses '*"service:db" is passing in Consul, but critical*Consul runs again*has not moved*' web1 apply
is_as_before
on web1 sed -i /pgrep/d /usr/local/bin/check-db

step 'apply, and a second one'
start_caller
watched apply switch web1 apply
stop_caller
check_output 'gaps at another host' 'web=0 db=0 shop=0' cat "$tmp/lookups"
has_moved
await_match 0 'a second apply' 'This host has already moved*' switch web1 apply
wait_for 'Consul finds web1 failed' has_failed_in_consul web1

step 'undo'
request web1 "$program_token" agent/service/register -X PUT -d '{"Name": "late"}'
watched undo await_match 0 'undo lists a change' '*muster had service "late"*Consul runs again*' switch web1 undo
is_as_before
await_match 0 'a second undo' '*nothing to undo*' switch web1 undo

step 'a lost terminal'
apply_until "'kill '*"
refuses '*another switch is running*' web1 apply
on web1 kill -s HUP -- "-$(on web1 cat /run/session)"
await_match 30 'the command has ended' '*goes on in the background*' on web1 cat /run/session.log
on web1 rm /run/hanging
wait_for 'the move has ended' job_has_ended
on web1 journalctl -u muster-switch | has "taken Consul's place" || fail 'the journal lacks the outcome'
has_moved
switch web1 undo

step 'a job that is killed'
apply_until "'restart muster.service'"
on web1 systemctl kill --signal=KILL muster-switch
on web1 rm /run/hanging
wait_for 'the return has ended' job_has_ended
is_as_before

step 'a power cut before the deciding step'
apply_until "'kill '*"
cut_power
is '8500=consul 8510=muster' http_ports web1
await_right_answers
refuses '*earlier switch was interrupted*' web1 plan
switch web1 apply
has_moved
switch web1 undo

step 'a power cut after the deciding step'
apply_until "'restart muster.service'"
cut_power
runs_only muster 8500 web1
await_right_answers
await_match 0 'apply verifies and cleans up' "*was interrupted*taken Consul's place*" switch web1 apply
has_moved
script_check_works
switch web1 undo
is_as_before

remove_site
