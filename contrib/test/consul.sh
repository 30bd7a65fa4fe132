#!/usr/bin/env bash
# Moves from a running Consul to muster as contrib/docs/migration.md says, forwards and back, while a client asks DNS all the time.
# Consul is the newest that conda-forge has. Where that cannot be installed, muster itself takes its part, since it speaks the same API.
set -euo pipefail
cd "$(dirname "$0")/../.."
muster=$(realpath "$1")
dir=$(mktemp -d)
declare -A pid=()
trap 'kill "${pid[@]}" "${asker:-}" 2>/dev/null || true; wait; rm -rf "$dir"' EXIT
unset "${!CONSUL_@}" "${!MUSTER_@}"

fail() { tail -n 15 "$dir"/*.log; echo "FAIL: $1"; exit 1; }
# until COMMAND...: it must succeed within 20 s.
until_() {
  local deadline=$((SECONDS + 20))
  while ! "$@" >"$dir/last" 2>&1; do
    [ $SECONDS -lt $deadline ] || fail "$*: $(<"$dir/last")"
    sleep 0.1
  done
}

consul=${CONSUL:-$(command -v consul || true)}
if [ -z "$consul" ] && command -v micromamba >/dev/null && micromamba create -qy -p "$dir/env" -c conda-forge consul >"$dir/install" 2>&1; then
  consul=$dir/env/bin/consul
fi
if [ -z "$consul" ]; then
  ln -s "$muster" "$dir/consul"
  consul=$dir/consul
fi
echo "Consul's part: $("$consul" version | sed -n 1p)"

# Hosts are addresses. Each has one instance of the service web, and may have an agent of both systems.
net=127.79.0
cat >"$dir/web.json" <<'EOF'
{"service": {"name": "web", "port": 80, "tags": ["v1"], "check": {"name": "web is up", "ttl": "1h", "status": "passing"}}}
EOF
ports() { echo "\"ports\": {\"dns\": ${1}600, \"http\": ${1}500, \"server\": ${1}300, \"serf_lan\": ${1}301, \"serf_wan\": -1}"; }
# configure SYSTEM HOST [KEYS]: an agent; host 1 has the server.
configure() {
  local system=$1 host=$2 port=2 role='"retry_join": ["'$net.1:2301'"]'
  [ "$system" = muster ] || { port=1; role='"retry_join": ["'$net.1:1301'"]'; }
  [ "$host" != 1 ] || role='"server": true, "bootstrap_expect": 1'
  mkdir -p "$dir/$system$host"
  echo "{$role, \"node_name\": \"h$host\", \"bind_addr\": \"$net.$host\", \"client_addr\": \"$net.$host\", \"data_dir\": \"$dir/$system$host\", \"retry_interval\": \"1s\", \"disable_update_check\": true, \"leave_on_terminate\": $([ "$host" = 1 ] && echo false || echo true), $(ports $port)${3:-}}" \
    >"$dir/$system$host.json"
}
# start SYSTEM HOST [KEYS]: configures and runs it.
start() {
  local system=$1 host=$2 program=$muster
  [ "$system" = muster ] || program=$consul
  configure "$@"
  local files=(-config-file "$dir/$system$host.json")
  [ "$host" = 1 ] || files+=(-config-file "$dir/web.json")
  "$program" agent "${files[@]}" >"$dir/$system$host.log" 2>&1 &
  pid[$system$host]=$!
}
stop() { kill "${pid[$1]}"; wait "${pid[$1]}" || true; unset "pid[$1]"; }

at=$net.1
compare() { "$muster" consul compare -http-addr $at:2500 -consul-addr $at:1500 -prefix app/; }
has() { curl -sf "http://$1/v1/health/service/web?passing" | jq -e "[.[].Node.Node] | sort == $2" >/dev/null; }
web() { has "$at:$1" "$2"; }
own='"service": {"name": "db", "port": 5432}'
sync_=", $own, \"consul\": {\"address\": \"$at:1500\", \"keys_of_consul\": [\"app/\"]}"

# A client asks the resolver of the moment, and notes each answer under the step of the moment.
put() { echo "$2" >"$dir/$1.new"; mv "$dir/$1.new" "$dir/$1"; }
step() { put step "$1"; echo "== $1 (${SECONDS}s)"; }
resolver() { put resolver "$1"; }
# asked: some queries of this step have been answered.
asked() { [ "$(grep -cF "$(<"$dir/step")|" "$dir/answers")" -ge 10 ]; }
ask() {
  local answer
  while :; do
    answer=$(dig @$at -p "$(<"$dir/resolver")" +short +tries=1 +time=3 web.service.consul 2>/dev/null | grep -c "^$net" || true)
    [ "$answer" -gt 0 ] && answer=ok || answer=FAILED
    echo "$(<"$dir/step")|$answer" >>"$dir/answers"
    sleep 0.02
  done
}

for h in 1 2 3; do start consul $h; done
until_ web 1500 '["h2","h3"]'
curl -sf -X PUT -d blue http://$at:1500/v1/kv/app/color >/dev/null
resolver 1600
step '1 start muster next to Consul'
ask & asker=$!
start muster 1 "$sync_"
until_ web 2500 '["h2","h3"]'
until_ compare
until_ asked
step '1 and back'
stop muster1
"$muster" consul remove-copies -consul-addr $at:1500 | tee "$dir/last"
grep -q 'h1-muster' "$dir/last" || fail 'muster copied nothing to Consul'
start muster 1 "$sync_"

step '2 compare'
until_ compare
cat "$dir/last"
until_ asked

step '3 point resolvers at muster'
resolver 2600
until_ asked
step '3 and back'
resolver 1600
until_ asked
resolver 2600

step '4 move agents host by host'
start muster 2
until_ web 2500 '["h2","h3"]'
until_ sh -c "curl -sf http://$at:2500/v1/health/service/web | jq -e '[.[] | select(.Node.Meta[\"muster-copy\"] == null)] | length == 1'"
stop consul2
until_ web 1500 '["h2-muster","h3"]'
step '4 and back'
start consul 2
until_ web 1500 '["h2","h3"]'
stop muster2
until_ web 2500 '["h2","h3"]'
step '4 again, all hosts'
for h in 2 3; do
  start muster $h
  until_ sh -c "curl -sf http://$at:2500/v1/health/service/web | jq -e '[.[] | select(.Node.Node == \"h$h\" and .Node.Meta[\"muster-copy\"] == null)] | length == 1'"
  stop consul$h
done
until_ web 1500 '["h2-muster","h3-muster"]'
until_ compare

step '5 switch Consul off'
configure muster 1 ", $own"
"$muster" reload -http-addr $at:2500
"$muster" consul remove-copies -in muster -http-addr $at:2500
stop consul1
until_ web 2500 '["h2","h3"]'
[ "$("$muster" kv get -http-addr $at:2500 app/color)" = blue ] || fail 'the keys stay'
"$muster" kv put -http-addr $at:2500 app/color red >/dev/null || fail 'and are ours now'
kill "$asker"; wait "$asker" 2>/dev/null || true; asker=''

echo
awk -F'|' '{n[$1]++; bad[$1] += $2 != "ok"; if (!seen[$1]++) order[++k] = $1}
  END {printf "%-32s %8s %8s\n", "step", "queries", "failed"; for (i = 1; i <= k; i++) {s = order[i]; printf "%-32s %8d %8d\n", s, n[s], bad[s]; all += bad[s]}; exit all > 0}' "$dir/answers" ||
  fail 'DNS queries failed'
