#!/usr/bin/env bash
# Tests three datacenters on this machine, each in its own network namespace.
# It needs Linux, root and /dev/net/tun. Without them it reports a skip.
#
#   contrib/cluster/datacenters.sh [-stay] [PART ...]
#
# Datacenter eu has a server and a client. us and ap have one server each. The delay from eu is 40 ms to ap and 5 ms to us.
# Without a PART, all run in this order:
#
#   distance   a prepared query with NearestN 1 uses the nearest datacenter, on servers and clients
#   failover   a query with a list of datacenters uses the next one when the link to the first is cut
#   names      the names for all datacenters and for the nearest follow a lost datacenter, and no query fails
#   lost       members -wan, doctor and a metric report an unreachable datacenter
#   keys       gossip keys change in all datacenters, or in none while one is unreachable
#   locks      muster lock -datacenter
#   moved      a server that restarts at another address is found there
#   removed    force-leave -wan -prune removes a dead datacenter, which returns when it restarts
#   left       a datacenter counts as left when its last server leaves, even if a client is alive
#
#   -stay      keeps everything running until Ctrl-C, and runs only the named PARTs.
#              `ip netns exec dcs-eu muster members` queries an agent.
#
# MUSTER names a binary to use instead of a build of this tree. MUSTER_US names another one for datacenter us, such as the
# last release. After a failure, the last line says where data and logs are kept.
. "$(dirname "$0")/../test/lib.sh"

stay='' parts=()
while [ $# -gt 0 ]; do
  case $1 in
    -stay) stay=yes ;;
    distance | failover | names | lost | keys | locks | moved | removed | left) parts+=("$1") ;;
    -h | -help | --help) sed -n '2,/^\. /s/^# \{0,1\}//p' "$0"; exit ;;
    *) echo "$0: $1 is neither -stay nor a part; -help lists them" >&2; exit 2 ;;
  esac
  shift
