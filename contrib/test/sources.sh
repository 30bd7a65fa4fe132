#!/usr/bin/env bash
# Checks that the containers of a real Docker and a real Podman enter DNS when they start and leave it when they die, and
# prints how long each took. The agents run as an ordinary user behind the socket proxy, "muster containers-door".
# Usage: contrib/test/sources.sh [MUSTER-BINARY]. Needs root.
# containers/services.sh then follows the guide in a secured cluster, also with Podman 5.
# ENGINES selects docker, podman or podman5. SEED and CHURN (seconds) vary the random operations, and MANY the number of containers.
# shellcheck disable=SC2154 # use_engine sets in_netns
. "$(dirname "$0")/lib.sh"
setup "$@"
. "$repo/contrib/test/lib/engines.sh"
if [ -z "${ENGINE:-}" ]; then
  require prometheus:prometheus python3:python3
  COMPOSE=$(conda_program docker-compose) || fail 'docker-compose is missing and micromamba cannot install it'
  export COMPOSE

  on_both_engines "$script"
  await_engines
  ENGINES=${ENGINES:-docker podman podman5} on_both_engines contrib/test/containers/services.sh
  await_engines
  echo 'sources passed'
  exit
fi
use_engine

many=${MANY:-20}
install -m 755 "$MUSTER" "$tmp/muster"
install -d -m 755 "$tmp/proxy"

step 'an image from local files'
mkdir -p "$tmp/root"/{bin,tmp,proc,sys,dev,etc}
cp "$(command -v busybox)" "$tmp/root/bin/busybox"
for applet in sh sleep test touch rm httpd; do ln -s busybox "$tmp/root/bin/$applet"; done
echo shop >"$tmp/root/index.html"
# As process 1, httpd ignores the stop signal.
tar -C "$tmp/root" -c . | capture engine import --change 'EXPOSE 80' --change 'CMD ["/bin/httpd","-f","-p","80"]' - docker.io/library/shop:1
rm -rf "$tmp/root"
create=(engine network create)
[ "$ENGINE" = docker ] || create+=(--disable-dns) # its DNS server can outlive the containers
"${create[@]}" --subnet 10.78.1.0/24 front >/dev/null
"${create[@]}" --subnet 10.78.2.0/24 back >/dev/null
"${create[@]}" --subnet 10.78.3.0/24 --ipv6 --subnet fd00:78::/64 dual >/dev/null
"${in_netns[@]}" ip address add fd00:1::1/128 dev lo

spawn proxy setpriv --regid 65534 --clear-groups "$tmp/muster" containers-door -engine "$tmp/engine.sock" -socket "$tmp/proxy/engine.sock"
# watch NAME ADDRESS SETTINGS FLAG...: starts an agent that watches the engine.
watch() {
  spawn "$1" "${in_netns[@]}" setpriv --reuid 65534 --regid 65534 --clear-groups "$tmp/muster" agent -dev -log-level info -node ci -bind "$2" -client "$2" \
    -hcl "containers { socket = \"$tmp/proxy/engine.sock\", $3 }" "${@:4}"
}
watch agent 127.0.0.1 'meta_variables = ["SERVICE_PUBLIC_*"]' -hcl 'advertise_addr_ipv6 = "fd00:1::1"'
watch internal 127.0.0.2 'internal = true'
api() { "${in_netns[@]}" curl -sf "http://127.0.0.1:8500/v1/$1"; }
is_connected() { api agent/sources | jq -e --arg name "$ENGINE" '.[] | select(.Kind == "containers") | .Current and .Name == $name'; }
is_disconnected() { api agent/sources | jq -e '.[] | select(.Kind == "containers") | .Current | not'; }
has_critical_check() { api health/checks/shop | jq -e '.[0].Status == "critical"'; }
await 30 'the agent connects to the engine' is_connected

# published NAME TYPE and internal NAME TYPE print the records of a service at either agent.
published() { netns_dig @127.0.0.1 -p 8600 +tcp +short "$1.service.consul" "${@:2}"; }
internal() { netns_dig @127.0.0.2 -p 8600 +tcp +short "$1.service.consul" "${@:2}"; }
ports() { published "$1" SRV | cut -d' ' -f3; }
count() { ports "$1" | wc -l; }
meta() { api "catalog/service/$1" | jq -r '.[].ServiceMeta | del(."external-source") | to_entries[] | "\(.key)=\(.value)"'; }
address() { engine inspect --format "{{.NetworkSettings.Networks.$2.${3:-IPAddress}}}" "$1"; }
remove() { if [ "$ENGINE" = docker ]; then docker rm -f "$@"; else podman rm -f -t 0 "$@"; fi >/dev/null; }
# has_count N NAME: succeeds if DNS returns N instances.
has_count() {
  if [ "$1" = 0 ]; then
    prints NXDOMAIN response published "$2" SRV
  else
    prints "$1" count "$2"
  fi
}
# await_count N NAME: waits until DNS returns N instances, and sets $at. It never sleeps, because it measures.
await_count() {
  local end=$((SECONDS + 60))
  until has_count "$1" "$2"; do
    [ $SECONDS -lt $end ] || fail "$2: got '$got', want $1 instances in DNS"
  done
  at=$(now_ms)
}
printf '%-44s %s\n' 'event' 'time until DNS shows it, including the query' >"$tmp/table"
row() { printf '%-44s %d ms\n' "$1" $((at - $2)) >>"$tmp/table"; }
started() { date -d "$(engine inspect "$1" | jq -r '.[0].State.StartedAt')" +%s%3N; }
pid() { engine inspect --format '{{.State.Pid}}' "$@"; }

