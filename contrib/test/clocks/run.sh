#!/usr/bin/env bash
# Steps the clocks of a client, a follower, the leader and all hosts, backwards and forwards. Afterwards the certificates,
# a token, a hold, a dynamic record, the history and the backups must be as good as before.
# Usage: contrib/test/clocks/run.sh [BINARY-FROM-BUILD.SH]
. "$(dirname "$0")/../lib.sh"
require dig:bind9-dnsutils nsupdate:bind9-dnsutils jq:jq curl:curl ip:iproute2 openssl:openssl
make_tmp
if [ -z "$isolated" ]; then
  if [ $# -gt 0 ]; then cp "$1" "$tmp/muster"; else contrib/test/clocks/build.sh "$tmp"; fi
fi
export MUSTER=$tmp/muster
isolate --net || true # without namespaces, the random network keeps runs apart
. "$repo/contrib/test/lib/hosts.sh"

hour=3600 day=86400
voters=(s1 s2 s3) hosts=(s1 s2 s3 web1)
net=$(random_net)
ip=([s1]=$net.1 [s2]=$net.2 [s3]=$net.3 [web1]=$net.11)

# set_clock SECONDS HOST...: puts the hosts' clocks that far ahead of the true time.
set_clock() {
  local host
  for host in "${@:2}"; do printf %d "$1" >"$tmp/$host.clock"; done
}
boot() { MUSTER_TEST_CLOCK=$tmp/$1.clock start "$1"; }
reboot() { crash "${pid[$1]}" && boot "$1"; }

leader() {
  local host address
  address=$(api web1 /v1/status/leader | jq -r .)
  for host in "${voters[@]}"; do [ "$address" != "${ip[$host]}:8300" ] || echo "$host"; done
}
follower() { if [ "$(leader)" = s3 ]; then echo s2; else echo s3; fi; }
leads_not() { [[ $(leader) == s? && $(leader) != "$1" ]]; }
doctor_says() { await_match 40 "doctor on $1" "*$2*" doctor_line "$1"; }
doctor_line() { MUSTER_TEST_CLOCK=$tmp/$1.clock as_host "$1" doctor | grep -w clock; }
offset() { api "$1" '/v1/agent/metrics?format=prometheus' | awk '$1 == "muster_clock_offset_seconds" { printf "%.0f\n", $2 / 3600 }'; }
certificates() { cat "$tmp"/*/tls/agent.pem | cksum; }
outlasts() { openssl x509 -noout -checkend "$2" -in "$tmp/$1/tls/agent.pem"; }
ends_within() { exits 1 outlasts "$@" | has 'will expire'; } # an unreadable file has the same exit code
signed_hours_ago() {
  local since
  since=$(query "$1" "$2.node" +dnssec | awk '$1 == "A" { print $6 }' | sed -E 's/(........)(..)(..)(..)/\1 \2:\3:\4/')
  echo $((($(date +%s) - $(date -ud "$since" +%s) + hour / 2) / hour))
}

all_write() {
  local host
  for host in "${hosts[@]}"; do
    ready "$host"
    await 60 "a write at $host" at "$host" kv put "step/$SECONDS" x
  done
}
has_history() { at "$1" history -stale -key "$2" | has "$2"; }
history_is_kept() {
  local host key=after/$SECONDS
  await 30 'a write' at web1 kv put "$key" x
  for host in "${voters[@]}"; do
    await 30 "the history of $host has its first key" has_history "$host" first
    await 30 "the history of $host goes on" has_history "$host" "$key"
  done
}
nothing_is_lost() {
  all_write
  await 30 'the token' at web1 acl token read -accessor-id "$accessor"
  is 1 json length at web1 maint -holds
  is NXDOMAIN response query web1 drained.service
  is "${ip[web1]}" query s1 web.service
  is 10.0.0.7 query web1 printer.lan
  history_is_kept
}

step 'init refuses 1970, and works two hours ahead'
settings='"autopilot": {"server_stabilization_time": "1s"}, "snapshot_agent": {"interval": "1s", "retain": 3}'
set_clock $((day - EPOCHSECONDS)) s1
MUSTER_TEST_CLOCK=$tmp/s1.clock refused 'set the clock first' set_up s1 init
set_clock $((2 * hour)) s1
MUSTER_TEST_CLOCK=$tmp/s1.clock init s1
boot s1
ready s1
set_clock 0 "${hosts[@]}"
await 30 'a certificate of the present' ends_within s1 $((60 * day + hour))
add_service web1 web
add_service web1 drained
for host in s2 s3; do enroll $host "$servers" >/dev/null && boot $host; done
enroll web1 "$clients" >/dev/null && boot web1
is 's1 s2 s3' voters at s1
all_write

at s1 kv put first x >/dev/null
accessor=$(json .AccessorID at s1 acl token create -expires-ttl 1h)
at s1 maint -enable -service-name drained -for 1h -force >/dev/null
at s1 dnssec enable >/dev/null
at s1 dns keys create -name '*.lan' -lifetime 24h lan >"$tmp/lan.key"
printf 'server %s 8600\nzone consul\nupdate add printer.lan.consul 60 A 10.0.0.7\nsend\n' "${ip[s1]}" | nsupdate -k "$tmp/lan.key"
nothing_is_lost
before=$(certificates)

step 'a client boots a year back, and jumps a month ahead'
await 60 'web1 has saved the catalog' test -s "$tmp/web1/view/dc1" # without it, no token is known after the boot
set_clock $((-365 * day)) web1
reboot web1
doctor_says web1 'FAIL*ahead of'
set_clock $((30 * day)) web1
sleep 3
set_clock 0 web1
nothing_is_lost

step 'a follower boots half a year back, and jumps ahead'
host=$(follower)
set_clock $((-180 * day)) "$host"
reboot "$host"
doctor_says "$host" 'FAIL*ahead of'
set_clock $((2 * hour)) "$host"
is 2 offset "$host"
is 1 signed_hours_ago "$host" s1
is 1 signed_hours_ago web1 s2
set_clock $((30 * day)) "$host"
at web1 kv put during x >/dev/null
sleep 4
set_clock 0 "$host"
nothing_is_lost

for jump in $((2 * hour)) $((100 * day)) $((-180 * day)); do
  step "the leader jumps by $jump s"
  host=$(leader)
  set_clock "$jump" "$host"
  await 60 'another server leads' leads_not "$host"
  await 60 'a write at the client' at web1 kv put during y
  set_clock 0 "$host"
  nothing_is_lost
done
[ "$(certificates)" = "$before" ] || fail 'one wrong clock has changed a certificate'

step 'all hosts boot half a year back'
set_clock $((-180 * day)) "${hosts[@]}"
for host in "${hosts[@]}"; do reboot "$host"; done
for host in "${hosts[@]}"; do await 90 "$host renews in the past" ends_within "$host" 0; done
all_write
set_clock 0 "${hosts[@]}"
nothing_is_lost

step 'all hosts jump 100 days ahead'
set_clock $((100 * day)) "${hosts[@]}"
for host in "${hosts[@]}"; do await 90 "$host renews in the future" outlasts "$host" $((100 * day)); done
all_write
await_match 90 'the hold expires if all agree' 0 json length at web1 maint -holds
host=$(leader)
backups_ahead() { find "$tmp/$host/snapshots" -name '*.snap' | awk -F- -v limit="$(date -ud tomorrow +%Y%m%d)" '$NF > limit' | wc -l; }
write_and_count() { at web1 kv put "backup/$RANDOM" x >/dev/null && backups_ahead; }
is 3 write_and_count
set_clock 0 "${hosts[@]}"
for each in "${hosts[@]}"; do await 90 "$each has a certificate of the present" ends_within "$each" $((61 * day)); done
all_write
history_is_kept
lead() { [ "$(leader)" = "$1" ] || at "$1" operator raft transfer-leader -id "$(<"$tmp/$1/node-id")"; }
await 30 "$host leads again" lead "$host"
is 0 write_and_count

echo "clocks passed in $SECONDS s"
