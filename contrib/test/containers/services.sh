#!/usr/bin/env bash
# Follows "Register containers as services" of integrate/containers.md on one engine, in a cluster from `muster init`.
# The containers run on web1, and the agent of the host server1 judges them. sources.sh starts this with $ENGINE.
# shellcheck disable=SC2154 # use_engine sets in_netns and engine_pid
. "$(dirname "$0")/../lib.sh"
setup "$@"
. "$repo/contrib/test/lib/engines.sh"
. "$repo/contrib/test/systemd/manual.sh"
. "$repo/contrib/test/containers/web.sh"
use_engine
engine --version
web_image | capture engine import "${web_import[@]}"

step 'a server, and a client that watches the engine'
server=10.79.0.1 client=10.79.0.2
"${in_netns[@]}" sh -c "ip address add $server/32 dev lo && ip address add $client/32 dev lo"
install -m 755 "$MUSTER" "$tmp/muster"
install -d -m 755 "$tmp"/{proxy,server1.d,web1.d}
muster=("${in_netns[@]}" "$tmp/muster")

echo "{\"client_addr\": \"$server\"}" >"$tmp/server1.d/local.json"
"${muster[@]}" init -config-dir "$tmp/server1.d" -data-dir "$tmp/server1" -node server1 -bind $server -format json >"$tmp/init.json" 2>"$tmp/init.log"
spawn server1 "${muster[@]}" agent -config-dir "$tmp/server1.d"
at_server() { MUSTER_HTTP_ADDR=$server:8500 MUSTER_HTTP_TOKEN_FILE=$tmp/server1.d/tokens/management.token "${muster[@]}" "$@"; }
await 60 'the server' at_server ready

echo "{\"containers\": {\"socket\": \"$tmp/proxy/engine.sock\"}}" >"$tmp/web1.d/containers.json"
MUSTER_INVITATION=$(jq -er .ClientInvitation "$tmp/init.json") \
  capture "${muster[@]}" enroll -config-dir "$tmp/web1.d" -data-dir "$tmp/web1" -node web1 -bind $client
chown -R 65534:65534 "$tmp/web1.d" "$tmp/web1"
at_client() { MUSTER_HTTP_TOKEN_FILE=$tmp/web1.d/tokens/host.token "${muster[@]}" "$@"; }

spawn proxy setpriv --regid 65534 --clear-groups "$tmp/muster" containers-door -engine "$tmp/engine.sock" -socket "$tmp/proxy/engine.sock"
start_client() {
  spawn web1 "${in_netns[@]}" setpriv --reuid 65534 --regid 65534 --clear-groups "$tmp/muster" agent -config-dir "$tmp/web1.d" \
    -config-file "$tmp/service.json"
  agent=$!
  await 60 'the client' at_client ready
}
restart_client() {
  stop "$agent"
  start_client
}
install -m 644 contrib/package/service.json "$tmp/service.json"
start_client

lookup() { netns_dig @$server -p 8600 +short "$1.service.consul" "${@:2}"; }
remove() { if [ "$ENGINE" = docker ]; then docker rm -f "$@"; else podman rm -f -t 0 "$@"; fi >/dev/null; }
pid() { engine inspect --format '{{.State.Pid}}' "$1"; }
# The exit code of doctor depends on this machine.
findings() { { at_client doctor -format json || true; } | jq -r '.[] | "\(.Level) \(.Text). \(.Remedy)"'; }

step 'doctor names the engine'
await_match 30 'the finding' "*ok the agent watches ${ENGINE^}*" findings

step "the guide's container has a fast check"
example=$(block_with contrib/docs/integrate/containers.md sh 'docker run -d --name shop.1' | sed '/^dig /d; s/^docker /engine /')
eval "$example" >/dev/null
is $client lookup v1.nginx
is 1s json '.[] | select(.ServiceName == "nginx").Interval' at_client checks -all
engine exec shop.1 rm /index.html
began=$(now_ms)
is NXDOMAIN response lookup nginx
echo "a container that answers with errors has left DNS after $(($(now_ms) - began)) ms"
remove shop.1

step 'ports on loopback'
run private -p 127.0.0.1:5432:80 -l SERVICE_CHECK_HTTP=/ nginx
await 30 'advice in the log' has 'container private.*SERVICE_NAME' "$tmp/web1.log"
await_match 30 'advice from doctor' '*warn ports of containers*private:80/tcp*SERVICE_NAME*' findings
is '' json '.[] | select(.ServiceName == "nginx").CheckID' at_client checks