done
[ ${#parts[@]} -gt 0 ] || [ -n "$stay" ] || parts=(distance failover names lost keys locks moved removed left)
[ -z "${MUSTER_US:-}" ] || MUSTER_US=$(realpath "$MUSTER_US")

skip_all() { skip "three datacenters: $1"; exit 0; }
[ "$(uname)" = Linux ] || skip_all 'network namespaces need Linux'
[ "$(id -u)" = 0 ] || skip_all 'network namespaces need root'
[ -c /dev/net/tun ] || skip_all '/dev/net/tun is missing'
require ip:iproute2 dig:bind9-dnsutils curl:curl jq:jq
for dc in eu us ap; do
  [ ! -e /run/netns/dcs-$dc ] || fail "the namespace dcs-$dc exists. Another run is active, or was killed: ip netns delete dcs-$dc"
done

keep_logs=yes
setup ''
build ./contrib/cluster/wire

remove_namespaces() {
  crash_all
  for dc in eu us ap; do ip netns delete dcs-$dc 2>/dev/null; done
}
at_exit remove_namespaces
declare -A number=([eu]=1 [us]=2 [ap]=3) pid=()
for dc in eu us ap; do
  ip netns add dcs-$dc 2>"$tmp/error" || skip_all "cannot create a network namespace: $(tr '\n' ' ' <"$tmp/error")"
done

# The links between the namespaces.
mkfifo "$tmp/commands" "$tmp/answers"
"$tmp/build/wire" dcs-eu=10.66.1.0/24 dcs-us=10.66.2.0/24 dcs-ap=10.66.3.0/24 <"$tmp/commands" >"$tmp/answers" &
exec 3>"$tmp/commands" 4<"$tmp/answers"
wire() {
  [ $# = 0 ] || echo "$*" >&3
  read -r -t 30 -u 4 _ || fail "wire does not reply to: $*"
}
wire
for dc in eu us ap; do
  ip -n dcs-$dc link set lo up
  ip -n dcs-$dc link set wire up
  for host in 1 2 3; do ip -n dcs-$dc address add "10.66.${number[$dc]}.$host/24" dev wire; done
  ip -n dcs-$dc route add 10.66.0.0/16 dev wire
done
wire delay dcs-eu dcs-us 5ms
wire delay dcs-eu dcs-ap 40ms
wire delay dcs-us dcs-ap 40ms

# links cut|restore DC: changes the links between a datacenter and the two others.
links() {
  local other
  for other in eu us ap; do [ $other = "$2" ] || wire "$1" "dcs-$2" dcs-$other; done
}

key=$("$MUSTER" keygen)

# agent DC HOST FLAGS...: starts an agent. A server is host 1, a client host 2.
agent() {
  local dc=$1 host=$2 name=$1$2 net=10.66.${number[$1]} program=$MUSTER; shift 2
  [ "$dc" != us ] || program=${MUSTER_US:-$MUSTER}
  spawn "$name" ip netns exec "dcs-$dc" "$program" agent -node "$name" -datacenter "$dc" -bind "$net.$host" -client "127.0.0.$host" \
    -data-dir "$tmp/$name" -encrypt "$key" -retry-join "$net.1" "$@"
  pid[$name]=$!
}
server() {
  local dc=$1; shift
  agent "$dc" 1 -server -bootstrap-expect 1 -retry-join-wan 10.66.1.1 -retry-join-wan 10.66.2.1 -retry-join-wan 10.66.3.1 "$@"
}

# on DC HOST COMMAND...: runs a muster command against an agent.
on() {
  local dc=$1 host=$2; shift 2
  MUSTER_HTTP_ADDR=127.0.0.$host:8500 ip netns exec "dcs-$dc" "$MUSTER" "$@"
}

# http DC HOST METHOD PATH [BODY]
http() { ip netns exec "dcs-$1" curl -sS -m 20 -X "$3" ${5:+-d "$5"} "http://127.0.0.$2:8500$4"; }

# resolve DC HOST NAME: prints the addresses, or the rcode if there are none.
resolve() {
  local answer
  answer=$(ip netns exec "dcs-$1" dig "@127.0.0.$2" -p 8600 +tries=1 +time=1 "$3") || { echo timeout; return; }
  grep -oP '\sA\s+\K[0-9.]+' <<<"$answer" || grep -oP 'status: \K\w+' <<<"$answer"
}

# first_instance DC HOST QUERY: prints the address of the first result of a prepared query over HTTP.
first_instance() { http "$1" "$2" GET "/v1/query/$3/execute" | jq -r '.Nodes[0].Service.Address // "none"'; }

# count_alive DC [-wan]: prints the number of live members.
count_alive() { on "$1" 1 members -status alive -format json "${@:2}" | jq length; }

step 'start'
for dc in eu us ap; do server $dc; done
agent eu 2
for dc in eu us ap; do await_match 60 "$dc has a leader" '"10.*' http $dc 1 GET /v1/status/leader; done
await_match 60 'all servers have joined the WAN' 3 count_alive eu -wan
for dc in us ap; do
  at=10.66.${number[$dc]}.9
  http $dc 1 PUT /v1/catalog/register "{\"Node\": \"far\", \"Address\": \"$at\", \"Service\": {\"Service\": \"web\", \"Address\": \"$at\", \"Port\": 80}}" >/dev/null
done
for host in 1 2; do
  for dc in us ap; do await_match 20 "web in $dc, at eu$host" "10.66.${number[$dc]}.9" resolve eu $host web.service.$dc.consul; done
done

distance() {
  http eu 1 POST /v1/query '{"Name": "nearest", "Service": {"Service": "web", "Failover": {"NearestN": 1}}}' >/dev/null
  for host in 1 2; do
    await_match 60 "the nearest web is in us, by DNS at eu$host" 10.66.2.9 resolve eu $host nearest.query.consul
    await_match 20 "the nearest web is in us, by HTTP at eu$host" 10.66.2.9 first_instance eu $host nearest
  done
}

failover() {
  http eu 1 POST /v1/query '{"Name": "either", "Service": {"Service": "web", "Failover": {"Datacenters": ["us", "ap"]}}}' >/dev/null
  for host in 1 2; do await_match 20 "us is first, at eu$host" 10.66.2.9 resolve eu $host either.query.consul; done
  links cut us
  for host in 1 2; do
    await_match 20 "us is cut off, ap answers, by DNS at eu$host" 10.66.3.9 resolve eu $host either.query.consul
    await_match 20 "us is cut off, ap answers, by HTTP at eu$host" 10.66.3.9 first_instance eu $host either
  done
  links restore us
  for host in 1 2; do await_match 60 "us is back, at eu$host" 10.66.2.9 resolve eu $host either.query.consul; done
}

# across HOST all|nearest: prints the addresses of web in several datacenters, as an agent of eu answers.
across() { one_line resolve eu "$1" "web.service.$2.dcs.consul"; }

# await_across WHAT ALL NEAREST
await_across() {
  for host in 1 2; do
    await_match 60 "$1: all, at eu$host" "$2" across $host all
    await_match 60 "$1: the nearest, at eu$host" "$3" across $host nearest
  done
}

names() {
  local client
  await_across 'both are in reach' '10.66.2.9 10.66.3.9' 10.66.2.9
  rm -f "$tmp/done"
  while [ ! -e "$tmp/done" ]; do for name in all nearest; do across 2 $name; done; sleep 0.05; done >"$tmp/replies" &
  client=$!
  links cut us
  await_across 'us is cut off' 10.66.3.9 10.66.3.9
  await_match 20 'why names the lost datacenter' '*us (out of reach)*far*ap*10.66.3.9*' on eu 2 why web.service.all.dcs.consul
  kill -STOP "${pid[eu1]}"
  await_match 20 'the client has lost its server' '*ap (presumed current)*' on eu 2 why web.service.all.dcs.consul
  for name in all nearest; do is 10.66.3.9 across 2 $name; done
  kill -CONT "${pid[eu1]}"
  links restore us
  await_across 'us is back' '10.66.2.9 10.66.3.9' 10.66.2.9
  touch "$tmp/done"
  wait $client
  [ -s "$tmp/replies" ] || fail 'no query was sent'
  has_no -v '^10\.66\.' "$tmp/replies" || fail "queries failed: $(sort "$tmp/replies" | uniq -c)"
  echo "ok: $(wc -l <"$tmp/replies") queries, 0 failed"
}

lost() {
  links cut us
  await_match 60 'members -wan reports us as unreachable' '*Out of reach: us since*' on eu 1 members -wan
  for host in 1 2; do
    await_match 20 "doctor reports it, at eu$host" '*datacenters*us since*the copy of its catalog is*' on eu $host doctor
    await_match 20 "why reports the age of the copy, at eu$host" '*copy of the catalog of us, last known to be current*' on eu $host why web.service.us.consul
    await_match 20 "a metric reports it, at eu$host" '*muster_datacenter_age_seconds{datacenter="us"} [1-9]*' http eu $host GET '/v1/agent/metrics?format=prometheus'
  done
  await_match 20 'DNS answers for us from the copy' 10.66.2.9 resolve eu 2 web.service.us.consul
  links restore us
  await_match 60 'us is reachable again' '*2 others in reach: ap, us*' on eu 1 doctor
}

# keyrings DC HOST: prints the first letters of each key, and how many keyrings hold it.
keyrings() { http "$1" "$2" GET /v1/operator/keyring | jq -r '[.[] | .Keys | keys[][0:4]] | group_by(.) | map("\(.[0]) \(length)") | join(", ")'; }

# change_keys DC HOST FLAG KEY: retries, as the command advises, because a datacenter may seem unreachable on a busy machine.
change_keys() { await 60 "keyring $3" on "$1" "$2" keyring "$3" "$4"; }

keys() {
  local new old=$key status
  new=$("$MUSTER" keygen)
  change_keys eu 2 -install "$new"
  change_keys us 1 -install "$new" # Consul's runbooks repeat each step everywhere
  links cut us
  for action in "-use $new" "-remove $new"; do
    status=0
    # shellcheck disable=SC2086 # a flag and its value
    on eu 2 keyring $action >"$tmp/result" 2>&1 || status=$?
    # Just after the last partition, gossip may count ap as failed too.
    if [ $status = 0 ] || ! has 'no key was changed: .*datacenter us did not answer' "$tmp/result"; then
      fail "keyring ${action%% *} while us is cut off: $(<"$tmp/result")"
    fi
  done
  echo 'ok: no key changes while us is cut off'
  links restore us
  await_match 60 'all keys are known again' "*${new:0:4} 4*" keyrings eu 2
  for dc in eu us; do change_keys $dc 1 -use "$new"; done
  for dc in eu us; do change_keys $dc 1 -remove "$old"; done
  for dc in eu us ap; do await_match 20 "only the new key is left, in $dc" "${new:0:4} [0-9]" keyrings $dc 1; done
  key=$new
}

locks() {
  on eu 2 lock -datacenter us job 'echo held' >"$tmp/result"
  [ "$(<"$tmp/result")" = held ] || fail "lock -datacenter us: $(<"$tmp/result")"
  echo 'ok: eu holds a lock in us'
}

# us_server DC: prints the address and status of the server of us, as a datacenter sees them.
us_server() { on "$1" 1 members -wan -format json | jq -r '.[] | select(.Tags.dc == "us") | "\(.Addr) \(.Status)"'; }

moved() {
  for at in 10.66.2.3 10.66.2.1; do
    signal_and_wait INT "${pid[us1]}"
    server us -bind $at
    for dc in eu ap; do await_match 10 "$dc uses the new address of us1" "$at 1" us_server $dc; done
    await_match 10 'eu reaches it there' '"10.*' http eu 1 GET '/v1/status/leader?dc=us'
  done
}

# await_us_removed waits until eu no longer knows the datacenter us.
await_us_removed() {
  for host in 1 2; do
    await_match 20 "us does not exist, by DNS at eu$host" NXDOMAIN resolve eu $host web.service.us.consul
    await_match 20 "us does not exist, by HTTP at eu$host" '*"eu"*"ap"*' http eu $host GET '/v1/catalog/datacenters?pretty'
  done
}
await_us_back() {
  await_match 60 'us is back' 10.66.2.9 resolve eu 2 web.service.us.consul
}

removed() {
  crash "${pid[us1]}"
  await_match 60 'us1 failed' '* 4' us_server eu
  await_match 20 'DNS answers for us from the copy' 10.66.2.9 resolve eu 2 web.service.us.consul
  on eu 1 force-leave -wan -prune us1.us
  await_us_removed
  server us
  await_us_back
}

left() {
  agent us 2
  await_match 60 'a client has joined us' 2 count_alive us
  on us 1 leave -yes >/dev/null
  wait "${pid[us1]}" 2>/dev/null || true
  for dc in eu ap; do await_match 20 "$dc sees that us1 left" '* 3' us_server $dc; done
  await_us_removed
  server us
  await_us_back
  await_match 60 'the client of us has found its server' 2 count_alive us
}

for part in "${parts[@]}"; do
  step "$part"
  "$part"
done
echo "all parts passed in $SECONDS s"
if [ -n "$stay" ]; then
  echo 'Ctrl-C stops everything.'
  supervise sleep infinity
fi
