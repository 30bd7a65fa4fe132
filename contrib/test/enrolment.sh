#!/usr/bin/env bash
# Runs a cluster from `muster init` and `muster enroll`, with certificates that last seconds. Under DNS load it goes through renewals, a new CA,
# revocations, a restore and a new gossip key. Then the cluster comes back after all certificates have expired. A second cluster hands its own CA to the servers.
# Usage: contrib/test/enrolment.sh [MUSTER-BINARY]
. "$(dirname "$0")/lib.sh"
require dig:bind9-dnsutils jq:jq curl:curl ip:iproute2
setup "$@"
isolate --net || true # without namespaces, the random network keeps runs apart
. "$repo/contrib/test/lib/hosts.sh"

net=$(random_net) lifetime=8
ip=([s1]=$net.1 [s2]=$net.2 [s3]=$net.3 [web1]=$net.11 [web2]=$net.12 [web3]=$net.13 [web4]=$net.14 [own]=$net.21 [new]=$net.22)
settings="\"leave_on_terminate\": false, \"enrolment\": {\"certificate_lifetime\": \"${lifetime}s\"}"

admin() { at web1 "$@"; }
renewals() { grep -c 'certificate renewed' "$tmp/$1.log"; }
has_renewed() { [ "$(renewals "$1")" -ge "$2" ]; }
register() { add_service "$1" "$2" && as_host "$1" reload >/dev/null; }

step 'one command for each host'
init s1
refused 'firewalls' enroll web1 "$clients"
start s1
ready s1
for host in s2 s3; do enroll $host "$servers" >/dev/null && start $host; done
for host in web1 web2; do enroll $host "$clients" >/dev/null && start $host; done
refused 'is used up' enroll web3 "$servers"
refused 's2 is a server' env MUSTER_INVITATION="$clients" "$MUSTER" enroll -config-dir "$tmp/x.d" -data-dir "$tmp/x" -bind "$net.99" -node s2
await_match 0 'init again' '*nothing was changed*' set_up s1 init
await_match 0 'enroll again' '*nothing was changed*' enroll web1 "$clients"
refused 'holds the state of a cluster' set_up web1 init
for host in web1 web2; do await 30 "$host registers a service" register $host "on-$host"; done
is "${ip[web1]}" query web2 on-web1.service
is "${ip[web2]}" query s2 on-web2.service
refused "lacks permission 'key:write'" as_host web1 kv put a b
refused "lacks permission 'keyring:read'" as_host web1 keyring -list
refused "lacks permission 'acl:write'" as_host web1 invite create -role server
admin snapshot save "$tmp/before.snap" >/dev/null

ask() { for host in s2 web1; do echo "answer: $(query $host on-web1.service)"; done; }
start_queries ask

step 'renewals and a new CA'
await 30 'three renewals' has_renewed web1 3
old=$(admin tls ca status -format json | jq -r .Fingerprint)
admin tls ca replace -format json >"$tmp/ca.json"
jq -e --arg old "$old" '.Fingerprint != $old and .Generation == 4 and .Lagging == []' "$tmp/ca.json" >/dev/null || fail "the CA after its replacement: $(<"$tmp/ca.json")"
is 1 grep -c 'BEGIN CERTIFICATE' "$tmp/web2/tls/ca.pem"
enroll web3 "$clients" >/dev/null # the invitation names the old CA
start web3

step 'a revoked client stays out, also after a restore'
admin host revoke web2 >/dev/null
is NXDOMAIN response query web1 on-web2.service
admin snapshot restore "$tmp/before.snap" >/dev/null
is NXDOMAIN response query web1 on-web2.service
refused 'ACL not found' with_token web2.d/tokens/host.token s2 catalog services
await 30 'it learns that it is revoked' grep 'the host web2 is revoked' "$tmp/web2.log"
await 30 'a host that is newer than the snapshot registers a service' register web3 on-web3
is "${ip[web3]}" query web1 on-web3.service

step 'a host misses a new gossip key'
stop "${pid[web3]}"
crash "${pid[web2]}"
is 's1 s2 s3 web1' members alive admin
key=$("$MUSTER" keygen)
for change in "-install=$key" "-use=$key" "-remove=$(jq -r .encrypt "$tmp/s1.d/enrolment.json")"; do await 30 "keyring ${change%%=*}" admin keyring "$change"; done
echo "{\"encrypt\": \"$key\"}" >"$tmp/web3.d/key.json"
start web3
patience=30 refused 'the gossip keys differ' as_host web3 ready
stop "${pid[web3]}"
invitation=$(admin invite create -node web3)
enroll web3 "$invitation" >/dev/null
start web3
is "${ip[web3]}" query web1 on-web3.service

