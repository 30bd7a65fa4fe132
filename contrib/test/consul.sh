#!/usr/bin/env bash
# Follows both routes of contrib/docs/migration.md and every way back against a real Consul with ACLs. A client checks
# DNS answers all the while.
# Usage: contrib/test/consul.sh [MUSTER-BINARY]
#
# Consul is $CONSUL, or comes from PATH or conda-forge.
. "$(dirname "$0")/lib.sh"
require dig:bind9-dnsutils curl:curl jq:jq
setup "$@"
unset "${!CONSUL_@}" "${!MUSTER_@}"

if ! consul=${CONSUL:-$(conda_program consul)}; then
  skip 'the migration, because Consul cannot be installed'
  exit
fi
"$consul" version | sed -n 1p
cd "$tmp"

# --- Hosts
#
# A host is an address. h1 has the servers. h2 has the only instance of web, from a file. h3 has the only instance of
# api, which a program registers over HTTP and keeps alive by a TTL. ext has no agent.

net=$(random_net)
declare -A pid=()
declare -A secret=([consul]=11111111-1111-4111-8111-111111111111 [muster]=22222222-2222-4222-8222-222222222222)
program_token=33333333-3333-4333-8333-333333333333
for side in consul muster; do echo "${secret[$side]}" >$side.token; done
echo '{"service": {"name": "web", "port": 80, "check": {"args": ["true"], "interval": "1s"}}}' >web.json

# configure SIDE HOST PORTS [KEYS]: writes an agent's configuration. With PORTS 0 it serves HTTP and DNS on 8500 and
# 8600, and with 1 on 8510 and 8610.
configure() {
  local side=$1 host=$2 cluster=830 own='"disable_update_check": true, "performance": {"raft_multiplier": 1},' first=master
  [ "$side" = consul ] || cluster=831 own='' first=initial_management
  local role="\"retry_join\": [\"$net.1:${cluster}1\"], \"retry_interval\": \"1s\"" tokens="\"agent\": \"${secret[$side]}\""
  [ "$host" != 1 ] || role='"server": true, "bootstrap_expect": 1' tokens+=", \"$first\": \"${secret[$side]}\""
  cat >"$side$host.json" <<EOF
{$role, $own "node_name": "h$host", "bind_addr": "$net.$host", "client_addr": "$net.$host", "data_dir": "$tmp/$side$host",
 "leave_on_terminate": false, "enable_local_script_checks": true,
 "acl": {"enabled": true, "default_policy": "deny", "tokens": {$tokens}},
 "ports": {"http": 85${3}0, "dns": 86${3}0, "server": ${cluster}0, "serf_lan": ${cluster}1, "serf_wan": -1}${4:+, $4}}
EOF
}
# start SIDE HOST PORTS [KEYS]: configures and starts an agent.
start() {
  local program=$MUSTER files=(-config-file "$tmp/$1$2.json")
  [ "$1" = muster ] || program=$consul
  [ "$2" != 2 ] || files+=(-config-file "$tmp/web.json")
  configure "$@"
  spawn "$1$2" "$program" agent "${files[@]}"
  pid[$1$2]=$!
  [ "$1" = muster ] || await 60 "Consul on h$2" consul_listens "$2" "${files[@]}"
}
# consul_listens HOST FLAG...: also starts the agent again, because Consul 1.7 can crash at its start on a busy machine.
consul_listens() {
  if ! kill -0 "${pid[consul$1]}"; then
    spawn "consul$1" "$consul" agent "${@:2}"
    pid[consul$1]=$!
  fi
  curl -sS "http://$net.$1:8500/v1/status/leader"
}
adopt() { start muster "$1" 0 "\"adopt_consul\": \"$tmp/consul$1\""; }
stop_agents() { for name; do stop "${pid[$name]}"; done; }

