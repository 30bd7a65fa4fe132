#!/usr/bin/env bash
# Grows a cluster from `muster init`. The datacenter ams starts from an invitation, and lon from its own init. Under DNS load they go through new CAs,
# a new gossip key, an outage and revocations. Meanwhile short-lived hosts come and go, and both copy the tokens of fra.
# Usage: contrib/test/growth.sh [MUSTER-BINARY]
. "$(dirname "$0")/lib.sh"
require dig:bind9-dnsutils jq:jq curl:curl ip:iproute2
setup "$@"
isolate --net || true # without namespaces, the random network keeps runs apart
. "$repo/contrib/test/lib/hosts.sh"

net=$(random_net)
ip=([fra]=$net.1 [ams]=$net.2 [lon]=$net.3 [ams2]=$net.4 [web]=$net.11 [dies]=$net.12 [leaves]=$net.13 [next]=$net.14)
settings='"leave_on_terminate": false'
dig_seconds=5
for host in "${!ip[@]}"; do add_service "$host" "on-$host"; done

# admin DATACENTER COMMAND...: the first server of a datacenter has the name of the datacenter.
admin() { with_token "$1.d/tokens/management.token" "$@"; }
invite() { admin "$1" invite create "${@:2}" 2>/dev/null; }
ca() { admin "$1" tls ca status -format json | jq -r "$2"; }
links() { ca "$1" '.Datacenters[] | .Name + ":" + .State'; }
revoked() { admin fra host list -format json | jq -r '.[] | select(.Revoked).Node'; }
key_of() { jq -r .encrypt "$tmp/$1.d/enrolment.json"; }
# change_key DATACENTER NEW OLD
change_key() { for change in "-install=$2" "-use=$2" "-remove=$3"; do await 30 "keyring ${change%%=*}" admin "$1" keyring "$change"; done; }
# knows HOST TOKEN: prints the HTTP status of a token at a host.
knows() { curl -so /dev/null -w '%{http_code}' -H "X-Consul-Token: $2" "${ip[$1]}:8500/v1/acl/token/self"; }
# follows READER DATACENTER: a new node of a datacenter reaches the DNS of a host in another one.
nodes=0
follows() {
  nodes=$((nodes + 1))
  await 30 "a write in $2" curl -fsS -X PUT -H "X-Consul-Token: $(<"$tmp/$2.d/tokens/management.token")" \
    -d "{\"Node\": \"n$nodes\", \"Address\": \"192.0.2.$nodes\"}" "${ip[$2]}:8500/v1/catalog/register"
  is "192.0.2.$nodes" query "$1" "n$nodes.node.$2"
}

step 'a datacenter starts from an invitation'
for dc in fra lon; do set_up $dc init -datacenter $dc >/dev/null && start $dc; done
ready fra
refused "lacks permission 'acl:write'" as_host fra invite create -datacenter ams
refused 'is this datacenter' admin fra invite create -datacenter fra
short=$(invite fra -revoke-after 10s -service on-dies -service on-leaves) for_ams=$(invite fra -datacenter ams)
enroll web "$(invite fra)" >/dev/null && start web
for host in dies leaves; do enroll $host "$short" >/dev/null && start $host; done
enroll ams "$for_ams" -format json >"$tmp/ams.json" 2>/dev/null
start ams
await_match 0 'a second run' '*ams is a server of ams already*' enroll ams "$for_ams"
refused 'is used up' enroll ams2 "$for_ams"
refused 'is linked already' admin fra invite create -datacenter ams
is "${ip[ams]}" query web on-ams.service.ams
is "${ip[web]}" query ams on-web.service.fra
ca_of_fra=$(ca fra .Fingerprint)
ca ams .Fingerprint | has_no -xF "$ca_of_fra" || fail 'the invitation has given away the CA'

step 'the tokens of fra are valid there'
root=$(<"$tmp/fra.d/tokens/management.token")
is 200 knows ams "$root"
as "$root" ams acl policy create -name shop -rules 'key_prefix "shop/" { policy = "write" }' >/dev/null
read -r accessor shop < <(as "$root" ams acl token create -format json -policy-name ui | jq -r '.AccessorID + " " + .SecretID')
await 30 'update a copy' as "$root" ams acl token update -id "$accessor" -policy-name shop
await 30 'a write with ?dc' as "$shop" web kv put -datacenter ams shop/color red
is 403 knows ams "$(<"$tmp/web.d/tokens/host.token")"
is 403 knows fra "$(<"$tmp/ams.d/tokens/management.token")"
refused 'the row is a copy' admin ams acl token delete -id "$accessor"
has_no -rlF -e "$shop" -e "$root" "$tmp/ams" || fail 'ams has stored a secret of fra'
await_match 30 'doctor' '*are copied from fra*' admin ams doctor

