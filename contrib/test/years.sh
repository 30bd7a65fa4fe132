#!/usr/bin/env bash
# Takes one cluster through years of operation, under queries and writes: it enrolls in place, loses and replaces a server, and has
# hosts that move, are revoked, replaced and copied. Last, it loses all servers, and is founded again from a snapshot.
# No answer may be wrong, no acknowledged write may be lost, and no host may be locked out.
# Usage: contrib/test/years.sh [MUSTER-BINARY]
. "$(dirname "$0")/lib.sh"
require dig:bind9-dnsutils jq:jq curl:curl
setup "$@"

net=$(random_net)
declare -A ip=() pid=()

# place HOST NUMBER [SETTINGS]: gives a host its address. The settings are members of a JSON object.
place() {
  ip[$1]=$net.$2
  mkdir -p "$tmp/$1.d"
  echo "{\"bind_addr\": \"${ip[$1]}\", \"client_addr\": \"${ip[$1]}\", \"leave_on_terminate\": false${3:+, $3}}" >"$tmp/$1.d/local.json"
}
set_up() { MUSTER_HTTP_ADDR=${ip[$1]}:8500 "$MUSTER" "$2" -config-dir "$tmp/$1.d" -data-dir "$tmp/$1" "${@:3}"; }
enroll() { MUSTER_INVITATION=$2 set_up "$1" enroll "${@:3}"; }
launch() {
  spawn "$1" "$MUSTER" agent -config-dir "$tmp/$1.d"
  pid[$1]=$!
}
readiness() { curl -s "${ip[$1]}:8500/v1/health/ready"; }
start() { launch "$1" && await 60 "$1 is ready" curl -fs "${ip[$1]}:8500/v1/health/ready"; }
restart() { stop "${pid[$1]}" && start "$1"; }
at() { MUSTER_HTTP_ADDR=${ip[$1]}:8500 MUSTER_HTTP_TOKEN=$(<"$tmp/token") "$MUSTER" "${@:2}"; }
as_host() { MUSTER_HTTP_ADDR=${ip[$1]}:8500 MUSTER_HTTP_TOKEN_FILE=$tmp/$1.d/tokens/host.token "$MUSTER" "${@:2}"; }
admin() { at web1 "$@"; }
invite() { await 30 'an invitation' admin invite create "$@" && grep '^muster1_' "$tmp/output"; }
query() { dig +short +tries=1 +time=2 -p 8600 "@${ip[$1]}" "$2.fra1.consul"; }
voters() { admin operator raft list-peers -format json | jq -r '.Servers[] | select(.Voter).Node'; }
says() { await_match 60 "$1" "*$2*" "${@:3}"; }
add_service() { echo "{\"service\": {\"name\": \"$2\"}}" >"$tmp/$1.d/$2.json"; }

step 'an open cluster'
: >"$tmp/token"
fast='"autopilot": {"server_stabilization_time": "1s"}'
for n in 1 2 3; do place s$n $n "$fast" && place web$n 1$n; done
for host in s1 s2 s3 web1 web2 web3; do
  [[ $host == s* ]] && role='"server": true, "bootstrap_expect": 3,' || role=''
  echo "{$role \"node_name\": \"$host\", \"datacenter\": \"fra1\", \"data_dir\": \"$tmp/$host\", \"retry_join\": [\"${ip[s1]}\", \"${ip[s2]}\"]}" >"$tmp/$host.d/agent.json"
  launch $host
done
is 's1 s2 s3' voters
await 30 'a registration over HTTP' at web2 services register -name steady
await 30 'another one' at web3 services register -name mobile
for host in web1 web2; do is "${ip[web2]}" query $host steady.service; done

# Like a resolver with two name servers, the load asks the second one while the first restarts.
ask() { for host in web1 web2 web1; do dig +tries=1 +time=2 -p 8600 "@${ip[$host]}" steady.service.fra1.consul +noall +answer >"$tmp/reply" && break; done; }
queries() { while [ ! -e "$tmp/done" ]; do ask; echo "answer: $(awk '{ print $5 }' "$tmp/reply")" && sleep 0.05; done >"$tmp/answers"; }
writes() {
  for ((n = 0; ; n++)); do
    [ ! -e "$tmp/enough" ] || return 0
    if curl -fs -m 5 -H "X-Consul-Token: $(<"$tmp/token")" -X PUT -d x "${ip[web1]}:8500/v1/kv/load/$n" >/dev/null; then echo "load/$n"; fi
    sleep 0.1
  done >"$tmp/written"
}
queries &
reader=$!
writes &
writer=$!

step 'it enrolls in place'
says 'init without the flag' 'add -in-place' set_up s2 init
set_up s2 init -in-place -format json >"$tmp/init.json" 2>"$tmp/init.log"
cp "$tmp/s2.d/tokens/management.token" "$tmp/token"
restart s2
says 'a second first server' 'another server has begun' set_up s1 init -in-place
servers=$(jq -r .ServerInvitation "$tmp/init.json") clients=$(jq -r .ClientInvitation "$tmp/init.json")
await 30 'the CA' admin tls ca status
for host in s1 s3; do enroll $host "$servers" >/dev/null; restart $host; done
says 'a step too early' 'would cut off these agents: web1, web2, web3' set_up s1 enroll -step 2
for host in web1 web2 web3; do enroll $host "$clients" >/dev/null; restart $host; done
for n in 2 3; do
  for host in web1 web2 web3 s1 s2 s3; do await 30 "$host takes step $n" set_up $host enroll -step $n && restart $host; done