# The servers' HTTP ports. muster's changes when it takes Consul's.
declare -A port=([consul]=8500 [muster]=8510)
# on SIDE METHOD PATH [BODY]: sends a request to a server.
on() { curl -sSf -X "$2" -H "X-Consul-Token: ${secret[$1]}" ${4:+-d "$4"} "http://$net.1:${port[$1]}/v1/$3"; }
put() { on "$1" PUT "$2" "$3" >/dev/null; }
keys() { on "$1" GET "kv/$2?recurse" | jq -r '.[] | select(.Key | startswith("muster/") | not) | "\(.Key)=\(.Value | @base64d)"'; }
field() { on "$1" GET "$2" | jq -r ".[].$3"; }
checks_pass() { curl -sf -H "X-Consul-Token: ${secret[consul]}" "http://$net.$1:8500/v1/agent/checks" | jq -e 'map(.Status) == ["passing"]'; }
has_failed() { on consul GET "health/node/$1" | jq -e 'any(.CheckID == "serfHealth" and .Status == "critical")'; }
# muster GROUP COMMAND ARGUMENT...: runs a command against muster's server.
muster() { "$MUSTER" "$1" "$2" -http-addr "$net.1:${port[muster]}" -token-file muster.token "${@:3}"; }
compare() { muster consul compare -consul-addr "$net.1:8500" -consul-token-file consul.token "$@"; }
compare_host() { muster consul compare -consul-addr "$net.$1:8500" -consul-token-file consul.token -node "h$1"; }
leave() { "$MUSTER" leave -http-addr "$net.$2:$3" -token-file "$1.token" >/dev/null; wait "${pid[$1$2]}" || true; }
sync_status() { on muster GET agent/sources | jq -r ".[] | select(.Kind == \"consul\") | $1"; }
await_sync() { await_match 60 'the sync' "$1" sync_status 'if .Current then "current" else .Error end'; }
# syncing OF-CONSUL OF-MUSTER: prints the keys for a sync with these lists of prefixes.
syncing() { echo "\"consul\": {\"address\": \"$net.1:8500\", \"token_file\": \"$tmp/consul.token\", \"keys_of_consul\": [$1], \"keys_of_muster\": [$2]}"; }
# reload [KEYS]: reloads muster's server, and waits until its former sync has ended.
reload() {
  local before
  before=$(sync_status .Since)
  configure muster 1 1 "$@"
  "$MUSTER" reload -http-addr "$net.1:8510" -token-file muster.token >/dev/null
  await 60 'the reload' sync_is_not_since "$before"
}
sync_is_not_since() { [ "$(sync_status .Since)" != "$1" ]; }
start_muster_server() { port[muster]=85${1}0; start muster 1 "$@"; await 60 "muster's server" put muster kv/up 1; on muster DELETE kv/up >/dev/null; }
start_consul_server() { start consul 1 0; await 60 "Consul's server" on consul GET acl/policies; }

# The program on h3 never learns of the move.
as_program() { curl -sSf -X PUT -H "X-Consul-Token: $program_token" ${2:+-d "$2"} "http://$net.3:8500/v1/$1"; }
report_forever() { while sleep 0.5; do as_program agent/check/pass/service:api 2>/dev/null || true; done; }

# --- The client

write_atomically() { echo "$2" >"$1.new"; mv "$1.new" "$1"; }
# answers ADDRESS PORT: prints the answers to all names on one line.
answers() {
  dig "@$1" -p "$2" +noall +answer +tries=1 +time=3 {web,api,db,dead}.service.consul {h2,h3,ext}.node.consul "$query.query.consul" |
    awk '$4 != "TXT" {printf "%s%s ", $1, $5}'
}
are_right() { answers "$@" | tee /dev/stderr | has -Fx "$right"; }
query_forever() {
  local at got
  while sleep 0.02; do
    read -ra at <resolver
    got=$(answers "${at[@]}" 2>&1) || true
    [ "$got" != "$right" ] || got=right
    echo "$(<phase)|$got" >>results
  done
}
asked() { [ "$(wc -l <results)" -ge "$1" ]; }
await_queries() { await 60 'three rounds of queries' asked $(($(wc -l <results) + 3)); }
phase() { write_atomically phase "$1"; step "$1"; await_queries; }
use_resolver() { write_atomically resolver "$net.$1 $2"; await_queries; }
pause_client() { stop "$client"; }
resume_client() { write_atomically resolver "$net.$1 $2"; query_forever & client=$!; }

# --- The routes

# return_keys: starts Consul's server again, and gives it the keys that muster has now.
return_keys() {
  start_consul_server
  reload "$(syncing '' '"app/", "vault/"')"
  await_sync '*"app/": consul has keys of its own*'
  muster consul confirm -owner muster app/
  await_sync current
}

