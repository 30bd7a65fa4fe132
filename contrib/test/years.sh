#!/usr/bin/env bash
# Takes one cluster through years of operation, under queries and writes: it enrolls in place, loses and replaces a server, and has
# hosts that move, are revoked, replaced and copied. Last, it loses all servers, and is founded again from a snapshot.
# No answer may be wrong, no acknowledged write may be lost, and no host may be locked out.
# Usage: contrib/test/years.sh [MUSTER-BINARY]
. "$(dirname "$0")/lib.sh"
require dig:bind9-dnsutils jq:jq curl:curl ip:iproute2
setup "$@"
isolate --net || true # without namespaces, the random network keeps runs apart
. "$repo/contrib/test/lib/hosts.sh"

net=$(random_net)

# place HOST NUMBER [SETTINGS]: gives a host its address. The settings are members of a JSON object.
place() {
  ip[$1]=$net.$2
  mkdir -p "$tmp/$1.d"
  echo "{\"bind_addr\": \"${ip[$1]}\", \"client_addr\": \"${ip[$1]}\", \"leave_on_terminate\": false${3:+, $3}}" >"$tmp/$1.d/local.json"
}
# These hosts have their names and addresses in their files, and some already run an agent.
set_up() { MUSTER_HTTP_ADDR=${ip[$1]}:8500 "$MUSTER" "$2" -config-dir "$tmp/$1.d" -data-dir "$tmp/$1" "${@:3}"; }
readiness() { curl -s "${ip[$1]}:8500/v1/health/ready"; }
boot() { start "$1" && ready "$1"; }
restart() { stop "${pid[$1]}" && boot "$1"; }
admin() { at web1 "$@"; }
invite() { await 30 'an invitation' new_invitation "$@" && cat "$tmp/invitation"; }
new_invitation() { admin invite create "$@" >"$tmp/invitation"; }
says() { await_match 60 "$1" "*$2*" "${@:3}"; }

step 'an open cluster'
: >"$tmp/token"
fast='"autopilot": {"server_stabilization_time": "1s"}'
for n in 1 2 3; do place s$n $n "$fast" && place web$n 1$n; done
for host in s1 s2 s3 web1 web2 web3; do
  [[ $host == s* ]] && role='"server": true, "bootstrap_expect": 3,' || role=''
  echo "{$role \"node_name\": \"$host\", \"datacenter\": \"fra1\", \"data_dir\": \"$tmp/$host\", \"retry_join\": [\"${ip[s1]}\", \"${ip[s2]}\"]}" >"$tmp/$host.d/agent.json"
  start $host
done
is 's1 s2 s3' voters admin
await 30 'a registration over HTTP' at web2 services register -name steady
await 30 'another one' at web3 services register -name mobile
for host in web1 web2; do is "${ip[web2]}" query $host steady.service.fra1; done

# Like a resolver with two name servers, the load asks the second one while the first restarts.
ask() { for host in web1 web2 web1; do dig +tries=1 +time=2 -p 8600 "@${ip[$host]}" steady.service.fra1.consul +noall +answer >"$tmp/reply" && break; done; }
answer() { ask; echo "answer: $(awk '{ print $5 }' "$tmp/reply")" && sleep 0.05; }
writes() {
  for ((n = 0; ; n++)); do
    [ ! -e "$tmp/enough" ] || return 0
    if curl -fs -m 5 -H "X-Consul-Token: $(<"$tmp/token")" -X PUT -d x "${ip[web1]}:8500/v1/kv/load/$n" >/dev/null; then echo "load/$n"; fi
    sleep 0.1
  done >"$tmp/written"
}
start_queries answer
writes &
writer=$!

step 'it enrolls in place'
says 'init without the flag' 'add -in-place' set_up s2 init
init s2 -in-place
cp "$tmp/s2.d/tokens/management.token" "$tmp/token"
restart s2
says 'a second first server' 'another server has begun' set_up s1 init -in-place
await 30 'the CA' admin tls ca status
for host in s1 s3; do enroll $host "$servers" >/dev/null; restart $host; done
says 'a step too early' 'would cut off these agents: web1, web2, web3' set_up s1 enroll -step 2
for host in web1 web2 web3; do enroll $host "$clients" >/dev/null; restart $host; done
for n in 2 3; do
  says "doctor names step $n" "step $n of 3 is missing on s1, s2, s3" as_host web1 doctor
  for host in web1 web2 web3 s1 s2 s3; do await 30 "$host takes step $n" set_up $host enroll -step $n && restart $host; done
