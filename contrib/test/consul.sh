#!/usr/bin/env bash
# Follows both routes of contrib/docs/integrate/migration.md and every way back against a real Consul with ACLs. A client checks
# DNS answers all the while, programs write keys on both sides, and each command of the move runs twice.
# Usage: contrib/test/consul.sh [MUSTER-BINARY]
#
# Consul is $CONSUL, or comes from PATH or conda-forge. CLUSTER says how muster is set up: "open" by hand, or "enrolled" by
# muster init. Without it, both run at the same time.
. "$(dirname "$0")/lib.sh"
require dig:bind9-dnsutils curl:curl jq:jq
setup "$@"
unset "${!CONSUL_@}" "${!MUSTER_@}"

if ! consul=${CONSUL:-$(conda_program consul)}; then
  skip 'the migration, because Consul cannot be installed'
  exit
fi
if [ -z "${CLUSTER:-}" ]; then
  "$consul" version | sed -n 1p
  base=$(random_net) status=0
  CLUSTER=open NET=${base%.*}.1 CONSUL=$consul "$script" >"$tmp/open.out" 2>&1 &
  open=$!
  CLUSTER=enrolled NET=${base%.*}.2 CONSUL=$consul "$script" >"$tmp/enrolled.out" 2>&1 &
  wait $! || status=$?
  wait $open || status=$?
  tail -n +1 "$tmp"/*.out
  exit $status
fi
cd "$tmp"

# --- Hosts
#
# A host is an address. h1 has the servers. h2 has the only instance of web, from a file. h3 has the only instance of
# api, which a program registers over HTTP and keeps alive by a TTL. ext has no agent.

net=${NET:-$(random_net)}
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
  own+="$role, \"acl\": {\"enabled\": true, \"default_policy\": \"deny\", \"enable_token_persistence\": true, \"tokens\": {$tokens}},"
  [ "$side $CLUSTER" != 'muster enrolled' ] || own=''
  mkdir -p "$side$host.d"
  [ "$host" != 2 ] || cp web.json "$side$host.d"
  cat >"$side$host.d/local.json" <<EOF
{$own "node_name": "h$host", "bind_addr": "$net.$host", "client_addr": "$net.$host", "data_dir": "$tmp/$side$host",
 "leave_on_terminate": false, "enable_local_script_checks": true,
 "ports": {"http": 85${3}0, "dns": 86${3}0, "server": ${cluster}0, "serf_lan": ${cluster}1, "serf_wan": -1}${4:+, $4}}
EOF
  [ -n "$own" ] || [ -e "$side$host.d/enrolment.json" ] || enroll "$host"
}
# enroll HOST: founds the cluster on h1, and gives the others its ordinary invitation.
enroll() {
  local places=(-config-dir "$tmp/muster$1.d" -data-dir "$tmp/muster$1" -format json)
  if [ "$1" = 1 ]; then
    "$MUSTER" init "${places[@]}" 2>>enroll.log | jq -r .ClientInvitation >invitation
    cp muster1.d/tokens/management.token muster.token
    secret[muster]=$(<muster.token)
  else
    twice "$MUSTER" enroll "${places[@]}" -invitation-file invitation >>enroll.log 2>&1
  fi
}
twice() { "$@" && { capture "$@" || fail "the second run: $(<"$tmp/output")"; }; }
# start SIDE HOST PORTS [KEYS]: configures and starts an agent.
start() {
  local program=$MUSTER files=(-config-dir "$tmp/$1$2.d")
  [ "$1" = muster ] || program=$consul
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
adopting() { echo "\"adopt_consul\": \"$tmp/consul$1\""; }
adopt() { start muster "$1" 0 "$(adopting "$1")"; }
dry_run() { CONSUL_HTTP_TOKEN_FILE=consul.token "$MUSTER" agent -dry-run -config-dir "$tmp/muster$1.d"; }
stop_agents() { for name; do stop "${pid[$name]}"; done; }

# The servers' HTTP ports. muster's changes when it takes Consul's.
declare -A port=([consul]=8500 [muster]=8510)
# on SIDE METHOD PATH [BODY]: sends a request to a server.
on() { curl -sSf -X "$2" -H "X-Consul-Token: ${secret[$1]}" ${4:+-d "$4"} "http://$net.1:${port[$1]}/v1/$3"; }
put() { on "$1" PUT "$2" "$3" >/dev/null; }
keys() { on "$1" GET "kv/$2?recurse" | jq -r '.[] | "\(.Key)=\(.Value | @base64d)"'; }
top_level() { on "$1" GET 'kv/?keys&separator=/' | jq -r '.[]'; }
field() { on "$1" GET "$2" | jq -r ".[].$3"; }
checks_pass() { curl -sf -H "X-Consul-Token: ${secret[consul]}" "http://$net.$1:8500/v1/agent/checks" | jq -e 'map(.Status) == ["passing"]'; }
has_failed() { on consul GET "health/node/$1" | jq -e 'any(.CheckID == "serfHealth" and .Status == "critical")'; }
# muster GROUP COMMAND ARGUMENT...: runs a command against muster's server.
muster() { "$MUSTER" "$1" "$2" -http-addr "$net.1:${port[muster]}" -token-file muster.token "${@:3}"; }
compare() { muster consul compare -consul-addr "$net.1:8500" -consul-token-file consul.token "$@"; }
import() { twice muster consul import -from "$net.1:8500" -consul-token-file consul.token "$@"; }
remove_from_consul() { twice "$MUSTER" consul remove-copies -consul-addr "$net.1:8500" -consul-token-file consul.token; }
save() { "$consul" snapshot save -http-addr "$net.1:8500" -token-file consul.token "$1"; }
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
sync_is_not_since() {
  local since
  since=$(sync_status .Since) && [ "$since" != "$1" ]
}
start_muster_server() { port[muster]=85${1}0; start muster 1 "$@"; await 60 "muster's server" put muster kv/up 1; on muster DELETE kv/up >/dev/null; }
start_consul_server() { start consul 1 0; await 60 "Consul's server" on consul GET acl/policies; }

# The program on h3 never learns of the move.
as_program() { curl -sSf -X PUT -H "X-Consul-Token: $program_token" ${2:+-d "$2"} "http://$net.3:8500/v1/$1"; }
report_forever() { while sleep 0.5; do as_program agent/check/pass/service:api 2>/dev/null || true; done; }

# at_h3 SIDE METHOD PATH [BODY]: sends a request to the agent that has the standard port on h3.
at_h3() { curl -sSf -X "$2" -H "X-Consul-Token: ${secret[$1]}" ${4:+-d "$4"} "http://$net.3:8500/v1/$3"; }
lookup() { dig "@$net.1" -p "$1" +short +tries=1 +time=3 "$2.service.consul" "${@:3}"; }

# register_oddities gives h3 what Consul's data directory does not tell: tags from the catalog, and a service whose token is gone.
register_oddities() {
  local token redis='"Service": "redis", "ID": "redis", "Port": 6379, "EnableTagOverride": true'
  token=$(on consul PUT acl/token '{"ServiceIdentities": [{"ServiceName": "job"}]}')
  at_h3 consul PUT agent/service/register '{"Name": "redis", "Port": 6379, "Tags": ["replica"], "EnableTagOverride": true}'
  await 60 'the registration of job' curl -sSf -X PUT -H "X-Consul-Token: $(jq -r .SecretID <<<"$token")" "http://$net.3:8500/v1/agent/service/register" \
    -d '{"Name": "job", "Port": 82, "Check": {"TTL": "1h", "Status": "passing"}}'
  is "$net.3" lookup 8600 job
  is "$net.3" lookup 8600 replica.redis
  on consul DELETE "acl/token/$(jq -r .AccessorID <<<"$token")" >/dev/null
  put consul catalog/register "{\"Node\": \"h3\", \"Address\": \"$net.3\", \"SkipNodeUpdate\": true, \"Service\": {$redis, \"Tags\": [\"primary\"]}}"
}
deregister_oddities() { for id in job redis; do await 60 "the deregistration of $id" at_h3 "$1" PUT agent/service/deregister/$id; done; }
# check_adoption DNS-PORT
check_adoption() {
  is h3 field muster catalog/service/job Node
  is h3 field muster catalog/service/redis Node
  is "$net.3" lookup "$1" job
  is "$net.3" lookup "$1" primary.redis
  is NXDOMAIN response lookup "$1" replica.redis
  at_h3 muster GET agent/self | jq -e '.Stats.acl["gone token of job"]' >/dev/null || fail 'doctor would not say that the token of job is gone'
  at_h3 muster PUT agent/check/fail/service:job
  is NXDOMAIN response lookup "$1" job
  deregister_oddities muster
  is '' field muster catalog/service/job Node
  curl -sSf "http://$net.3:8500/v1/kv/app/color" >/dev/null || fail "Consul's saved default token is lost"
}
start_consul_clients() {
  for h in 2 3; do start consul $h 0; done
  deregister_oddities consul
}

# --- The writers
#
# In round N, a writer creates the key N as "old". Key N-2 becomes "new" if N is odd, and is deleted otherwise. No key is
# written again after that, so an undone write stays visible.

declare -A writer=()
# write_forever SIDE PREFIX: goes on after the last round that was acknowledged.
write_forever() {
  local n second
  n=$(<"$2.round")
  until [ -e "$2.stop" ]; do
    n=$((n + 1))
    second=(PUT "kv/$2/$((n - 2))" new)
    ((n % 2)) || second=(DELETE "kv/$2/$((n - 2))")
    put "$1" "kv/$2/$n" old
    [ $n -le 2 ] || on "$1" "${second[@]}" >/dev/null
    write_atomically "$2.round" $n
    sleep 0.2
  done
}
has_written() { [ "$(<"$1.round")" -ge "$2" ]; }
start_writer() {
  local from
  [ -e "$2.round" ] || echo 0 >"$2.round"
  from=$(<"$2.round")
  rm -f "$2.stop"
  write_forever "$@" &
  writer[$2]=$!
  await 60 "the writer of $2" has_written "$2" $((from + 3))
}
acknowledged() { awk -v p="$1" '{for (n = 1; n <= $1; n++) if (n > $1 - 2) print p "/" n "=old"; else if (n % 2) print p "/" n "=new"}' "$1.round"; }
# kept PREFIX SIDE...: fails unless the sides have exactly what was acknowledged.
kept() {
  for side in "${@:2}"; do is "$(one_line acknowledged "$1")" keys "$side" "$1/" >/dev/null; done
  echo "ok: $(<"$1.round") rounds of writes below $1/ are in ${*:2}"
}
# stop_writer PREFIX SIDE...
stop_writer() {
  touch "$1.stop"
  wait "${writer[$1]}" || fail "a write below $1/ was refused"
  kept "$@"
}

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
  while sleep 0.05; do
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

all='"app/", "vault/", "first/", "second/"'
# return_keys: starts Consul's server again, and gives it the keys that muster has now.
return_keys() {
  start_consul_server
  reload "$(syncing '' "$all")"
  for prefix in app first; do
    await_sync "*\"$prefix/\": consul has keys of its own*"
    muster consul confirm -owner muster $prefix/
  done
  await_sync current
  for prefix in first second; do kept $prefix consul muster; done
}

step 'Consul alone'
for h in 2 3; do start consul $h 0; done
start_consul_server
put consul acl/policy '{"Name": "ui", "Rules": "node_prefix \"\" {policy = \"read\"} service_prefix \"\" {policy = \"read\"} query_prefix \"\" {policy = \"read\"} service \"web\" {policy = \"write\"}"}'
put consul acl/token/00000000-0000-0000-0000-000000000002 '{"Policies": [{"Name": "ui"}]}' # muster init has a policy of this name too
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
at_h3 consul PUT agent/token/default "$(on consul PUT acl/token '{"Policies": [{"Name": "ui"}, {"Name": "api"}]}' | jq '{Token: .SecretID}')"
external() { put consul catalog/register "{\"Node\": \"$1\", \"Address\": \"$2\", \"Service\": {\"Service\": \"pool\"}, \"Check\": {\"Name\": \"up\", \"ServiceID\": \"pool\", \"Status\": \"$3\"}}"; }
for n in 1 2 3; do external pool$n 192.0.2.$n passing; done
right="web.service.consul.$net.2 api.service.consul.$net.3 db.service.consul.192.0.2.7 h2.node.consul.$net.2 h3.node.consul.$net.3 ext.node.consul.192.0.2.7 $query.query.consul.$net.3 "
await 60 "Consul's answers" are_right "$net.1" 8600
touch results
write_atomically phase 'Consul alone'
resume_client 1 8600

phase '1 start muster, with a prefix in the wrong list'
start_muster_server 1 "$(syncing '"app/"' '"vault/"')"
put muster agent/service/register '{"Name": "new"}'
await_sync '*"vault/": consul has keys of its own*delete 2 keys*'
is 'vault/lock=held vault/seal=1' keys consul vault/
is "$session" field consul kv/vault/lock Session
is h1-muster field consul catalog/service/new Node
phase '1 and back'
stop_agents muster1
remove_from_consul | has h1-muster || fail 'no copy was removed'
phase '1 again, and import'
start_muster_server 1 "$(syncing '"app/", "vault/", "first/"' '"second/"')"
put muster agent/service/deregister/new ''
await_sync current
exits 1 compare -prefix app/ >/dev/null || fail 'compare misses the queries and ACLs that muster lacks'
start_writer consul first
start_writer muster second
save early.snap
import
import -overwrite >/dev/null
external pool2 192.0.2.2 critical
put consul catalog/deregister '{"Node": "pool3"}'
for dns in 8610 8600; do is 192.0.2.1 lookup $dns pool; done
muster consul import -overwrite early.snap >/dev/null
for prefix in first second; do stop_writer $prefix consul muster; done
await 60 'both sides agree' compare
cat output
put consul acl/policy '{"Name": "reader", "Rules": "agent_prefix \"\" {policy = \"read\"} node_prefix \"\" {policy = \"read\"} service_prefix \"\" {policy = \"read\"} key_prefix \"\" {policy = \"read\"}"}'
on consul PUT acl/token '{"Policies": [{"Name": "reader"}]}' | jq -r .SecretID >reader.token
muster consul compare -consul-addr "$net.1:8500" -consul-token-file reader.token -skip queries 2>output || fail "compare needs a management token: $(cat output)"
has 'Not compared: acls' output || fail 'compare does not say what it has left out'
import >/dev/null

phase '2 point resolvers at muster'
use_resolver 1 8610
phase '2 and back'
use_resolver 1 8600
use_resolver 1 8610

phase 'a restore of Consul, followed by a write'
save consul.snap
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
save early.snap
reload "$(syncing '' "$all")"
await_sync current
start_writer muster first
import -overwrite >/dev/null
muster consul import -overwrite early.snap >/dev/null
stop_writer first consul muster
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
reload "$(syncing '"second/"' '"app/", "vault/", "first/"')"
await_sync current

phase '4 move h2 side by side, and h3 by adoption'
start_writer muster first
start_writer consul second
register_oddities
is "$net.3" lookup 8610 primary.redis
start muster 2 1
await 60 'both agents of h2 agree' compare_host 2
configure muster 3 0 "$(adopting 3)"
twice dry_run 3
crash "${pid[consul3]}"
adopt 3
leave consul 2 8500
# Consul's agent may register its node once more while it leaves. The leader removes such a node within a minute.
await_match 120 'Consul has removed h2' null on consul GET catalog/node/h2
await 60 'Consul finds h3 failed' has_failed h3
"$consul" force-leave -http-addr "$net.1:8500" -token-file consul.token h3
is 4 sync_status .Services # those of the external nodes
check_adoption 8610
import -overwrite >imported || fail "the import: $(<imported)"
for prefix in first second; do stop_writer $prefix consul muster; done
await 60 'the program writes a key with its old token' as_program kv/app/size 4
await 60 'both sides agree' compare -skip nodes
exits 1 compare >output || fail 'compare misses that h2 has no name in Consul'
has 'dns h2.node' output || fail "$(<output)"

phase '5 switch Consul off'
reload "$(syncing '' "$all")"
await_sync current
start_writer muster first
reload
await_match 0 'remove-copies asks' '*external node ext: db, dead*add -yes*' muster consul remove-copies -in muster
import -take-over
twice muster consul remove-copies -in muster
import -overwrite >/dev/null
stop_writer first muster
stop_agents consul1
put muster kv/app/color 5
put muster kv/app/new 5
on muster DELETE kv/app/size >/dev/null
is 'app/color=5 app/new=5' keys muster app/
is 'vault/lock=held vault/seal=1' keys muster vault/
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
start_consul_clients
for h in 2 3; do await 60 "both agents of h$h agree" compare_host $h; done
phase '3, 2 and 1 back'
await 60 'both sides agree' compare
reload "$(syncing '"app/", "vault/"' '')"
await_sync current
use_resolver 1 8600
for h in 2 3; do leave muster $h 8510; done
await 60 'both sides agree' compare
stop_agents muster1
remove_from_consul
rm -r muster[123] muster[123].d

phase 'stop: prepare'
start_muster_server 1
register_oddities
start_writer consul first
save consul.snap
twice muster consul import -dry-run consul.snap >/dev/null
stop_writer first consul
put consul kv/app/color 6
step 'stop: switch'
pause_client
save consul.snap
stop_agents consul{2,3,1}
twice muster consul import consul.snap
stop_agents muster1
start_muster_server 0 "$(adopting 1)"
await_match 0 'remove-copies asks' '*host h2: web*add -yes*' muster consul remove-copies -in muster
for h in 2 3; do adopt $h; done
await 60 'every service has its agent' twice muster consul remove-copies -in muster
await 60 "muster's answers" are_right "$net.1" 8600
resume_client 1 8600
phase 'stop: on muster'
is 'app/color=6 app/new=5' keys muster app/
is 'vault/lock=held vault/seal=1' keys muster vault/
start_writer muster first
check_adoption 8600
stop_writer first muster
await 60 'the program writes a key with its old token' as_program kv/app/color 7

step 'stop: and back'
pause_client
stop_agents muster{2,3,1}
start_muster_server 1
return_keys
stop_agents muster1
remove_from_consul
start_consul_clients
for h in 2 3; do await 60 "the checks of h$h" checks_pass $h; done
await 60 "Consul's answers" are_right "$net.1" 8600
resume_client 1 8600
phase 'stop: on Consul again'
is 'app/color=7 app/new=5' keys consul app/
is 'app/ first/ second/ vault/' top_level consul # nothing of the sync is left
pause_client

echo
awk -F'|' '{n[$1]++; bad[$1] += $2 != "right"; if (!seen[$1]++) order[++k] = $1}
  END {printf "%-50s %8s %8s\n", "step", "rounds", "wrong"; for (i = 1; i <= k; i++) printf "%-50s %8d %8d\n", order[i], n[order[i]], bad[order[i]]}' results
uniq -c results | has_no -v '|right$' || fail "DNS answers were wrong. The right ones are: $right"