step 'Consul alone'
for h in 2 3; do start consul $h 0; done
start_consul_server
put consul acl/policy '{"Name": "read", "Rules": "node_prefix \"\" {policy = \"read\"} service_prefix \"\" {policy = \"read\"} query_prefix \"\" {policy = \"read\"} service \"web\" {policy = \"write\"}"}'
put consul acl/token/00000000-0000-0000-0000-000000000002 '{"Policies": [{"Name": "read"}]}'
put consul acl/policy '{"Name": "api", "Rules": "service \"api\" {policy = \"write\"} key_prefix \"app/\" {policy = \"write\"}"}'
put consul acl/role '{"Name": "api", "Policies": [{"Name": "api"}]}'
put consul acl/token "{\"SecretID\": \"$program_token\", \"Roles\": [{\"Name\": \"api\"}]}"
put consul catalog/register '{"Node": "ext", "Address": "192.0.2.7", "Service": {"Service": "db", "Port": 5432}}'
put consul catalog/register '{"Node": "ext", "Address": "192.0.2.7", "Service": {"ID": "dead", "Service": "dead"}, "Check": {"Name": "up", "ServiceID": "dead", "Status": "critical"}}'
query=$(on consul POST query '{"Name": "best-api", "Service": {"Service": "api"}}' | jq -r .ID)
for key in app/color app/size vault/seal; do put consul kv/$key 1; done
is serfHealth field consul health/node/h1 CheckID # a session needs it
session=$(on consul PUT session/create '{"LockDelay": "1ms"}' | jq -r .ID)
put consul "kv/vault/lock?acquire=$session" held
await 60 'the registration of api' as_program agent/service/register '{"Name": "api", "Port": 81, "Check": {"TTL": "1h"}}'
report_forever &
right="web.service.consul.$net.2 api.service.consul.$net.3 db.service.consul.192.0.2.7 h2.node.consul.$net.2 h3.node.consul.$net.3 ext.node.consul.192.0.2.7 $query.query.consul.$net.3 "
await 60 "Consul's answers" are_right "$net.1" 8600
touch results
write_atomically phase 'Consul alone'
resume_client 1 8600

phase '1 start muster, with a prefix in the wrong list'
start_muster_server 1 "$(syncing '"app/"' '"vault/"'), \"service\": {\"name\": \"new\", \"token\": \"${secret[muster]}\"}"
await_sync '*"vault/": consul has keys of its own*delete 2 keys*'
is 'vault/lock=held vault/seal=1' keys consul vault/
is "$session" field consul kv/vault/lock Session
is h1-muster field consul catalog/service/new Node
phase '1 and back'
stop_agents muster1
"$MUSTER" consul remove-copies -consul-addr "$net.1:8500" -consul-token-file consul.token | has h1-muster || fail 'no copy was removed'
phase '1 again, and import'
start_muster_server 1 "$(syncing '"app/", "vault/"' '')"
await_sync current
if compare -prefix app/ >/dev/null; then fail 'compare misses the queries and ACLs that muster lacks'; fi
muster consul import -from "$net.1:8500" -consul-token-file consul.token
await 60 'both sides agree' compare
cat output
put consul acl/policy '{"Name": "reader", "Rules": "agent_prefix \"\" {policy = \"read\"} node_prefix \"\" {policy = \"read\"} service_prefix \"\" {policy = \"read\"} key_prefix \"\" {policy = \"read\"}"}'
on consul PUT acl/token '{"Policies": [{"Name": "reader"}]}' | jq -r .SecretID >reader.token
muster consul compare -consul-addr "$net.1:8500" -consul-token-file reader.token -skip queries 2>output || fail "compare needs a management token: $(cat output)"
has 'Not compared: acls' output || fail 'compare does not say what it has left out'
muster consul import -from "$net.1:8500" -consul-token-file consul.token >/dev/null

phase '2 point resolvers at muster'
use_resolver 1 8610
phase '2 and back'
use_resolver 1 8600
use_resolver 1 8610

phase 'a restore of Consul, followed by a write'
"$consul" snapshot save -http-addr "$net.1:8500" -token-file consul.token consul.snap
put consul kv/app/newer 1
is 'app/color=1 app/newer=1 app/size=1' keys muster app/
"$consul" snapshot restore -http-addr "$net.1:8500" -token-file consul.token consul.snap
put consul kv/app/size 2
await_sync '*"app/": muster has keys of its own*'
is 'app/color=1 app/newer=1 app/size=1' keys muster app/
put consul kv/app/size 1
muster consul confirm -owner consul app/
await_sync current