step 'start, kill, start, stop'
run shop -p 8080:80 -l SERVICE_TAGS=v1 shop:1
await_count 1 shop
row 'run' "$(started shop)"
is 8080 ports v1.shop
api catalog/service/shop | jq -e --arg name "$ENGINE" '.[0] | .ServiceID == "ci:shop:80" and .ServiceMeta["external-source"] == $name' >/dev/null || fail "$(api catalog/service/shop)"
[[ $("${in_netns[@]}" "$tmp/muster" why shop) == *"$ENGINE"* ]] || fail 'muster why does not name the source'
main=$(pid shop) t=$(now_ms)
kill -9 "$main"
await_count 0 shop
row 'its process dies' "$t"
engine wait shop >/dev/null
engine start shop >/dev/null
await_count 1 shop
row 'start' "$(started shop)"
t=$(now_ms)
engine stop -t 0 shop >/dev/null
await_count 0 shop
row 'stop, including the command' "$t"

# The stop takes longer than the container's own timeout. It runs beside the next steps.
run slow -p 8079:80 --stop-timeout 1 -l SERVICE_NAME=slow shop:1
await_count 1 slow
slow_stop() {
  "${engine[@]}" stop -t 8 slow &
  # Podman reports a stop only when it is over.
  [ "$ENGINE" = docker ] || wait $!
  await_count 0 slow
  while kill -0 $! 2>/dev/null; do
    [ "$(count slow)" = 0 ] || fail 'the container is back in DNS while it stops'
    sleep 0.5
  done
}
spawn slow slow_stop
slow_job=$!

step 'variables that may hold secrets'
run plain -p 8081:80 -e SERVICE_PASSWORD_DB=hush -e SERVICE_USER=hush -e SERVICE_PUBLIC_KEY=k shop:1
is public_key=k meta shop
run named -p 8082:80 -e SERVICE_NAME=named -e SERVICE_HMAC=hush -e SERVICE_LICENSE=hush -e SERVICE_PUBLIC_TEXT=$'a\nb' -l SERVICE_KEY=label shop:1
is key=label meta named
has 'SERVICE_PASSWORD_DB.*containers.meta_variables' "$tmp/agent.log" || fail 'the log does not name the variable'
has_no hush "$tmp/agent.log" || fail 'the log has a secret'
remove plain named

step 'another container gets the address of one that left its network'
run moved --network front --ip 10.78.1.9 -l SERVICE_NAME=moved shop:1
is 10.78.1.9 internal moved A
engine network disconnect front moved
is NXDOMAIN response internal moved A
run heir --network front --ip 10.78.1.9 -l SERVICE_NAME=heir shop:1
engine network connect back moved
is "$(address moved back)" internal moved A
is 10.78.1.9 internal heir A

step 'UDP and IPv6'
run six --network dual -p '[::]:8083:80' -p 8084:53/udp -l SERVICE_80_NAME=six -l SERVICE_53_NAME=names shop:1
is 8084 ports udp.names
is fd00:1::1 published six AAAA
is NOERROR response published six A
is "$(address six dual GlobalIPv6Address)" internal six AAAA
is "$(address six dual)" internal six A

step "the host's network"
run host --network host -l SERVICE_NAME=host shop:1
is 80 ports host
run extra --network host --expose 81 -l SERVICE_81_NAME=extra shop:1 /bin/sleep 1000
is 81 ports extra
tar -c -T /dev/null | capture engine import - docker.io/library/empty:1
run unknown --network host -v "$(command -v busybox):/sleep:ro" empty:1 /sleep 1000
await 30 'a warning about unknown ports' has 'container unknown has no service' "$tmp/agent.log"
remove moved heir six host extra unknown

step 'containers that share a network'
if [ "$ENGINE" = podman ]; then
  capture podman pod create --name pod -p 8085:80
  run app --pod pod -l SERVICE_NAME=app shop:1
  run a-sidecar --pod pod shop:1 /bin/sleep 1000
else
  run app -p 8085:80 -l SERVICE_NAME=app shop:1
  run a-sidecar --network container:app shop:1 /bin/sleep 1000
fi
run later -p 8086:80 -l SERVICE_NAME=later shop:1 # when it is in DNS, the agent knows the others
is 8086 ports later
wait "$slow_job" || fail 'the slow stop'
services() { api agent/services | jq -r '.[].Service'; }
is 'app later' services
remove a-sidecar later
remove app

