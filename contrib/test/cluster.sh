#!/usr/bin/env bash
# Runs the built binary as a cluster, as contrib/cluster/run.sh does it for people: it must form, answer on
# every agent, take writes again after its leader was killed, and stop. Usage: contrib/test/cluster.sh MUSTER-BINARY
set -euo pipefail
cd "$(dirname "$0")/../.."
MUSTER=$(realpath "$1")
export MUSTER
net=127.$((1 + RANDOM % 250)).$((RANDOM % 256)) # other runs on this machine have others
dir=$(mktemp -d)
run='' back=''
trap 'kill $run $back 2>/dev/null || true; wait; rm -rf "$dir"' EXIT

fail() { echo "FAIL: $1"; tail -n 20 "$dir"/*.log; exit 1; }
# is WANT COMMAND...: the command's output, sorted and joined, must be WANT within 20 s.
is() {
  local want=$1 got='' deadline=$((SECONDS + 20)); shift
  while :; do
    got=$("$@" 2>/dev/null | sort | paste -sd' ' || true)
    [ "$got" = "$want" ] && { echo "ok: $* -> $got"; return; }
    [ $SECONDS -lt $deadline ] || fail "$*: '$got', want '$want'"
    sleep 0.05
  done
}
on() { local i=$1; shift; MUSTER_HTTP_ADDR=$net.$i:8500 "$MUSTER" "$@"; }
ask() { dig "@$net.$1" -p 8600 +short +tries=1 +time=2 "$2"; }
states() { on 4 members | sed -n '2,$p' | tr -s ' ' | cut -d' ' -f1,3 | tr ' ' =; }
voters() { on "$1" operator raft list-peers | grep -c ' true '; }
led_by() { curl -s "http://$net.$1:8500/v1/status/leader"; }

contrib/cluster/run.sh -net "$net" -dir "$dir" >"$dir/run.out" 2>&1 &
run=$!
is 'Ctrl-C stops everything.' tail -n 1 "$dir/run.out"
for i in 1 2 3 4; do
  is "$net.1 $net.2 $net.3" ask "$i" consul.service.consul
  is "$net.4" ask "$i" web.service.consul
done
is 'client1=alive server1=alive server2=alive server3=alive' states
is 3 voters 4
is 'Success! Data written to: color' on 4 kv put color blue

leader=$(led_by 4)
leader=${leader#\""$net".} leader=${leader%%:*}
others=() addresses=() rest='client1=alive'
for i in 1 2 3; do
  if [ "$i" = "$leader" ]; then rest+=" server$i=failed"; continue; fi
  rest+=" server$i=alive" others+=("$i") addresses+=("$net.$i")
done
kill -9 "$(cat "$dir/server$leader.pid")"
is 'Success! Data written to: color' on 4 kv put color red
for i in "${others[@]}" 4; do
  is red on "$i" kv get color
  is "${addresses[*]}" ask "$i" consul.service.consul
  is "$net.4" ask "$i" web.service.consul
done
is "$rest" states

"$MUSTER" agent -server -bootstrap-expect 3 -node "server$leader" -bind "$net.$leader" -client "$net.$leader" \
  -data-dir "$dir/server$leader" -retry-join "$net.${others[0]}" >>"$dir/server$leader.log" 2>&1 &
back=$!
is red on "$leader" kv get color
is 'client1=alive server1=alive server2=alive server3=alive' states
is "$net.1 $net.2 $net.3" ask "$leader" consul.service.consul

kill "$back"; wait "$back" || fail "exit code $? of a server after SIGTERM"
back=''
kill "$run"
wait "$run" && fail 'run.sh was to end with 143' || [ $? -eq 143 ] || fail 'run.sh did not end by SIGTERM'
run=''
! curl -s -o /dev/null "http://$net.4:8500/v1/status/leader" || fail 'an agent still runs'
echo 'cluster smoke test passed'
