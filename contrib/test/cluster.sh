#!/usr/bin/env bash
# Tests the cluster of contrib/cluster/run.sh. It must form, answer on every agent, accept writes after its leader is killed, and stop.
# Usage: contrib/test/cluster.sh [MUSTER-BINARY]
. "$(dirname "$0")/lib.sh"
require dig:bind9-dnsutils curl:curl jq:jq ip:iproute2
setup "$@"
isolate --net || true # without namespaces, the random network keeps runs apart
net=$(random_net)

on() { MUSTER_HTTP_ADDR=$net.$1:8500 "$MUSTER" "${@:2}"; }
member_states() { json '.[] | .Name + "=" + ["none", "alive", "leaving", "left", "failed"][.Status]' on 4 members; }

spawn run contrib/cluster/run.sh -net "$net" -dir "$tmp"
run=$!
await 300 'run.sh builds the backend and starts the cluster' grep -Fx 'Ctrl-C stops everything.' "$tmp/run.log"
for i in 1 2 3 4; do
  is "$net.1 $net.2 $net.3" dig_at "$net.$i" consul.service.consul
  is "$net.4" dig_at "$net.$i" web.service.consul
done
is 'client1=alive server1=alive server2=alive server3=alive' member_states
is 'server1 server2 server3' voters on 4
await 30 'a write' on 4 kv put color blue

await_match 30 'the client knows the leader' "\"$net.[123]:*" curl -s "http://$net.4:8500/v1/status/leader"
leader=${got#\""$net".} leader=${leader%%:*}
survivors=() addresses=() states='client1=alive'
for i in 1 2 3; do
  if [ "$i" = "$leader" ]; then states+=" server$i=failed"; continue; fi
  states+=" server$i=alive" survivors+=("$i") addresses+=("$net.$i")
done
kill -9 "$(<"$tmp/server$leader.pid")"
await 30 'a write' on 4 kv put color red
for i in "${survivors[@]}" 4; do
  is red on "$i" kv get color
  is "${addresses[*]}" dig_at "$net.$i" consul.service.consul
  is "$net.4" dig_at "$net.$i" web.service.consul
done
is "$states" member_states

start_agent "server$leader" "$net.$leader" -server -bootstrap-expect 3 -retry-join "$net.${survivors[0]}"
restarted=$!
is red on "$leader" kv get color
is 'client1=alive server1=alive server2=alive server3=alive' member_states
is "$net.1 $net.2 $net.3" dig_at "$net.$leader" consul.service.consul

kill "$restarted"
wait "$restarted" || fail "a server exits with $? after SIGTERM"
kill "$run"
status=0
wait "$run" || status=$?
[ $status = 143 ] || fail "run.sh exits with $status after SIGTERM, want 143"
exits 7 curl -s -o /dev/null "http://$net.4:8500/v1/status/leader" || fail 'an agent is still running'
echo 'cluster test passed'