# ask DATACENTER: looks up the service on its first server, which has the datacenter's name.
ask() { echo "answer: $(query web "on-$1.service.$1")" && sleep 0.05; }
start_queries ask ams

step 'short-lived hosts go'
for host in dies leaves; do is "${ip[$host]}" query fra "on-$host.service"; done
refused 'has a node called dies' enroll next "$(invite fra)" -node dies
crash "${pid[dies]}"
as_host leaves leave >/dev/null &

step 'a datacenter from its own init joins'
ready lon
refused 'the gossip keys differ' admin lon join -wan "${ip[fra]}"
change_key lon "$(key_of fra)" "$(key_of lon)"
refused 'tls ca import' admin lon join -wan "${ip[fra]}"
(cd "$tmp" && "$MUSTER" tls ca create) >/dev/null
import() { admin "$1" tls ca import -ca "$tmp/muster-agent-ca.pem" -key "$tmp/muster-agent-ca-key.pem" >/dev/null; }
import lon &
import fra
wait $!
await 30 'join -wan' admin lon join -wan "${ip[fra]}"
follows web lon
is 'ams:current fra:current' links lon
follows ams lon
is 403 knows lon "$shop"
await_match 30 'collisions' '*policy ui is copied as ui-fra*nothing was changed*' admin lon acl replication -primary fra
is 403 knows lon "$shop"
await 30 'lon copies' admin lon acl replication -primary fra -force
is 200 knows lon "$shop"

step 'the names of the short-lived hosts are free'
is 'dies leaves' revoked
enroll next "$(invite fra)" -node dies >/dev/null
start next
is "${ip[next]}" query web dies.node
await_match 0 'the limit outlasts the revocation' '*services on-dies,on-leaves,*' admin fra invite create -node leaves

step 'one gossip key for all'
new_key=$("$MUSTER" keygen)
change_key ams "$new_key" "$(key_of fra)"
is "$new_key" json '[.[].Keys | keys[]] | unique[]' admin lon keyring -list

step 'the shared CA is replaced while ams is off'
# Pruning the only server of ams also removes its names after some seconds, so the queries go to lon until ams is back.
finish_queries "answer: ${ip[ams]}"
start_queries ask lon

shared=$(ca fra .Fingerprint)
stop "${pid[ams]}"
admin fra force-leave -wan -prune ams.ams >/dev/null # as gossip forgets it after days
uses_shared() { ca "$1" ".Replacing or .Fingerprint == \"$shared\""; }
alive() { json '.[].Name' admin fra members -wan -status alive; }
is 'fra.fra lon.lon' alive
await_match 0 'replace' '*the datacenter ams may still trust an older CA*' admin fra tls ca replace
for dc in fra lon; do is false uses_shared $dc; done
follows web lon
admin fra acl token delete -id "$accessor" >/dev/null
is 403 knows lon "$shop"
rm -f "$tmp/ams/gossip-wan/members.json"
start ams
is 403 knows ams "$shop"
follows ams fra
follows web ams
follows lon ams
is 'ams:current lon:current' links fra
finish_queries "answer: ${ip[lon]}"
start_queries ask ams

step 'revocations reach the other datacenters'
enroll ams2 "$(jq -r .ServerInvitation "$tmp/ams.json")" >/dev/null
start ams2
is 'ams.ams ams2.ams fra.fra lon.lon' alive
is "${ip[web]}" query ams2 on-web.service.fra
await 30 'revoke ams2' admin ams host revoke ams2
await 60 'fra refuses it' grep 'this server of ams is revoked' "$tmp/fra.log"
follows web ams
admin fra host revoke -datacenter lon >/dev/null
is 'ams:current lon:revoked' links fra
is 'ams:current fra:behind' links lon
await_match 30 'lon gets no more changes' '*behind:*' admin lon acl replication
is 200 knows lon "$root"
await 30 'lon becomes a primary' admin lon acl replication -primary lon -force

finish_queries "answer: ${ip[ams]}"
echo 'growth passed'