done
says 'the same step again' 'nothing was changed' set_up s1 enroll -step 3
says 'ACLs deny' 'Permission denied' curl -s -X PUT "${ip[web1]}:8500/v1/kv/open"
says 'the server port needs TLS' 'does not speak TLS' bash -c "printf '\\2' >/dev/tcp/${ip[s1]}/8300; cat $tmp/s1.log"
is 6 eval "admin members -filter 'Tags.encryption == \"required\"' | grep -c alive"
await 60 'a new CA' admin tls ca replace

step 'a dead server keeps its seat until another takes it'
crash "${pid[s3]}"
says 'the health' 'Healthy:            false' admin operator autopilot health
is 's1 s2 s3' voters
place s4 4 "$fast"
enroll s4 "$(invite -role server)" -node s4 >/dev/null
start s4

step 'a host gets another address'
stop "${pid[web3]}"
place web3 23
start web3
is "${ip[web3]}" query web1 mobile.service

step 'a copy of a host is told so, stays out, and enrolls'
cp -a "$tmp/web3" "$tmp/clone" && cp -a "$tmp/web3.d" "$tmp/clone.d"
sed -i "s|$tmp/web3|$tmp/clone|" "$tmp/clone.d"/*.json && rm "$tmp/clone.d/agent.json"
place clone 14
launch clone
says 'its readiness' 'is a copy of the enrolled host web3' readiness clone
says 'its doctor' 'is a copy of the enrolled host web3' at clone doctor
is "${ip[web3]}" query clone mobile.service
crash "${pid[web3]}"
is '' query web1 mobile.service
start web3
is "${ip[web3]}" query web1 mobile.service
says 'enroll' 'clone has enrolled' enroll clone "$clients" -node clone
restart clone
is "${ip[clone]} ${ip[web3]}" query web1 mobile.service

step 'a successor replaces a host that still runs'
place heir 15
add_service heir mobile
enroll heir "$(invite -node clone)" >/dev/null
start heir
is "${ip[heir]} ${ip[web3]}" query web1 mobile.service
says 'the former host is told' 'the host clone is revoked' readiness clone
says 'also by doctor' 'the host clone is revoked' as_host clone doctor

step 'a revoked host takes no other name'
crash "${pid[clone]}" "${pid[web3]}"
says 'web3 is off' 'failed' admin members -filter 'Name == "web3"'
place clone 14 '"node_name": "web3"'
launch clone
says 'it is told' 'the host clone is revoked' readiness clone
is "${ip[web3]}" query web1 web3.node
start web3
is "${ip[heir]} ${ip[web3]}" query web1 mobile.service
crash "${pid[clone]}"
is 's1 s2 s4' voters

step 'all servers are lost'
touch "$tmp/enough"
wait $writer
admin snapshot save "$tmp/backup.snap" >/dev/null
for n in 1 2 3; do admin kv put "later/$n" x >/dev/null; done
admin services register -name late >/dev/null
is "${ip[web1]}" query s1 late.service
index() { curl -s -o /dev/null -w '%header{x-consul-index}' -H "X-Consul-Token: $(<"$tmp/token")" "${ip[web1]}:8500/v1/catalog/services"; }
serial() { dig +short -p 8600 "@${ip[$1]}" consul SOA | awk '{ print $3 }'; }
index=$(index) serial=$(serial s1)
crash "${pid[s1]}" "${pid[s2]}" "${pid[s4]}"
place s5 5 "$fast"
says 'without the gossip key' 'a snapshot has no gossip key' set_up s5 init -node s5 -snapshot "$tmp/backup.snap"
found() { set_up s5 init -node s5 -snapshot "$tmp/backup.snap" -gossip-key-file "$tmp/web1/gossip/keyring.json" "$@"; }
says 'it lists the hosts' 'clone*web1*web2*web3*s5 is the first server of fra1 again' found
found -revoke clone >/dev/null
says 'a third run keeps that' 'stay revoked' found
start s5
is "${ip[web2]}" query s5 steady.service
as_host web2 join "${ip[s5]}"
await 60 'a write with the old token' admin kv put after x
is "${ip[web1]}" query s5 late.service
is "${ip[web3]}" query web1 mobile.service
says 'the host that was left out' 'the host clone is revoked' readiness heir
place new 16
says 'an old invitation' 'is revoked' enroll new "$clients" -node new -server-addr "${ip[s5]}"
(($(index) > index && ($(serial s5) - serial + (1 << 32)) % (1 << 32) < 1 << 31)) || fail "the index fell from $index to $(index), or the serial from $serial to $(serial s5)"

step 'a copy of the only server does not start'
cp -a "$tmp/s5" "$tmp/twin" && cp -a "$tmp/s5.d" "$tmp/twin.d"
sed -i "s|$tmp/s5|$tmp/twin|" "$tmp/twin.d"/*.json
place twin 6
says 'it is told' 'is a copy of the enrolled host s5' timeout 20 "$MUSTER" agent -config-dir "$tmp/twin.d"

step 'two lost servers return'
for host in s1 s2; do launch $host; done
for host in s1 s2; do says "$host is told" "the host $host is revoked" readiness $host; done
await 30 'a write' admin kv put after y
is y at s5 kv get after
is s5 voters

touch "$tmp/done"
wait $reader
[ "$(sort -u "$tmp/answers")" = "answer: ${ip[web2]}" ] || fail "queries failed: $(uniq -c "$tmp/answers")"
lost=$(comm -23 <(sort "$tmp/written") <(admin kv get -keys load/ | sort))
[ -z "$lost" ] || fail "writes are lost: $lost"
echo "years passed: $(wc -l <"$tmp/answers") queries and $(wc -l <"$tmp/written") writes in $SECONDS s"
