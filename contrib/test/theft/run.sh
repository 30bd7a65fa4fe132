#!/usr/bin/env bash
# Follows "The servers were stolen" in the manual, with its commands. The primary datacenter dc1 is rebuilt beside a healthy dc2. In
# another cluster, both are rebuilt. Afterwards the stolen tokens, certificates, gossip key and DNSSEC key must all be refused.
# Usage: contrib/test/theft/run.sh [MUSTER-BINARY]
. "$(dirname "$0")/../lib.sh"
require dig:bind9-dnsutils jq:jq curl:curl ip:iproute2 unbound:unbound python3:python3
setup "$@"
isolate --net || true # without namespaces, the random network keeps runs apart
here=$repo/contrib/test/theft
. "$repo/contrib/test/lib/hosts.sh"
. "$repo/contrib/test/theft/reader.sh"
. "$repo/contrib/test/theft/secrets.sh"

net=$(random_net)
# server4 and db1 are in dc2. server5 replaces the stolen server2.
ip=([server1]=$net.1 [server2]=$net.2 [server3]=$net.3 [server4]=$net.4 [server5]=$net.5 [web1]=$net.11 [db1]=$net.12 [db2]=$net.13)
ip+=([primary]=$net.6 [secondary]=$net.7 [visitor]=$net.21)
signer=$net.22 relay=$net.23 forged=192.0.2.66
settings='"leave_on_terminate": false, "autopilot": {"server_stabilization_time": "1s"}'
dig_seconds=5

admin() { with_token "$1.d/tokens/management.token" "$@"; }
invite() { admin "$1" invite create "${@:2}" 2>/dev/null; }
boot() { start "$1" && ready "$1"; }
token_of() { cat "$tmp/$1.d/tokens/$2.token"; }
gossip_key() { json '[.[].Keys | keys[]] | unique[]' admin "$1" keyring -list; }
hand_over() { install -D -m 600 "$tmp/$1.home/$3" "$tmp/$2.home/$3"; } # FROM TO FILE

step 'two datacenters that share tokens and sign their zone'
add_service web1 web
add_service db1 db
init server1
boot server1
for host in server2 server3; do enroll $host "$servers" >/dev/null && start $host; done
enroll web1 "$(invite server1 -service web)" >/dev/null && start web1
enroll server4 "$(invite server1 -datacenter dc2)" >/dev/null 2>&1 && boot server4
for host in db1 db2; do enroll $host "$(invite server4)" >/dev/null && start $host; done
is 'server1 server2 server3' voters admin server1
is "${ip[db1]}" query web1 db.service.dc2

admin server1 acl policy create -name shop -rules 'key_prefix "shop/" { policy = "write" }' >/dev/null
shop=$(json .SecretID admin server1 acl token create -description shop -policy-name shop)
cron=$(json .SecretID admin server1 acl token create -description cron -policy-name shop -local)
admin server1 kv put shop/color red >/dev/null
admin server1 operator datacenter maint -enable -reason 'new disks' dc2 >/dev/null

admin server1 dnssec enable >/dev/null
admin server1 dnssec export >"$tmp/stolen-keys.json"
admin server4 dnssec import "$tmp/stolen-keys.json" >/dev/null
for host in web1 db1; do
  start_resolver $host
  is "NOERROR secure ${ip[web1]}" validated "${ip[$host]}" web.service.dc1
done

# back_up FIRST-SERVER HOST...: saves what backups.md asks for, and remembers the secrets that a thief would get.
back_up() {
  local host
  enter "$1" 'muster snapshot save backup.snap; cp /etc/muster.d/tokens/management.token .' >/dev/null
  stolen_key=$(gossip_key "$1")
  stolen_tokens=("$(token_of "$1" management)")
  for host; do
    stolen_tokens+=("$(token_of "$host" host)")
    mkdir -p "$tmp/stolen/$host"
    cp -r "$tmp/$host/tls" "$tmp/stolen/$host"
  done
}

# replace_tokens FIRST-SERVER follows two steps of the page, and does what the reader does between them.
replace_tokens() {
  follow "$1" '>stolen-tokens' >"$tmp/clones"
  clone_of 'Initial Management Token' >"$tmp/$1.d/tokens/management.token"
  follow "$1" 'acl token delete'
}
clone_of() { awk -v want="$1" '/^SecretID/ { secret = $2 } sub(/^Description: */, "") && $0 == want { print secret }' "$tmp/clones"; }

# invite_to_move HOST [FLAGS]
invite_to_move() {
  follow server1 'invite create' "s/web1/$1 ${2:-}/" 2>"$tmp/summary"
  hand_over server1 "$1" invitation
}

step 'the secrets work before the theft'
back_up server1 server2 server3 web1
stolen_tokens+=("$shop" "$cron")
for token in "${stolen_tokens[@]}"; do is 200 knows server1 "$token"; done
for token in "$management" "$shop"; do is 200 knows db1 "$token"; done
for host in server2 web1; do is accepted presents "$tmp/stolen/$host" server1; done
is accepted presents "$tmp/stolen/server2" server4
is joined joins "$stolen_key" db1
start_signer "$tmp/stolen-keys.json"
is "NOERROR secure $forged" signer_counts server1

step 'server2 is stolen, and db2 happens to be off'
crash "${pid[server2]}" "${pid[db2]}"