done
says 'the same step again' 'nothing was changed' set_up s1 enroll -step 3
await_match 60 'ACLs deny' 403 curl -so /dev/null -w '%{http_code}' -X PUT "${ip[web1]}:8500/v1/kv/open"
says 'the server port needs TLS' 'does not speak TLS' bash -c "printf '\\2' >/dev/tcp/${ip[s1]}/8300; cat $tmp/s1.log"
is 6 json length admin members -status alive -filter 'Tags.encryption == "required"'
await 60 'a new CA' admin tls ca replace

step 'a dead server keeps its seat until another takes it'
crash "${pid[s3]}"
await_match 60 'the health' false json .Healthy admin operator autopilot health
is 's1 s2 s3' voters admin
says 'more servers are beyond the size' 'its size is 3*set-config -min-quorum 5' admin invite create -role server
place s4 4 "$fast"
enroll s4 "$(invite -role server)" -node s4 >/dev/null
boot s4

step 'a host gets another address'
stop "${pid[web3]}"
place web3 23
boot web3
is "${ip[web3]}" query web1 mobile.service.fra1

step 'a copy of a host is told so, stays out, and enrolls'
cp -a "$tmp/web3" "$tmp/clone" && cp -a "$tmp/web3.d" "$tmp/clone.d"
sed -i "s|$tmp/web3|$tmp/clone|" "$tmp/clone.d"/*.json && rm "$tmp/clone.d/agent.json"
place clone 14
start clone
says 'its readiness' 'is a copy of the enrolled host web3' readiness clone
says 'its doctor' 'is a copy of the enrolled host web3' at clone doctor
is "${ip[web3]}" query clone mobile.service.fra1
crash "${pid[web3]}"
is NXDOMAIN response query web1 mobile.service.fra1
boot web3
is "${ip[web3]}" query web1 mobile.service.fra1
says 'enroll' 'clone has enrolled' enroll clone "$clients" -node clone
restart clone
is "${ip[clone]} ${ip[web3]}" query web1 mobile.service.fra1

step 'a successor replaces a host that still runs'
place heir 15
add_service heir mobile
enroll heir "$(invite -node clone)" >/dev/null
boot heir
is "${ip[heir]} ${ip[web3]}" query web1 mobile.service.fra1
says 'the former host is told' 'the host clone is revoked' readiness clone
says 'also by doctor' 'the host clone is revoked' as_host clone doctor

step 'a revoked host takes no other name'
crash "${pid[clone]}" "${pid[web3]}"
await_match 60 'web3 is off' 1 json length admin members -status failed -filter 'Name == "web3"'
place clone 14 '"node_name": "web3"'
says 'its files are refused' 'this host has enrolled as "clone"' "$MUSTER" agent -check -config-dir "$tmp/clone.d"
# Only the servers can notice a name that is changed in the file of enroll.
sed -i 's/"node_name": "clone"/"node_name": "web3"/' "$tmp/clone.d/enrolment.json"
start clone
says 'it is told' 'the host clone is revoked' readiness clone
is "${ip[web3]}" query web1 web3.node.fra1
boot web3
is "${ip[heir]} ${ip[web3]}" query web1 mobile.service.fra1
crash "${pid[clone]}"
is 's1 s2 s4' voters admin

step 'all servers are lost'
touch "$tmp/enough"
wait $writer
admin snapshot save "$tmp/backup.snap" >/dev/null
for n in 1 2 3; do admin kv put "later/$n" x >/dev/null; done
admin services register -name late >/dev/null
is "${ip[web1]}" query s1 late.service.fra1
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
boot s5
is "${ip[web2]}" query s5 steady.service.fra1
as_host web2 join "${ip[s5]}"
await 60 'a write with the old token' admin kv put after x
is "${ip[web1]}" query s5 late.service.fra1
is "${ip[web3]}" query web1 mobile.service.fra1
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
for host in s1 s2; do start $host; done
for host in s1 s2; do says "$host is told" "the host $host is revoked" readiness $host; done
await 30 'a write' admin kv put after y
is y at s5 kv get after
is s5 voters admin

finish_queries "answer: ${ip[web2]}"
lost=$(comm -23 <(sort "$tmp/written") <(admin kv get -keys load/ | sort))
[ -z "$lost" ] || fail "writes are lost: $lost"
echo "years passed: $(wc -l <"$tmp/answers") queries and $(wc -l <"$tmp/written") writes in $SECONDS s"
