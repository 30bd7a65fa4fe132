#!/usr/bin/env bash
# Empties a zone of a cluster from `muster init` while one of its hosts is down. That host returns, and stays out.
# Usage: contrib/test/holds.sh [MUSTER-BINARY]
. "$(dirname "$0")/lib.sh"
require dig:bind9-dnsutils jq:jq curl:curl ip:iproute2
setup "$@"
isolate --net || true # without namespaces, the random network keeps runs apart
. "$repo/contrib/test/lib/hosts.sh"

net=$(random_net)
a1=$net.2 a2=$net.3 b1=$net.4
ip=([server]=$net.1 [a1]=$a1 [a2]=$a2 [b1]=$b1)
admin() { at b1 "$@"; }
checks() { api server "/v1/health/node/$1" | jq -r '.[] | .CheckID + "=" + .Status'; }
set_zone() { configure "$1" zone "\"locality\": {\"region\": \"eu\", \"zone\": \"$2\"}"; }

step 'a server, two hosts in zone a, and one in zone b'
set_zone server c
init server
start server
ready server
for host in a1 a2 b1; do
  set_zone $host "${host%?}"
  enroll $host "$clients" >/dev/null
  configure $host web '"service": {"name": "web", "port": 80}'
  start $host
done
is "$a1 $a2 $b1" query b1 web.service
api a1 /v1/agent/service/register -X PUT -d '{"Name": "db", "Check": {"TTL": "1h", "Status": "passing"}}'
is "$a1" query b1 db.service
session=$(api a1 /v1/session/create -X PUT -d '{"Node": "a1", "NodeChecks": [], "ServiceChecks": [{"ID": "service:db"}]}' | jq -r .ID)
is true api a1 "/v1/kv/leader?acquire=$session" -X PUT

step 'a host of zone a dies, and the zone is emptied from another host'
crash "${pid[a2]}"
is 'serfHealth=critical' checks a2
await_match 30 'the last instance of db needs -force' '*db would have no healthy instance*' admin maint -enable -zone a
is '[]' api server /v1/holds
admin maint -enable -zone a -reason 'new switch' -force
for host in server a1 b1; do is "$b1" query "$host" web.service; done
is maintenance api a1 '/v1/agent/health/service/name/web?format=text' --no-fail

step 'the host returns with a new service, and stays out'
echo '{"service": {"name": "web", "id": "web-2", "port": 81}}' >"$tmp/a2.d/web-2.json"
start a2
is "$(printf '_service_maintenance:%s=critical ' _hold:web-2 _hold:web web-2 web)serfHealth=passing" checks a2
for host in server a1 a2 b1; do is "$b1" query "$host" web.service; done
await_match 30 'why names the hold' '*web-2 on a2: in maintenance*new switch (hold on zone=a)*' admin why web
await_match 30 'the history names the author' '*hold on zone=a*created*new switch, by token*at b1*' admin history
# Since the hold, no instance on a2 was in DNS even for a moment.
entries='.Events | .[map(.Kind) | index("hold"):] | map(select(.Node == "a2" and .Action == "entered DNS")) | length'
is 0 json "$entries" admin history

step 'the hold survives a restart of the server'
stop "${pid[server]}"
start server
await_match 60 'the hold is listed' '*zone=a*no end*new switch*' admin maint -holds

step 'the hold is lifted, and one with an end expires'
await 60 'the hold is lifted' admin maint -disable -zone a
is "$a1 $a2 $b1" query b1 web.service
await 30 'the hold is set' admin maint -enable -node a2 -for 1s
is '[]' api server /v1/holds
is "$a1 $a2 $b1" query b1 web.service
holder() { api server /v1/kv/leader | jq -r '.[0].Session'; }
is "$session" holder

step 'a host changes only its own holds'
at server maint -enable -node a2 -reason 'of an operator'
as_host b1 maint -enable -service-name web -tag 'v 2' -reason 'of a host'
refused 'changes only the holds' as_host a2 maint -disable -node a2
refused 'changes only the holds' as_host a2 maint -enable -node a2 -for 1s
refused 'changes only the holds' as_host a2 maint -disable -service-name web -tag 'v 2'
as_host a2 maint -enable -service-name web -tag own
as_host a2 maint -disable -service-name web -tag own
reasons() { api server /v1/holds | jq -r '.[].Reason'; }
is 'of a host of an operator' reasons

step 'the hold of a revoked host stays, and is named'
lift="*maint -disable -service-name web -tag 'v 2'*"
await_match 0 'the revocation names the hold' "$lift" at server host revoke -yes b1
await_match 30 'doctor names the hold' "*set by b1, which is revoked$lift" as_host a1 doctor
at server maint -disable -service-name web -tag 'v 2'
is 'of an operator' reasons