open_section fix/recovery.md 'Start a new cluster'
for host in server1 server3; do follow $host 'systemctl stop'; done
is "${ip[web1]}" query web1 web.service
follow_line server4 'host revoke'
await 60 'dc1 is removed' follow_line server4 'datacenter remove'
is db2 members failed admin server4
await_match 0 'the rotation names db2' '*no longer work*missed the new key: db2 in dc2.*' follow_line server4 'keyring'
follow_line server4 'invite create'
hand_over server4 server1 invitation
await_match 0 'dc1 is founded' '*is their primary again*' follow server1 'muster enroll'
boot server1
follow server1 'snapshot restore'
is red admin server1 kv get shop/color
# A primary that took itself for a copy could not change this token.
admin server1 acl token update -id 00000000-0000-0000-0000-000000000002 -description 'Anonymous Token of dc1' >/dev/null

open_section fix/recovery.md 'Replace the stolen secrets'
replace_tokens server1
shop=$(clone_of shop) cron=$(clone_of cron)
await 60 'dc2 copies again' follow server4 'acl replication'

open_section integrate/dnssec.md 'Replace a stolen key'
follow server1 'dnssec disable'
hand_over server1 server4 keys.json
follow server4 'dnssec import'
is SERVFAIL validated "${ip[db1]}" db.service
apply_anchors db1

open_section fix/recovery.md 'Move the hosts'
invite_to_move web1
has 'services web,' "$tmp/summary" || fail "web1 has lost its limit: $(<"$tmp/summary")"
follow web1 'muster enroll'
boot web1
configure server5 local "\"client_addr\": \"${ip[server5]}\", $settings"
for host in server3 server5; do # one is empty already, and the other is new
  invite_to_move $host '-role server'
  follow_line $host 'muster enroll'
  boot $host
done
follow server1 'host revoke'

open_section integrate/dnssec.md 'Replace a stolen key'
apply_anchors web1

step 'both datacenters work'
is 'server1 server3 server5' voters admin server1
for host in web1 db1; do
  is "NOERROR secure ${ip[web1]}" validated "${ip[$host]}" web.service.dc1
  is "NOERROR secure ${ip[db1]}" validated "${ip[$host]}" db.service.dc2
  is red as "$shop" $host kv get -datacenter dc1 shop/color
done
is red as "$cron" web1 kv get shop/color
for host in server1 server4; do is current json '.Datacenters[].State' admin $host tls ca status; done
await_match 30 'the mark of datacenter maint is kept' '*dc2*new disks*' admin server1 operator datacenter list

step 'the stolen secrets are refused'
for host in server1 web1 server4 db1; do
  for token in "${stolen_tokens[@]}"; do is 403 knows $host "$token"; done
done
for server in server1 server4; do
  is accepted presents "$tmp/server3" $server
  for host in server2 web1; do is refused presents "$tmp/stolen/$host" $server; done
  is refused joins "$stolen_key" $server
  is SERVFAIL signer_counts $server
done

step 'the host that has missed the new gossip key enrolls again'
start db2
await_match 60 'doctor says so' '*muster invite create -node*' as_host db2 doctor
enroll db2 "$(invite server4 -node db2)" >/dev/null
stop "${pid[db2]}"
boot db2
is 'db1 db2 server4' members alive admin server4

step 'a rotation does not give the key to a revoked host of another datacenter'
key=$(gossip_key server1)
crash "${pid[db2]}"
admin server4 host revoke db2 >/dev/null 2>&1
is db2 json '.[] | select(.Name == "db2").Name' as_host db1 members -status left
start_visitor db2 "$key" dc2
await 30 'db2 is back' as '' visitor join "${ip[server4]}"
is 'db1 db2 server4' members alive admin server4
refused 'still alive in gossip, and would learn the new key: db2 in dc2' admin server1 keyring -rotate
is "$key" gossip_key server1
crash "${pid[visitor]}"
await 60 'the rotation' admin server1 keyring -rotate
is refused joins "$key" server4

step 'a server without a leader does not change the key alone'
key=$(gossip_key server1)
crash "${pid[server3]}" "${pid[server5]}"
patience=60 refused 'answered for dc1 has no leader' admin server1 keyring -rotate
is "$key" jq -r '.Body.Keys[]' "$tmp/server1/gossip/keyring.json"

step 'in another cluster, the thief has had access to both datacenters'
stop_all
init primary
boot primary
enroll secondary "$(invite primary -datacenter dc2)" >/dev/null 2>&1
boot secondary
is 200 knows secondary "$management"
back_up secondary
tokens_of_secondary=("${stolen_tokens[@]}")
back_up primary
stolen_tokens+=("${tokens_of_secondary[@]}")

# restore HOST: starts the first server of a new cluster, and gives it the old data with new tokens.
restore() {
  boot "$1"
  follow "$1" 'snapshot restore'
  open_section fix/recovery.md 'Replace the stolen secrets'
  replace_tokens "$1"
}

open_section fix/recovery.md 'Start a new cluster'
for host in primary secondary; do follow $host 'systemctl stop'; done
follow primary 'muster init' >/dev/null
restore primary

open_section fix/recovery.md 'Start a new cluster'
follow_line primary 'invite create' s/dc1/dc2/
hand_over primary secondary invitation
follow secondary 'muster enroll' >/dev/null
restore secondary

for host in primary secondary; do
  is 200 knows $host "$(token_of primary management)"
  for token in "${stolen_tokens[@]}"; do is 403 knows $host "$token"; done
  is refused presents "$tmp/stolen/$host" $host
  is refused joins "$stolen_key" $host
done

echo "theft passed (${SECONDS}s)"