phase '3 move the keys'
put consul "session/destroy/$session" ''
await 60 'both sides agree' compare
reload "$(syncing '' '"app/", "vault/"')"
await_sync current
put muster kv/app/color 2
put muster kv/app//odd 1
is 'app//odd=1 app/color=2 app/size=1' keys consul app/
on muster DELETE kv/app//odd >/dev/null
is 'app/color=2 app/size=1' keys consul app/
phase '3 and back'
await 60 'both sides agree' compare
reload "$(syncing '"app/"' '"vault/"')"
await_sync current
put consul kv/app/color 3
is 'app/color=3 app/size=1' keys muster app/
reload "$(syncing '' '"app/", "vault/"')"
await_sync current

phase '4 move h2 side by side, and h3 by adoption'
start muster 2 1
await 60 'both agents of h2 agree' compare_host 2
crash "${pid[consul3]}"
adopt 3
leave consul 2 8500
await 60 'Consul finds h3 failed' has_failed h3
"$consul" force-leave -http-addr "$net.1:8500" -token-file consul.token h3
is 2 sync_status .Services # those of ext
await 60 'the program writes a key with its old token' as_program kv/app/size 4
await 60 'both sides agree' compare -skip nodes
if compare >output; then fail 'compare misses that h2 has no name in Consul'; fi
has 'dns h2.node' output || fail "$(<output)"

phase '5 switch Consul off'
reload
muster consul import -take-over -from "$net.1:8500" -consul-token-file consul.token
muster consul remove-copies -in muster
stop_agents consul1
put muster kv/app/color 5
put muster kv/app/new 5
on muster DELETE kv/app/size >/dev/null
is 'app/color=5 app/new=5 vault/lock=held vault/seal=1' keys muster ''
phase '5 take the standard ports'
use_resolver 3 8600
stop_agents muster1
start_muster_server 0
use_resolver 1 8600

phase '5 and back'
use_resolver 2 8610
stop_agents muster1
start_muster_server 1
use_resolver 1 8610
return_keys
is 'app/color=5 app/new=5' keys consul app/
is 'app/color=5 app/new=5' keys muster app/
phase '4 and back'
stop_agents muster3
start muster 3 1
for h in 2 3; do start consul $h 0; done
for h in 2 3; do await 60 "both agents of h$h agree" compare_host $h; done
phase '3, 2 and 1 back'
await 60 'both sides agree' compare
reload "$(syncing '"app/", "vault/"' '')"
await_sync current
use_resolver 1 8600
for h in 2 3; do leave muster $h 8510; done
await 60 'both sides agree' compare
stop_agents muster1
"$MUSTER" consul remove-copies -consul-addr "$net.1:8500" -consul-token-file consul.token
rm -r muster[123]

phase 'stop: prepare'
start_muster_server 1
"$consul" snapshot save -http-addr "$net.1:8500" -token-file consul.token consul.snap
muster consul import -dry-run consul.snap >/dev/null
put consul kv/app/color 6
step 'stop: switch'
pause_client
"$consul" snapshot save -http-addr "$net.1:8500" -token-file consul.token consul.snap
stop_agents consul{2,3,1}
muster consul import consul.snap
stop_agents muster1
start_muster_server 0 "\"adopt_consul\": \"$tmp/consul1\""
for h in 2 3; do adopt $h; done
await 60 "muster's answers" are_right "$net.1" 8600
resume_client 1 8600
phase 'stop: on muster'
is 'app/color=6 app/new=5 vault/lock=held vault/seal=1' keys muster ''
await 60 'the program writes a key with its old token' as_program kv/app/color 7

step 'stop: and back'
pause_client
stop_agents muster{2,3,1}
start_muster_server 1
return_keys
stop_agents muster1
"$MUSTER" consul remove-copies -consul-addr "$net.1:8500" -consul-token-file consul.token
for h in 2 3; do start consul $h 0; done
for h in 2 3; do await 60 "the checks of h$h" checks_pass $h; done
await 60 "Consul's answers" are_right "$net.1" 8600
resume_client 1 8600
phase 'stop: on Consul again'
is 'app/color=7 app/new=5 vault/lock=held vault/seal=1' keys consul ''
pause_client

echo
awk -F'|' '{n[$1]++; bad[$1] += $2 != "right"; if (!seen[$1]++) order[++k] = $1}
  END {printf "%-50s %8s %8s\n", "step", "rounds", "wrong"; for (i = 1; i <= k; i++) printf "%-50s %8d %8d\n", order[i], n[order[i]], bad[order[i]]}' results
if grep -v '|right$' results | uniq -c; then fail "DNS answers were wrong. The right ones are: $right"; fi
