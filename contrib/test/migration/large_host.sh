# shellcheck shell=bash disable=SC2154 # a part of run.sh
# "muster consul switch" on a host with 3,003 services, first as it is and then with a slow disk. Either move takes longer
# than Consul needs to find the killed agent failed. Callers on web2 ask both of its agents meanwhile.

all_services=(web db shop many-{1..3000})
some_services=(web db shop many-{1..3000..111})

# The TCP checks share a port that accepts connections more cheaply than the web server.
add_many_services() {
  on web1 systemd-run -q --unit=many python3 -c 'import socket
server = socket.create_server(("127.0.0.1", 9090), backlog=4096)
while True: server.accept()[0].close()'

  on web1 systemctl stop consul
  on -u consul web1 python3 /tests/migration/many_services.py 3000 9090 "$program_token"
  on web1 systemctl start consul
  await_all_services 8500 web1
}

# passing_checks PORT NODE: counts the passing checks of services that a node has in the catalog of one of web2's agents.
passing_checks() {
  on web2 curl -sSf -m 20 "http://127.0.0.1:$1/v1/health/node/$2" </dev/null |
    jq '[.[] | select(.ServiceID != "" and .Status == "passing")] | length'
}
has_all_services() {
  [ "$(passing_checks "$@")" = ${#all_services[@]} ] && return
  sleep 5
  return 1
}

# On a busy machine, Consul's agent takes minutes to load and register so many services.
await_all_services() { await 600 "$2 has all services at port $1" has_all_services "$@"; }

await_consul_and_copies() {
  await_all_services 8500 web1
  await_all_services 8510 web1-consul
}

# missed FILE: lists the services for which a watcher has found a gap.
missed() { tr ' ' '\n' <"$1" | awk -F= '$2 != 0 && ++n <= 5 { print } END { if (n) print n " services in all" }'; }

# apply_without_gaps WHAT
apply_without_gaps() {
  local watchers=()
  on web2 python3 /tests/migration/gaps.py lookups "${ip[web1]}" "${all_services[@]}" >"$tmp/in-muster" </dev/null &
  watchers+=($!)
  on web2 python3 /tests/migration/gaps.py consul "${ip[web1]}" "${some_services[@]}" >"$tmp/in-consul" </dev/null &
  watchers+=($!)
  await 60 'the watchers run' on web2 test -e /run/gaps

  switch web1 apply
  wait_for 'Consul finds web1 failed' has_failed_in_consul web1
  await_all_services 8510 web1
  await_all_services 8500 web1-muster
  sleep 10 # for several more rounds of lookups

  on web2 rm /run/gaps
  wait "${watchers[0]}" || fail "the watcher of muster's answers"
  wait "${watchers[1]}" || fail "the watcher of Consul's answers"
  check_output "gaps in muster's answers $1" '' missed "$tmp/in-muster"
  check_output "gaps in Consul's answers $1" '' missed "$tmp/in-consul"
}

# use_slow_disk moves all that muster and the switch write on web1 to a file system whose disk takes 50 ms for each flush.
use_slow_disk() {
  truncate -s 1G "$tmp/disk.img"
  mkfs.ext4 -q -E lazy_itable_init=0,lazy_journal_init=0 "$tmp/disk.img"
  mkdir "$tmp/slow"
  spawn slow-disk /usr/bin/python3 "$repo/contrib/test/migration/slow_disk.py" "$tmp/disk.img" "$tmp/slow"
  slow_disk=$!
  await 30 'the slow disk' test -e "$tmp/slow/disk"
  loop_device=$(losetup --find --show "$tmp/slow/disk")

  # shellcheck disable=SC2016 # the host's shell expands these
  on web1 sh -ec 'systemctl stop muster
    mknod /dev/slow-disk b $1
    mount /dev/slow-disk /mnt
    cp -a /var/lib /etc/muster.d /mnt
    mount --bind /mnt/lib /var/lib
    mount --bind /mnt/muster.d /etc/muster.d
    sync -f /mnt
    systemctl start muster' sh "$(stat -c '%Hr %Lr' "$loop_device")"
  losetup --detach "$loop_device" # takes effect when web1 is gone

  on web1 dd if=/dev/zero of=/mnt/test bs=4k count=20 oflag=dsync 2>&1 | sed -n 's/.*copied, \([^,]*\),.*/20 synced writes take \1/p'
}

# saved_after_power_cut counts the files that muster would find if the slow disk lost all that is only in web1's memory.
saved_after_power_cut() {
  cp --sparse=always "$tmp/disk.img" "$tmp/cut.img"
  mkdir -p "$tmp/cut"
  mount -o loop "$tmp/cut.img" "$tmp/cut"
  find "$tmp/cut/lib/muster/local/"{services,tokens} -name '*.json' -size +0 | wc -l
  umount "$tmp/cut"
}

build_site
step '3,000 more services'
add_many_services

prepare
free_script_of_sudo
start_sync
await_consul_and_copies

step 'apply'
apply_without_gaps 'during a move'

step 'undo'
switch web1 undo
await_consul_and_copies

step 'apply with a slow disk'
use_slow_disk
wait_for "web1's agent has a leader" on web1 curl -sSf http://127.0.0.1:8510/v1/catalog/nodes
apply_without_gaps 'during a move with a slow disk'
check_output 'the services and tokens on the disk' 6002 saved_after_power_cut

remove_site
umount --lazy "$tmp/slow"
wait "$slow_disk" || fail 'the slow disk'
