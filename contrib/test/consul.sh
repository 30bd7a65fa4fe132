#!/usr/bin/env bash
# Migrates from a running Consul to muster and back, as contrib/docs/migration.md says, while a client sends DNS queries.
# Usage: contrib/test/consul.sh [MUSTER-BINARY]
#
# Consul is $CONSUL, or comes from PATH or conda-forge. If none is available, muster replaces it, since it serves the same API.
. "$(dirname "$0")/lib.sh"
require dig:bind9-dnsutils curl:curl jq:jq
setup "$@"
unset "${!CONSUL_@}" "${!MUSTER_@}"

if ! consul=${CONSUL:-$(conda_program consul)}; then
  skip 'the real Consul, because it cannot be installed. muster replaces it'
  consul=$tmp/consul
  ln -s "$MUSTER" "$consul"
fi
"$consul" version | sed -n 1p

declare -A pid=()

# A host is an address. It has one instance of the service web, and may run an agent of each system.
net=$(random_net)
cat >"$tmp/web.json" <<'EOF'
{"service": {"name": "web", "port": 80, "tags": ["v1"], "check": {"name": "web is up", "ttl": "1h", "status": "passing"}}}
EOF
ports() { echo "\"ports\": {\"dns\": ${1}600, \"http\": ${1}500, \"server\": ${1}300, \"serf_lan\": ${1}301, \"serf_wan\": -1}"; }
# configure SYSTEM HOST [KEYS]: writes an agent's configuration. Host 1 is the server.
configure() {
  local system=$1 host=$2 port=2 role='"retry_join": ["'$net.1:2301'"]'
  [ "$system" = muster ] || { port=1; role='"retry_join": ["'$net.1:1301'"]'; }
  [ "$host" != 1 ] || role='"server": true, "bootstrap_expect": 1'
  mkdir -p "$tmp/$system$host"
  echo "{$role, \"node_name\": \"h$host\", \"bind_addr\": \"$net.$host\", \"client_addr\": \"$net.$host\", \"data_dir\": \"$tmp/$system$host\", \"retry_interval\": \"1s\", \"disable_update_check\": true, \"leave_on_terminate\": $([ "$host" = 1 ] && echo false || echo true), $(ports $port)${3:-}}" \
    >"$tmp/$system$host.json"
}
# start SYSTEM HOST [KEYS]: configures and starts an agent.
start() {
  local system=$1 host=$2 program=$MUSTER
  [ "$system" = muster ] || program=$consul
  configure "$@"
  local files=(-config-file "$tmp/$system$host.json")
  [ "$host" = 1 ] || files+=(-config-file "$tmp/web.json")
  spawn "$system$host" "$program" agent "${files[@]}"
  pid[$system$host]=$!
}
stop_agent() { stop "${pid[$1]}"; }

at=$net.1
compare() { "$MUSTER" consul compare -http-addr "$at:2500" -consul-addr "$at:1500" -prefix app/ -skip nodes; }
# has_web PORT NODES: the healthy instances of web are on these nodes.
has_web() { curl -sf "http://$at:$1/v1/health/service/web?passing" | jq -e "[.[].Node.Node] | sort == $2"; }
await_web() { await 60 "web on $2 at port $1" has_web "$@"; }
# has_moved HOST: the host's instance is registered with muster, and is no longer a copy.
has_moved() {
  curl -sf "http://$at:2500/v1/health/service/web" | jq -e "[.[] | select(.Node.Node == \"h$1\" and .Node.Meta[\"muster-copy\"] == null)] | length == 1"
}
own='"service": {"name": "db", "port": 5432}'
sync=", $own, \"consul\": {\"address\": \"$at:1500\", \"keys_of_consul\": [\"app/\"]}"

# A client queries the current resolver in a loop, and records each result under the current phase.
write_atomically() { echo "$2" >"$tmp/$1.new"; mv "$tmp/$1.new" "$tmp/$1"; }
phase() { write_atomically phase "$1"; step "$1"; }
use_resolver() { write_atomically resolver "$1"; }
has_queries() { [ "$(grep -cF "$(<"$tmp/phase")|" "$tmp/answers")" -ge 10 ]; }
query_forever() {
  local answer
  while :; do
    answer=$(dig "@$at" -p "$(<"$tmp/resolver")" +short +tries=1 +time=3 web.service.consul 2>/dev/null | grep -c "^$net" || true)
    if [ "$answer" -gt 0 ]; then answer=ok; else answer=FAILED; fi
    echo "$(<"$tmp/phase")|$answer" >>"$tmp/answers"
    sleep 0.02
  done
}

for h in 1 2 3; do start consul $h; done
await_web 1500 '["h2","h3"]'
curl -sf -X PUT -d blue "http://$at:1500/v1/kv/app/color" >/dev/null
use_resolver 1600
phase '1 start muster next to Consul'
query_forever &
client=$!
start muster 1 "$sync"
await_web 2500 '["h2","h3"]'
await 60 'both catalogs agree' compare
await 60 'ten queries' has_queries
phase '1 and back'
stop_agent muster1
"$MUSTER" consul remove-copies -consul-addr "$at:1500" | tee "$tmp/removed"
has h1-muster "$tmp/removed" || fail 'muster copied nothing to Consul'
start muster 1 "$sync"

phase '2 compare'
await 60 'both catalogs agree' compare
cat "$tmp/output"
await 60 'ten queries' has_queries

phase '3 point resolvers at muster'
use_resolver 2600
await 60 'ten queries' has_queries
phase '3 and back'
use_resolver 1600
await 60 'ten queries' has_queries
use_resolver 2600

phase '4 move agents host by host'
start muster 2
await_web 2500 '["h2","h3"]'
await 60 'h2 has moved' has_moved 2
stop_agent consul2
await_web 1500 '["h2-muster","h3"]'
phase '4 and back'
start consul 2
await_web 1500 '["h2","h3"]'
stop_agent muster2
await_web 2500 '["h2","h3"]'
phase '4 again, all hosts'
for h in 2 3; do
  start muster $h
  await 60 "h$h has moved" has_moved $h
  stop_agent consul$h
done
await_web 1500 '["h2-muster","h3-muster"]'
await 60 'both catalogs agree' compare

phase '5 switch Consul off'
configure muster 1 ", $own"
"$MUSTER" reload -http-addr "$at:2500"
"$MUSTER" consul remove-copies -in muster -http-addr "$at:2500"
stop_agent consul1
await_web 2500 '["h2","h3"]'
[ "$("$MUSTER" kv get -http-addr "$at:2500" app/color)" = blue ] || fail 'the keys are lost'
"$MUSTER" kv put -http-addr "$at:2500" app/color red >/dev/null || fail 'the keys are still read-only'
stop "$client"

echo
awk -F'|' '{n[$1]++; bad[$1] += $2 != "ok"; if (!seen[$1]++) order[++k] = $1}
  END {printf "%-32s %8s %8s\n", "step", "queries", "failed"; for (i = 1; i <= k; i++) {s = order[i]; printf "%-32s %8d %8d\n", s, n[s], bad[s]; all += bad[s]}; exit all > 0}' "$tmp/answers" ||
  fail 'DNS queries failed'
