#!/usr/bin/env bash
# Real containers are services a moment after their start, and out of DNS when they die. Prints how long each took. Usage: contrib/test/sources.sh BINARY
# Needs root. Podman serves Docker's API; the agent runs as an ordinary user behind `muster containers-door`.
set -euo pipefail
binary=$(realpath "$1")
cd "$(dirname "$0")/../.."
# shellcheck source=contrib/test/podman.sh
. contrib/test/podman.sh

many=${MANY:-200}
chmod 711 "$tmp"
install -m 755 "$binary" "$tmp/muster"
install -d -m 755 "$tmp/door"

echo '-- an image of this machine, without a registry'
mkdir -p "$tmp/root"/{bin,tmp,proc,sys,dev,etc}
cp "$(command -v busybox)" "$tmp/root/bin/busybox"
for applet in sh sleep test touch rm httpd; do ln -s busybox "$tmp/root/bin/$applet"; done
tar -C "$tmp/root" -c . | podman import -q --change 'EXPOSE 80' --change 'CMD ["/bin/httpd","-f","-p","80"]' - docker.io/library/shop:1 >/dev/null
rm -rf "$tmp/root"

engine() {
  "${podman[@]}" system service --time 0 "unix://$tmp/engine.sock" >>"$tmp/service.log" 2>&1 &
  service=$!
  await 10 'the API of Docker' test -S "$tmp/engine.sock"
}
programs=()
# shellcheck disable=SC2317 # the trap calls it
leave() {
  local code=$?
  set +e # all of this is to be cleaned up
  [ $code = 0 ] || tail -n 30 "$tmp"/*.log
  for p in "${programs[@]}"; do kill "$p" 2>/dev/null || true; done
  [ -z "$service" ] || kill -9 "$service" 2>/dev/null
  # Podman takes minutes to remove hundreds of containers. So what they are made of goes at once.
  pkill -9 -f -- "$tmp/storage"
  for space in $(comm -13 "$tmp/spaces" <(spaces)); do
    ip netns pids "$space" | xargs -r kill -9
    ip netns del "$space"
  done
  awk -v tmp="$tmp/" 'index($2, tmp) == 1 {print $2}' /proc/mounts | sort -r | xargs -r umount -l
  podman() { :; }
  (exit $code)
  finish
}
spaces() { find /run/netns -name 'netns-*' -printf '%f\n' | sort; } # of containers
spaces >"$tmp/spaces"
trap leave EXIT
engine
setpriv --regid 65534 --clear-groups "$tmp/muster" containers-door -engine "$tmp/engine.sock" -socket "$tmp/door/engine.sock" 2>"$tmp/door.log" &
programs+=($!)
"${inside[@]}" setpriv --reuid 65534 --regid 65534 --clear-groups "$tmp/muster" agent -dev -node ci -hcl "containers { socket = \"$tmp/door/engine.sock\" }" >"$tmp/agent.log" 2>&1 &
programs+=($!)
api() { "${inside[@]}" curl -sf "http://127.0.0.1:8500/v1/$1"; }
followed() { api agent/sources | jq -e '.[] | select(.Kind == "containers") | .Current and .Name == "podman"'; }
await 30 'the engine is followed' followed

now() { date +%s%N; }
count() { dig_there @127.0.0.1 -p 8600 +tcp +short "$1.service.consul" SRV | wc -l; }
# until_dns N NAME: waits until DNS has so many instances; sets $at.
until_dns() {
  local end=$((SECONDS + 60))
  until [ "$(count "$2")" = "$1" ]; do
    [ $SECONDS -lt $end ] || fail "$2 has $(count "$2") instances in DNS, not $1"
  done
  at=$(now)
}
printf '%-44s %s\n' 'what happened' 'until DNS shows it, the question included' >"$tmp/table"
row() { printf '%-44s %d ms\n' "$1" $(((at - $2) / 1000000)) >>"$tmp/table"; }
started() { date -d "$(podman inspect --format '{{.State.StartedAt.Format "2006-01-02T15:04:05.999999999Z07:00"}}' "$1")" +%s%N; }
pid() { podman inspect --format '{{.State.Pid}}' "$1"; }

echo '-- start, kill, start, stop'
podman run -d --name shop -p 8080:80 -l SERVICE_TAGS=v1 shop:1 >/dev/null
until_dns 1 shop
row 'podman run' "$(started shop)"
[ "$(dig_there @127.0.0.1 -p 8600 +short v1.shop.service.consul SRV | cut -d' ' -f3)" = 8080 ] || fail 'the published port, by tag'
api catalog/service/shop | jq -e '.[0] | .ServiceID == "ci:shop:80" and .ServiceMeta["external-source"] == "podman"' >/dev/null || fail "$(api catalog/service/shop)"
[[ $("${inside[@]}" "$tmp/muster" why shop) == *podman* ]] || fail 'muster why does not tell the source'
main=$(pid shop) t=$(now)
kill -9 "$main"
until_dns 0 shop
row 'its process dies' "$t"
podman start shop >/dev/null
until_dns 1 shop
row 'podman start' "$(started shop)"
t=$(now)
podman stop -t 0 shop >/dev/null
until_dns 0 shop
row 'podman stop, from the command on' "$t"

echo '-- the health check of the container'
podman run -d --name sick -p 8081:80 --health-cmd 'test -e /tmp/well' --health-interval disable --health-retries 1 shop:1 >/dev/null 2>&1
await 10 'a critical check' eval 'api health/checks/shop | jq -e ".[0].Status == \"critical\""'
[ "$(count shop)" = 0 ] || fail 'in DNS before its health check has passed'
podman exec sick touch /tmp/well
podman healthcheck run sick >/dev/null
t=$(now)
until_dns 1 shop
row 'podman healthcheck run passes' "$t"
podman exec sick rm /tmp/well
podman healthcheck run sick >/dev/null || true
t=$(now)
until_dns 0 shop
row 'podman healthcheck run fails' "$t"

echo '-- the engine restarts; one container dies and one starts meanwhile'
podman run -d --name a -p 8082:80 -l SERVICE_NAME=a shop:1 >/dev/null
podman run -d --name b -p 8083:80 -l SERVICE_NAME=b shop:1 >/dev/null
until_dns 1 a
until_dns 1 b
kill "$service"
wait "$service" || true
await 10 'word that the engine is gone' eval '! followed'
main=$(pid a) t=$(now)
kill -9 "$main"
until_dns 0 a
row 'a process dies while the engine is down' "$t"
[ "$(count b)" = 1 ] || fail 'the engine took a healthy service along'
podman run -d --name c -p 8084:80 -l SERVICE_NAME=c shop:1 >/dev/null
t=$(now)
engine
until_dns 1 c
row 'the engine is back, with one more' "$t"

echo "-- $many containers"
podman rm -f -t 0 -a >/dev/null
t=$(now)
seq 10001 $((10000 + many)) | xargs -P 4 -I% "${podman[@]}" run -d --name many-% -p %:80 -l SERVICE_NAME=many shop:1 /bin/sleep 1000 >/dev/null 2>"$tmp/run.log"
last=$(now)
until_dns "$many" many
echo "started within $(((last - t) / 1000000)) ms"
row "the last of $many has started" "$last"
main=$(pid many-10001) t=$(now)
kill -9 "$main"
until_dns $((many - 1)) many
row "one of $many dies" "$t"
mapfile -t pids < <("${podman[@]}" ps -q | xargs "${podman[@]}" inspect --format '{{.State.Pid}}')
t=$(now)
kill -9 "${pids[@]}"
until_dns 0 many
row "all $many die at once" "$t"

cat "$tmp/table"
echo 'sources passed'
