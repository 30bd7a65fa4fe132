#!/usr/bin/env bash
# Compares how long a full copy of a large zone takes from muster and from Knot DNS. Usage: contrib/bench/transfer.sh MUSTER-BINARY [INSTANCES]
#
# A Knot server copies the zone from muster, and a second one from the first. The times are those that the receiving
# servers log, so both include the same work of receiving. It also shows what the transfer adds to muster's memory.
set -euo pipefail
export LC_ALL=C
muster=$(realpath "$1") instances=${2-100000}
net=127.$((1 + RANDOM % 250)).$((RANDOM % 256))
dir=$(mktemp -d)
pids=()
trap 'kill "${pids[@]}" 2>/dev/null || true; wait; rm -rf "$dir"' EXIT
for tool in knotd curl jq; do command -v $tool >/dev/null || { echo "$0 needs $tool" >&2; exit 1; }; done

"$muster" agent -server -bootstrap -bind $net.1 -client $net.1 -data-dir "$dir/muster" -hcl 'dns_config = {transfer = {networks = ["127.0.0.0/8"]}}' \
  >"$dir/muster.log" 2>&1 &
muster_pid=$!
pids+=("$muster_pid")
await() { # await SECONDS COMMAND...
  local end=$((SECONDS + $1)); shift
  until "$@" >/dev/null 2>&1; do [ $SECONDS -lt $end ] || { tail -n 20 "$dir"/*.log; echo "late: $*"; exit 1; }; sleep 0.1; done
}
leads() { curl -sf http://$net.1:8500/v1/status/leader | grep : >/dev/null; }
await 20 leads

echo "registering $instances instances of $((instances / 10)) services"
jq -nc --argjson n "$instances" 'range(0; $n; 64) as $at | [range($at; [$at + 64, $n] | min) | . as $i | "n\($i / 100 | floor)" as $node |
  (if $i % 100 == 0 or $i == $at then {Node: {Verb: "set", Node: {Node: $node, Address: "10.0.\($i / 25600 | floor).\(($i / 100 | floor) % 256)"}}} else empty end),
  {Service: {Verb: "set", Node: $node, Service: {ID: "i\($i)", Service: "s\($i / 10 | floor)", Port: (1000 + $i % 10), Tags: ["v1"],
    Address: "10.\(1 + ($i / 65536 | floor)).\(($i / 256 | floor) % 256).\($i % 256)"}}}]' >"$dir/rows"
awk -v url="http://$net.1:8500/v1/txn" '{gsub(/"/, "\\\""); if (NR > 1) print "next"; print "silent\nfail\nrequest = PUT\noutput = /dev/null\nurl = " url "\ndata = \"" $0 "\""}' "$dir/rows" >"$dir/load"
curl -K "$dir/load"

memory() { awk '/VmHWM/ {print int($2 / 1024)}' /proc/$muster_pid/status; }
before=$(memory)
knot() { # knot NUMBER PRIMARY
  mkdir "$dir/knot$1"
  cat >"$dir/knot$1.conf" <<END
server:
    listen: $net.$1@5300
    rundir: $dir/knot$1
database:
    storage: $dir/knot$1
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
    storage: $dir/knot$1
    zonefile-sync: -1
    master: primary
    acl: copies
END
  knotd -c "$dir/knot$1.conf" >"$dir/knot$1.log" 2>&1 &
  pids+=($!)
  await 200 grep -q 'AXFR, incoming.*finished' "$dir/knot$1.log"
  await 60 grep -q 'zone updated' "$dir/knot$1.log"
}
knot 2 "$net.1@8600"
after=$(memory)
knot 3 "$net.2@5300"
line() { sed -n 's/.*AXFR, incoming.*finished, \([0-9.]*\) seconds, \([0-9]*\) messages, \([0-9]*\) bytes.*/\1 \2 \3/p' "$dir/knot$1.log" | sed -n 1p; }
read -r t1 m1 b1 <<<"$(line 2)"
read -r t2 m2 b2 <<<"$(line 3)"
printf '\n| primary | seconds | messages | bytes | of Knot'"'"'s time |\n|---|---|---|---|---|\n'
printf '| muster | %s | %s | %s | %s |\n| Knot DNS %s | %s | %s | %s | 1 |\n' "$t1" "$m1" "$b1" "$(awk "BEGIN {printf \"%.1f\", $t1 / $t2}")" \
  "$(knotd -V | awk '{print $NF}')" "$t2" "$m2" "$b2"
echo "muster's peak memory: $before MiB before the transfer, $after MiB after it"
