#!/usr/bin/env bash
# Compares the time of a full zone transfer from muster and from Knot DNS, and shows how much memory it costs muster.
# Usage: contrib/bench/transfer.sh [MUSTER-BINARY [INSTANCES]]
#
# One Knot server transfers the zone from muster, and a second one from the first. The times come from the receivers' logs,
# so both include the same receiving work.
. "$(dirname "$0")/../test/lib.sh"
export LC_ALL=C
instances=${2-100000}
require knotd:knot curl:curl jq:jq
setup "${1-}"
net=$(random_net)

start_agent muster "$net.1" -server -bootstrap -hcl 'dns_config = {transfer = {networks = ["127.0.0.0/8"]}}'
muster_pid=$!
await_match 30 'a leader' '*:*' curl -sf "http://$net.1:8500/v1/status/leader"

echo "registering $instances instances of $((instances / 10)) services"
jq -nc --argjson n "$instances" 'range(0; $n; 64) as $at | [range($at; [$at + 64, $n] | min) | . as $i | "n\($i / 100 | floor)" as $node |
  (if $i % 100 == 0 or $i == $at then {Node: {Verb: "set", Node: {Node: $node, Address: "10.0.\($i / 25600 | floor).\(($i / 100 | floor) % 256)"}}} else empty end),
  {Service: {Verb: "set", Node: $node, Service: {ID: "i\($i)", Service: "s\($i / 10 | floor)", Port: (1000 + $i % 10), Tags: ["v1"],
    Address: "10.\(1 + ($i / 65536 | floor)).\(($i / 256 | floor) % 256).\($i % 256)"}}}]' >"$tmp/rows"
awk -v url="http://$net.1:8500/v1/txn" '{gsub(/"/, "\\\""); if (NR > 1) print "next"; print "silent\nfail\nrequest = PUT\noutput = /dev/null\nurl = " url "\ndata = \"" $0 "\""}' "$tmp/rows" >"$tmp/load"
curl -K "$tmp/load"

memory() { awk '/VmHWM/ {print int($2 / 1024)}' /proc/$muster_pid/status; }
before=$(memory)
knot() { # NUMBER PRIMARY
  mkdir "$tmp/knot$1"
  cat >"$tmp/knot$1.conf" <<END
server:
    listen: $net.$1@5300
    rundir: $tmp/knot$1
database:
    storage: $tmp/knot$1
log:
  - target: stdout
    any: info
remote:
  - id: primary
    address: $2
acl:
  - id: copies
    address: 127.0.0.0/8
    action: transfer
zone:
  - domain: consul
    storage: $tmp/knot$1
    zonefile-sync: -1
    master: primary
    acl: copies
END
  spawn "knot$1" knotd -c "$tmp/knot$1.conf"
  await 200 'the transfer' has 'AXFR, incoming.*finished' "$tmp/knot$1.log"
  await 60 'Knot loads the zone' has 'zone updated' "$tmp/knot$1.log"
}
knot 2 "$net.1@8600"
after=$(memory)
knot 3 "$net.2@5300"
line() { sed -n 's/.*AXFR, incoming.*finished, \([0-9.]*\) seconds, \([0-9]*\) messages, \([0-9]*\) bytes.*/\1 \2 \3/p' "$tmp/knot$1.log" | sed -n 1p; }
read -r t1 m1 b1 <<<"$(line 2)"
read -r t2 m2 b2 <<<"$(line 3)"
printf '\n| primary | seconds | messages | bytes | of Knot'"'"'s time |\n|---|---|---|---|---|\n'
printf '| muster | %s | %s | %s | %s |\n| Knot DNS %s | %s | %s | %s | 1 |\n' "$t1" "$m1" "$b1" "$(awk "BEGIN {printf \"%.1f\", $t1 / $t2}")" \
  "$(knotd -V | awk '{print $NF}')" "$t2" "$m2" "$b2"
echo "muster's peak memory: $before MiB before the transfer, $after MiB after it"
