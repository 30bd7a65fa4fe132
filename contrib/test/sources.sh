#!/usr/bin/env bash
# Checks that real containers enter DNS when they start and leave it when they die, and prints how long each took.
# Podman serves Docker's API. The agent runs as an ordinary user behind the socket proxy, "muster containers-door".
# Usage: contrib/test/sources.sh [MUSTER-BINARY]. Needs root.
. "$(dirname "$0")/lib.sh"
setup "$@"
. "$repo/contrib/test/lib/podman.sh"

many=${MANY:-200}
install -m 755 "$MUSTER" "$tmp/muster"
install -d -m 755 "$tmp/proxy"

step 'an image from local files'
mkdir -p "$tmp/root"/{bin,tmp,proc,sys,dev,etc}
cp "$(command -v busybox)" "$tmp/root/bin/busybox"
for applet in sh sleep test touch rm httpd; do ln -s busybox "$tmp/root/bin/$applet"; done
tar -C "$tmp/root" -c . | podman import -q --change 'EXPOSE 80' --change 'CMD ["/bin/httpd","-f","-p","80"]' - docker.io/library/shop:1 >/dev/null
rm -rf "$tmp/root"

engine=''
start_engine() {
  spawn engine "${podman[@]}" system service --time 0 "unix://$tmp/engine.sock"
  engine=$!
  await 30 'the Docker API' test -S "$tmp/engine.sock"
}
container_namespaces() { find /run/netns -name 'netns-*' -printf '%f\n' | sort; }
# Podman takes minutes to remove hundreds of containers, so this removes their processes, namespaces and mounts directly.
remove_containers() {
  local name
  [ -z "$engine" ] || crash "$engine"
  pkill -9 -f -- "$tmp/storage"
  for name in $(comm -13 "$tmp/namespaces" <(container_namespaces)); do
    ip netns pids "$name" | xargs -r kill -9
    ip netns del "$name"
  done
  awk -v tmp="$tmp/" 'index($2, tmp) == 1 {print $2}' /proc/mounts | sort -r | xargs -r umount -l
  # shellcheck disable=SC2317 # remove_podman calls it
  podman() { :; }
}
container_namespaces >"$tmp/namespaces"
at_exit remove_containers
start_engine
spawn proxy setpriv --regid 65534 --clear-groups "$tmp/muster" containers-door -engine "$tmp/engine.sock" -socket "$tmp/proxy/engine.sock"
spawn agent "${in_netns[@]}" setpriv --reuid 65534 --regid 65534 --clear-groups "$tmp/muster" agent -dev -node ci -hcl "containers { socket = \"$tmp/proxy/engine.sock\" }"
api() { "${in_netns[@]}" curl -sf "http://127.0.0.1:8500/v1/$1"; }
is_connected() { api agent/sources | jq -e '.[] | select(.Kind == "containers") | .Current and .Name == "podman"'; }
is_disconnected() { ! is_connected; }
has_critical_check() { api health/checks/shop | jq -e '.[0].Status == "critical"'; }
await 30 'the agent connects to the engine' is_connected

count() { netns_dig @127.0.0.1 -p 8600 +tcp +short "$1.service.consul" SRV | wc -l; }
# await_count N NAME: waits until DNS returns N instances, and sets $at. It never sleeps, because it measures.
await_count() {
  local end=$((SECONDS + 60))
  until [ "$(count "$2")" = "$1" ]; do
    [ $SECONDS -lt $end ] || fail "$2 has $(count "$2") instances in DNS, not $1"
  done
  at=$(now_ms)
}
printf '%-44s %s\n' 'event' 'time until DNS shows it, including the query' >"$tmp/table"
row() { printf '%-44s %d ms\n' "$1" $((at - $2)) >>"$tmp/table"; }
started() { date -d "$(podman inspect --format '{{.State.StartedAt.Format "2006-01-02T15:04:05.999999999Z07:00"}}' "$1")" +%s%3N; }
pid() { podman inspect --format '{{.State.Pid}}' "$1"; }

step 'start, kill, start, stop'
podman run -d --name shop -p 8080:80 -l SERVICE_TAGS=v1 shop:1 >/dev/null
await_count 1 shop
row 'podman run' "$(started shop)"
[ "$(netns_dig @127.0.0.1 -p 8600 +short v1.shop.service.consul SRV | cut -d' ' -f3)" = 8080 ] || fail 'the lookup by tag lacks the published port'
api catalog/service/shop | jq -e '.[0] | .ServiceID == "ci:shop:80" and .ServiceMeta["external-source"] == "podman"' >/dev/null || fail "$(api catalog/service/shop)"
[[ $("${in_netns[@]}" "$tmp/muster" why shop) == *podman* ]] || fail 'muster why does not name the source'
main=$(pid shop) t=$(now_ms)
kill -9 "$main"
await_count 0 shop
row 'its process dies' "$t"
podman start shop >/dev/null
await_count 1 shop
row 'podman start' "$(started shop)"
t=$(now_ms)
podman stop -t 0 shop >/dev/null
await_count 0 shop
row 'podman stop, including the command' "$t"

step 'the health check of the container'
podman run -d --name checked -p 8081:80 --health-cmd 'test -e /tmp/healthy' --health-interval disable --health-retries 1 shop:1 >/dev/null 2>&1
await 30 'a critical check' has_critical_check
[ "$(count shop)" = 0 ] || fail 'the container is in DNS before its health check has passed'
podman exec checked touch /tmp/healthy
podman healthcheck run checked >/dev/null
t=$(now_ms)
await_count 1 shop
row 'podman healthcheck run passes' "$t"
podman exec checked rm /tmp/healthy
podman healthcheck run checked >/dev/null || true
t=$(now_ms)
await_count 0 shop
row 'podman healthcheck run fails' "$t"

step 'the engine restarts; one container dies and one starts meanwhile'
podman run -d --name a -p 8082:80 -l SERVICE_NAME=a shop:1 >/dev/null
podman run -d --name b -p 8083:80 -l SERVICE_NAME=b shop:1 >/dev/null
await_count 1 a
await_count 1 b
stop "$engine"
await 30 'the agent notices that the engine is down' is_disconnected
main=$(pid a) t=$(now_ms)
kill -9 "$main"
await_count 0 a
row 'a process dies while the engine is down' "$t"
[ "$(count b)" = 1 ] || fail 'a healthy service left DNS when the engine stopped'
podman run -d --name c -p 8084:80 -l SERVICE_NAME=c shop:1 >/dev/null
t=$(now_ms)
start_engine
await_count 1 c
row 'the engine is back with a new container' "$t"

step "$many containers"
podman rm -f -t 0 -a >/dev/null
t=$(now_ms)
seq 10001 $((10000 + many)) | xargs -P 4 -I% "${podman[@]}" run -d --name many-% -p %:80 -l SERVICE_NAME=many shop:1 /bin/sleep 1000 >/dev/null 2>"$tmp/run.log"
last=$(now_ms)
await_count "$many" many
echo "started within $((last - t)) ms"
row "the last of $many has started" "$last"
main=$(pid many-10001) t=$(now_ms)
kill -9 "$main"
await_count $((many - 1)) many
row "one of $many dies" "$t"
mapfile -t pids < <("${podman[@]}" ps -q | xargs "${podman[@]}" inspect --format '{{.State.Pid}}')
t=$(now_ms)
kill -9 "${pids[@]}"
await_count 0 many
row "all $many die at once" "$t"

cat "$tmp/table"
echo 'sources passed'