run proxied -p 127.0.0.1:8081:80 -l SERVICE_NAME=proxied nginx
is 127.0.0.1 lookup proxied
is NXDOMAIN response lookup nginx
await_match 30 'why warns on another host' '*Warning:*published only on 127.0.0.1:8081*' at_server why proxied
await_match 30 'doctor warns' '*warn callers on other hosts*web1:proxied:80*' findings
remove private proxied

step 'maintenance lasts as long as the container'
id=web1:shop:80
start_shop() { run shop -p 8080:80 -l SERVICE_NAME=shop nginx; }
maintain() {
  is $client lookup shop
  capture at_client maint -enable -service $id -reason disk
}
# maintenance prints the ID of what is in maintenance, and whether its container runs.
maintenance() { json '.[] | .ServiceID + (if .Output == "" then " runs" else " stopped" end)' at_client maint; }
stays_out() {
  is "$id runs" maintenance
  await_match 30 'the server knows the maintenance' "*$id*" at_server maint -all
  is NXDOMAIN response lookup shop
}
crash_shop() {
  kill -9 "$(pid shop)"
  engine wait shop >/dev/null
}

start_shop
maintain
engine restart -t 0 shop >/dev/null
stays_out

crash_shop
is "$id stopped" maintenance
restart_client
is "$id stopped" maintenance
engine start shop >/dev/null
stays_out

step 'it can be ended while the container is stopped, with a token'
crash_shop
is "$id stopped" maintenance
exits 1 "${muster[@]}" maint -disable -service $id 2>&1 | has -i 'permission denied' || fail 'the end of maintenance needs no token'
capture at_client maint -disable -service $id
engine start shop >/dev/null

step 'a new container does not inherit it, even if the agent is down meanwhile'
maintain
remove shop
start_shop
maintain
stop "$agent"
remove shop
start_shop
start_client
maintain
remove shop
is '' maintenance

step 'a drain ends with a restart of the container'
start_shop
is $client lookup shop
capture at_client drain -service $id
is NXDOMAIN response lookup shop
engine restart -t 0 shop >/dev/null
is $client lookup shop

step 'the agent restarts while the engine is frozen'
run dies -p 8082:80 -l SERVICE_NAME=dies -e SERVICE_API_KEY=hush -e PASSWORD=hush nginx
is $client lookup dies
main=$(pid dies)
# created prints when the instance was registered, which shows even the briefest deregistration.
created() {
  "${in_netns[@]}" curl -sf -H "X-Consul-Token: $(<"$tmp/server1.d/tokens/management.token")" "$server:8500/v1/catalog/service/shop" | jq -e '.[0].CreateIndex'
}
before=$(created)

thaw() { kill -CONT "$engine_pid"; }
at_exit thaw
kill -STOP "$engine_pid"
restart_client
cat "$tmp"/web1/local/journal-* | has_no hush || fail 'the journal has a secret'

began=$(now_ms)
kill -9 "$main"
is NXDOMAIN response lookup dies
echo "a container that exits meanwhile has left DNS after $(($(now_ms) - began)) ms"
is $client lookup shop
thaw
run later -p 8085:80 -l SERVICE_NAME=later nginx
is $client lookup later
is "$before" created
remove shop dies later

. "$repo/contrib/test/containers/crashes.sh"
. "$repo/contrib/test/containers/labels.sh"

if [ "$ENGINE" = podman ]; then
  step 'a pod as Quadlet starts it'
  capture podman pod create --name systemd-shop --infra-name systemd-shop-infra -p 8083:80
  run app --pod systemd-shop nginx
  is 'consul nginx' at_server catalog services
  podman kill app >/dev/null
  is consul at_server catalog services
fi

if [ "${PODMAN:-podman}" != podman ]; then # Podman 4 lacks the setting
  step 'health without events'
  sed -i '/^\[engine\]/a healthcheck_events=false' "$CONTAINERS_CONF"
  run checked -p 8084:80 -l SERVICE_NAME=checked --health-cmd 'test -e /index.html' --health-interval disable --health-retries 1 nginx
  is critical json '.[] | select(.ServiceName == "checked").Status' at_client checks
  podman healthcheck run checked
  is $client lookup checked

  podman exec checked rm /index.html
  exits 1 podman healthcheck run checked >/dev/null
  is NXDOMAIN response lookup checked
  podman events --stream=false --since 1h --filter container=checked | has_no health_status || fail 'Podman has sent events after all'
fi
step 'done'