step 'the leader is revoked'
is 's1 s2 s3' voters admin
admin operator raft transfer-leader -id "$(<"$tmp/s1/node-id")" >/dev/null 2>&1 || true # it may lead already
await_match 0 'revoke' '*tls ca replace*' admin host revoke s1
is 's2 s3' voters admin
await_match 30 'revoke again' '*tls ca replace*' admin host revoke s1
admin kv put color blue >/dev/null
finish_queries "answer: ${ip[web1]}"

step 'all certificates expire while the cluster is off'
crash "${pid[@]}"
expired=$(($(now_ms) + lifetime * 1000 + 500))

step 'meanwhile, a cluster with its own certificates hands over its CA'
mkdir "$tmp/own.d"
(cd "$tmp" && "$MUSTER" tls ca create && "$MUSTER" tls ca create -domain other && "$MUSTER" tls cert create -server) >/dev/null 2>&1
echo 6f1f3a5e-3d1c-4a57-9d0b-1c2b3a4d5e6f >"$tmp/own.token"
cat >"$tmp/own.d/agent.json" <<CONF
{"node_name": "own", "data_dir": "$tmp/own", "bind_addr": "${ip[own]}", "client_addr": "${ip[own]}", "server": true, "encrypt": "$("$MUSTER" keygen)",
 "bootstrap_expect": 1,
 "tls": {"internal_rpc": {"ca_file": "$tmp/muster-agent-ca.pem", "cert_file": "$tmp/dc1-server-consul-0.pem", "key_file": "$tmp/dc1-server-consul-0-key.pem",
   "verify_incoming": true, "verify_server_hostname": true}}}
CONF
start own
own() { with_token own.token own "$@"; }
import() { own tls ca import -ca "$tmp/$1-agent-ca.pem" -key "$tmp/$1-agent-ca-key.pem"; }
patience=30 refused 'enrolment needs ACLs' import muster
stop "${pid[own]}"
echo "{\"acl\": {\"enabled\": true, \"default_policy\": \"deny\", \"tokens\": {\"initial_management\": \"$(<"$tmp/own.token")\"}}}" >"$tmp/own.d/acl.json"
start own
patience=30 refused 'the servers have no CA' own invite create
refused "not the CA that signed" import other
await 30 'the import' import muster
enroll new "$(own invite create -service db 2>/dev/null)" >/dev/null
start new
await 30 'the new host registers a service' register new db
is "${ip[new]}" query own db.service
refused "lacks permission 'service:write'" as_host new services register -name other
await_match 0 'its successor inherits the limit' '*services db,*' own invite create -node new
policy=$(own acl token list -format json | jq -r '.[] | select(.Description == "enrolled host new") | .Policies[0].ID')
own acl policy update -id "$policy" -rules 'node "new" { policy = "write" } service_prefix "d" { policy = "write" }' >/dev/null
refused 'write -service none' own invite create -node new
await_match 0 'a limit by prefix needs -service' '*services none,*' own invite create -node new -service none
refused 'have not enrolled' own tls ca replace
refused 'holds the state of a cluster' env MUSTER_INVITATION="$servers" "$MUSTER" enroll -config-dir "$tmp/own.d"
own invite create -role server -node own 2>/dev/null | "$MUSTER" enroll -config-dir "$tmp/own.d" >/dev/null
stop "${pid[own]}"
start own
await 30 'the enrolled server replaces the CA' own tls ca replace

step 'the first cluster comes back, after its grace'
has_expired() { [ "$(now_ms)" -gt $expired ]; }
await 30 'the expiry' has_expired
set_grace() { echo "{\"enrolment\": {\"renewal_grace\": \"$2\"}}" >"$tmp/$1.d/strict.json"; }
for host in s2 s3; do set_grace $host 0s; done
for host in web1 s2 s3; do start $host; done
patience=30 refused 'set enrolment.renewal_grace to "48h"' as_host s2 doctor
for host in s2 s3; do set_grace $host 48h && await 30 "$host reloads without a leader" as_host $host reload; done
await 90 'a write through a client' admin kv put color green
refused 'name one with -server-addr' enroll web4 "$clients" # it names only s1
MUSTER_INVITATION=$clients set_up web4 enroll -server-addr "${ip[s3]}" >/dev/null
echo 'enrolment passed'
