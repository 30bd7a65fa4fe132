#!/usr/bin/env bash
# Measures the memory per registered instance, and the rate of registrations.
#
#   contrib/bench/memory.sh [-services 10000] [-each 10] [-clients 16] [-settle 60] [-json FILE]
#
# A server with its state on disk starts twice: once empty, and once to receive SERVICES x EACH instances with one check each.
# They are sent to /v1/catalog/register over CLIENTS connections. Then every service is resolved once.
# The script prints the registrations per second, Go's heap metrics, and RssAnon in total and per instance, immediately and
# after SETTLE seconds. It also measures a client 90 seconds after its start. Values per instance exclude the empty agent's memory.
#
# Targets: at most 5 KiB per instance on the server and 400 B on the client, and at least 4,000 registrations per second.
#
# MUSTER names a binary to measure instead of a build of this tree.
. "$(dirname "$0")/../test/lib.sh"

services=10000 each=10 clients=16 settle=60 json=/dev/null
while [ $# -gt 0 ]; do
  case $1 in
    -services) services=$2 ;;
    -each) each=$2 ;;
    -clients) clients=$2 ;;
    -settle) settle=$2 ;;
    -json) json=$2 ;;
    *) sed -n '2,/^\. /s/^# \{0,1\}//p' "$0" >&2; exit 2 ;;
  esac
  shift 2
done
require curl:curl
setup ''
build ./contrib/bench/load

# address PROTOCOL NAME: prints the listen address from an agent's log.
address() { sed -n "s/.*listening protocol=$1 addr\(ess\)\?=//p" "$tmp/$2.log"; }
has_leader() { curl -sf "http://$(address http "$1")/v1/status/leader" | has :; }

# start_server NAME: starts a server on ports that the kernel picks, and sets $agent, $http and $dns.
start_server() {
  spawn "$1" "$MUSTER" agent -server -bootstrap-expect 1 -node bench -bind 127.0.0.1 -data-dir "$tmp/$1" \
    -http-port 0 -dns-port 0 -server-port 0 -log-level info
  agent=$!
  await 30 'the server starts' has_leader "$1"
  http=$(address http "$1") dns=$(address dns "$1")
}

# start_client NAME: starts a client, waits until its memory has settled, and sets $client and $client_dns.
start_client() {
  spawn "$1" "$MUSTER" agent -node client -bind 127.0.0.2 -retry-join 127.0.0.1 -data-dir "$tmp/$1" -http-port 0 -dns-port 0 -log-level info
  client=$!
  sleep 90
  kill -0 "$client" 2>/dev/null || fail 'the client has exited'
  client_dns=$(address dns "$1")
}

# anon PID: a process's RssAnon in KiB. It leaves out the pages of the program file, which the kernel can drop.
anon() { awk '/^RssAnon:/ {print $2}' "/proc/$1/status"; }

# gauge NAME: a series of /metrics in KiB.
gauge() { awk -v name="$1" '$1 == name {printf "%.0f", $2 / 1024}' "$tmp/metrics"; }

field() { sed -n "s/.*\"$1\":\([0-9.]*\).*/\1/p"; }

start_server empty
sleep 5
empty=$(anon "$agent")
start_client client-empty
client_empty=$(anon "$client")
stop "$client"
stop "$agent"

start_server full
set_of=(-services "$services" -each "$each" -nodes 1000)
registered=$("$tmp/build/load" register -http "$http" -clients "$clients" "${set_of[@]}")
"$tmp/build/load" ask -dns "$dns" "${set_of[@]}" >/dev/null
now=$(anon "$agent")
sleep "$settle"
settled=$(anon "$agent")
curl -sf "http://$http/metrics" >"$tmp/metrics"
start_client client
client_full=$(anon "$client")
"$tmp/build/load" ask -dns "$client_dns" "${set_of[@]}" >/dev/null # fails if a service is missing

instances=$(field 'done' <<<"$registered")
rate=$(field per_second <<<"$registered")
per() { awk -v anon="$1" -v empty="$empty" -v n="$instances" 'BEGIN {printf "%.2f", (anon - empty) / n}'; }
per_client=$(awk -v anon="$client_full" -v empty="$client_empty" -v n="$instances" 'BEGIN {printf "%.0f", (anon - empty) * 1024 / n}')
cat <<REPORT
machine: $(nproc) x $(sed -n 's/^model name.*: //p' /proc/cpuinfo | sed -n 1p), $(uname -sr), $("$MUSTER" version | sed -n 1p), load average $(cut -d' ' -f1-3 /proc/loadavg)
registered            $instances instances with a check each, in $services services, by $clients clients
registrations         $rate a second (wanted >= 4000)
RssAnon, empty        $empty KiB
RssAnon, at once      $now KiB, $(per "$now") KiB per instance
RssAnon, after ${settle}s    $settled KiB, $(per "$settled") KiB per instance (wanted <= 5)
heap, in use          $(gauge go_memstats_heap_inuse_bytes) KiB
heap, next GC at      $(gauge go_memstats_next_gc_bytes) KiB
heap, free            $(gauge go_memstats_heap_idle_bytes) KiB, of which released $(gauge go_memstats_heap_released_bytes) KiB
Go, all               $(gauge go_memstats_sys_bytes) KiB
on disk               $(du -sk "$tmp/full" | cut -f1) KiB
client, empty         $client_empty KiB (wanted <= 16384)
client                $client_full KiB, $per_client B per instance (wanted <= 400)
REPORT
printf '{"instances":%s,"clients":%s,"registrations_per_second":%s,"anon_empty_kib":%s,"anon_at_once_kib":%s,"anon_settled_kib":%s,"kib_per_instance":%s,"next_gc_kib":%s,"client_kib":%s,"client_bytes_per_instance":%s}\n' \
  "$instances" "$clients" "$rate" "$empty" "$now" "$settled" "$(per "$settled")" "$(gauge go_memstats_next_gc_bytes)" "$client_full" "$per_client" >"$json"