step 'the health check of the container'
# Without systemd, Podman runs a health check only on request. It sends the event before it saves the result, so the agent
# may see that only at the next run.
if [ "$ENGINE" = docker ]; then interval=500ms; else interval=disable; fi
count_checked() {
  [ "$ENGINE" = docker ] || podman healthcheck run checked >/dev/null || true
  count shop
}
run checked -p 8081:80 --health-cmd 'test -e /tmp/healthy' --health-interval $interval --health-retries 1 shop:1
await 30 'a critical check' has_critical_check
has_count 0 shop || fail 'the container is in DNS before its health check has passed'
engine exec checked touch /tmp/healthy
is 1 count_checked
engine exec checked rm /tmp/healthy
is 0 count_checked
is NXDOMAIN response published shop SRV
remove checked

step 'the engine restarts, and a container dies meanwhile'
run dies -p 8082:80 -l SERVICE_NAME=dies shop:1
run stays -p 8083:80 -l SERVICE_NAME=stays shop:1
await_count 1 dies
await_count 1 stays
main=$(pid dies)
stop "$engine_pid"
await 30 'the agent notices that the engine is down' is_disconnected
t=$(now_ms)
kill -9 "$main"
await_count 0 dies
row 'a process dies while the engine is down' "$t"
[ "$(count stays)" = 1 ] || fail 'a healthy service left DNS when the engine stopped'
[ "$ENGINE" = podman ] || start_engine # Podman starts containers without its service
run new -p 8084:80 -l SERVICE_NAME=new shop:1
[ "$ENGINE" = docker ] || start_engine
await_count 1 new
is 'new stays' services
remove stays new

seed=${SEED:-1}
step "random operations, seed $seed"
# change_network VERB NETWORK NAME. For a paused container, Podman 4.3 changes only its records, which are then wrong.
change_network() {
  [ "$ENGINE" = docker ] || engine unpause "$3" || true
  engine network "$@"
}
# operate SEED NUMBER...: changes the containers with these numbers at random. An operation that does not fit the state fails.
operate() {
  local end=$((SECONDS + ${CHURN:-60})) numbers=("${@:2}") networks=(front back) n name network
  RANDOM=$1
  for n in "${numbers[@]}"; do run "random-$n" --network front -p "900$n:80" -l SERVICE_NAME=random shop:1; done
  while [ $SECONDS -lt $end ]; do
    n=${numbers[RANDOM % ${#numbers[@]}]} network=${networks[RANDOM % 2]}
    name=random-$n
    case $((RANDOM % 12)) in
      0) remove "$name" && run "$name" --network "$network" -p "900$n:80" -l SERVICE_NAME=random shop:1 ;;
      1 | 2) engine start "$name" ;;
      3) engine stop -t 0 "$name" ;;
      4) engine kill "$name" ;;
      5) engine restart -t 0 "$name" ;;
      6) engine pause "$name" ;;
      7 | 8) engine unpause "$name" ;;
      9 | 10) change_network connect "$network" "$name" ;;
      11) change_network disconnect "$network" "$name" ;;
    esac >/dev/null 2>&1 && echo "$name"
    sleep 0.1
  done
  return 0
}
# listed prints the port and the address of each running container that has a network, as the engine reports them.
listed() {
  engine ps -aq --filter name=random | xargs -r "${engine[@]}" inspect | jq -r '.[] | select(.State.Status == "running") |
    (.NetworkSettings.Networks // {} | [to_entries | sort_by(.key)[].value.IPAddress | select(. != "")][0] // empty) as $address |
    "\(.NetworkSettings.Ports["80/tcp"][0].HostPort) \($address)"'
}
operate "$seed" 1 2 3 4 >"$tmp/first" &
first=$!
operate $((seed + 1)) 5 6 7 8 >"$tmp/second"
wait $first
operations=$(cat "$tmp/first" "$tmp/second" | wc -l)
echo "$operations operations succeeded"
[ "$operations" -gt 0 ] || fail 'no operation succeeded'
for name in random-{1..8}; do
  # After some network changes, Podman 4.3 fails to inspect its own container. It then has no list to compare with.
  if [ "$ENGINE" = podman ] && has 'network inspection mismatch' <<<"$(engine inspect "$name" 2>&1 >/dev/null)"; then
    echo "Podman cannot inspect $name, so it is removed"
    remove "$name"
  fi
done
listed >"$tmp/listed"
is "$(one_line cut -d' ' -f1 "$tmp/listed")" ports random
is "$(one_line cut -d' ' -f2 "$tmp/listed")" internal random A

step "$many containers"
seq 10001 $((10000 + many)) | xargs -P 4 -I% "${engine[@]}" run -d --name many-% -p %:80 -l SERVICE_NAME=many shop:1 /bin/sleep 1000 >/dev/null 2>"$tmp/run.log"
last=$(now_ms)
await_count "$many" many
row "the last of $many has started" "$last"
mapfile -t pids < <(seq -f many-%g 10001 $((10000 + many)) | xargs "${engine[@]}" inspect --format '{{.State.Pid}}')
t=$(now_ms)
kill -9 "${pids[0]}"
await_count $((many - 1)) many
row "one of $many dies" "$t"
t=$(now_ms)
kill -9 "${pids[@]:1}"
await_count 0 many
row 'the others die at once' "$t"

cat "$tmp/table"
step 'done'
