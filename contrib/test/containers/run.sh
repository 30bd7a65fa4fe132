#!/usr/bin/env bash
# Builds the container image and runs it as people run Consul's: compose files, variables, mounts. Usage: contrib/test/containers/run.sh
# Needs root. Base images are stand-ins from this machine, because registries may be out of reach.
# shellcheck disable=SC2016 # words for the shell in the container
set -euo pipefail
cd "$(dirname "$0")/../../.."
# shellcheck source=contrib/test/podman.sh
. contrib/test/podman.sh

echo '-- base images'
root=$tmp/root
mkdir -p "$root"/{bin,etc,tmp,proc,sys,dev,go/proxy,usr/local/bin}
chmod 755 "$root"
chmod 1777 "$root/tmp"
cp "$(command -v busybox)" "$root/bin/busybox"
for applet in $(busybox --list); do [ "$applet" = busybox ] || ln -s busybox "$root/bin/$applet"; done
printf 'root:x:0:0::/:/bin/sh\n' >"$root/etc/passwd"
printf 'root:x:0:\nnogroup:x:65533:\n' >"$root/etc/group"
printf '#!/bin/sh\nfor n; do :; done\necho "$n:x:8600:65533::/:/bin/false" >>/etc/passwd\n' >"$root/bin/adduser" # Debian's busybox has none
chmod +x "$root/bin/adduser"
tar -C "$root" -c . | podman import -q - docker.io/library/alpine:3.22 >/dev/null
go mod download
cp -a "$(go env GOROOT)" "$root/usr/local/go"
cp -a "$(go env GOMODCACHE)/cache/download/." "$root/go/proxy/"
tar -C "$root" -c . | podman import -q --change 'ENV PATH=/usr/local/go/bin:/bin' --change 'ENV GOPROXY=file:///go/proxy' \
  --change 'ENV GOSUMDB=off' --change 'ENV GOTOOLCHAIN=local' - docker.io/library/golang:1.26-alpine >/dev/null
rm -rf "$root"

echo '-- the image'
for target in web muster; do # the second finds the program built; Go's cache is this machine's
  name=muster
  [ $target = muster ] || name=muster-$target
  podman build -q -v "$(go env GOCACHE):/.cache/go-build" --format docker --target $target \
    -f contrib/cluster/Dockerfile -t "docker.io/library/$name" . >/dev/null
done

# run NAME ARGUMENTS...: a container in the background.
run() { podman run -d --name "$@" >/dev/null; }
# said NAME TEXT: whether a container printed it.
said() { podman logs "$1" 2>&1 | grep -F -- "$2" >/dev/null; }

echo '-- no command: a server in memory, as in Consul'\''s image'
run plain muster
await 20 'an agent by itself' podman exec plain consul kv put a 1
podman healthcheck run plain || fail 'unhealthy'
said plain 'http://127.0.0.1:8500/ui/' || fail "addresses that nobody can open: $(podman logs plain)"
[ "$(podman exec plain muster catalog nodes | wc -l)" = 2 ] || fail 'muster catalog nodes'
case $(podman run --rm muster version) in 'muster v'*) ;; *) fail 'docker run muster version' ;; esac
[ "$(podman run --rm muster sh -c 'id -u')" = 8600 ] || fail 'it does not run as user 8600'
[ "$(podman inspect muster --format '{{.Config.User}}')" = 8600 ] || fail 'Kubernetes wants the user by number'

echo '-- healthy wherever HTTP listens'
run elsewhere muster agent -dev -http-port 18500
await 20 'a health check with HTTP at another port' podman healthcheck run elsewhere
run nowhere muster agent -dev -hcl 'ports { http = -1 }'
await 20 'a health check without HTTP' podman healthcheck run nowhere

echo '-- a volume that the agent cannot write to'
mkdir -m 755 "$tmp/of-root"
! podman run --name refused -v "$tmp/of-root:/consul/data" muster agent -server -bootstrap-expect=1 >/dev/null 2>&1 || fail 'it started'
said refused 'user 8600, who cannot write to /consul/data: run `chown -R 8600 /consul/data`' || fail "$(podman logs refused 2>&1)"

echo '-- state: beside that of Consul, and where it was before'
mkdir -p "$tmp/consul/raft" "$tmp/consul/serf"
echo consul >"$tmp/consul/raft/raft.db"
chown -R 8600 "$tmp/consul"
run beside -v "$tmp/consul:/consul/data" muster agent -server -bootstrap-expect=1
await 20 'a server beside state of Consul' podman exec beside muster kv put a 1
[ -e "$tmp/consul/muster/node-id" ] || fail 'no state beside that of Consul'
[ "$(cat "$tmp/consul/raft/raft.db")" = consul ] || fail 'the state of Consul was changed'
run own -v former:/var/lib/muster muster agent -server -bootstrap-expect=1
await 20 'a server with a volume' podman exec own muster kv put a 2
podman stop -t 10 own >/dev/null
run again -v former:/var/lib/muster -v other:/consul/data muster agent -server -bootstrap-expect=1
await 20 'the state of an earlier container' podman exec again sh -c '[ "$(muster kv get a)" = 2 ]'
podman rm -f -t 1 -a >/dev/null

echo '-- compose files'
if command -v docker-compose >/dev/null; then
  compose_program=docker-compose
else
  command -v micromamba >/dev/null || fail 'docker-compose is missing, and micromamba to install it: see https://github.com/docker/compose'
  micromamba create -q -y -p "$tmp/conda" -c conda-forge docker-compose >/dev/null
  compose_program=$tmp/conda/bin/docker-compose
fi
"${podman[@]}" system service --time 0 "unix://$tmp/docker.sock" >"$tmp/service.log" 2>&1 &
service=$!
await 10 'the API of Docker' test -S "$tmp/docker.sock"
compose() { DOCKER_HOST=unix://$tmp/docker.sock "${inside[@]}" "$compose_program" --progress quiet -f "$@"; }

compose contrib/cluster/compose.yaml up -d --no-build
web() { [ -n "$(dig_there @127.0.0.1 -p 8600 web.service.consul +short)" ]; }
await 30 'the service of compose.yaml' web
compose contrib/cluster/compose.yaml exec -T client muster members >"$tmp/members"
[ "$(grep -c alive "$tmp/members")" = 4 ] || fail "members of compose.yaml: $(cat "$tmp/members")"
compose contrib/cluster/compose.yaml down -v

file=contrib/test/containers/consul.yaml
export SUBNET=172.30.87.0/24
compose $file up -d
there() { compose $file exec -T "$@"; }
await 30 'a leader among former servers of Consul' there server1 consul kv put color blue
await 10 'the client' there server2 muster query web.service.consul
compose $file restart client # it stays a member, so that its service stays in the answers
there server1 muster members >"$tmp/members"
grep -q '^client.*alive' "$tmp/members" || fail "a client that is restarted leaves: $(cat "$tmp/members")"

echo '-- all servers at new addresses, found by name'
compose $file down
export SUBNET=172.30.88.0/24 LEAVE=true
compose $file up -d
await 30 'the servers at new addresses' there server1 consul kv get color
there server2 muster operator raft list-peers >"$tmp/peers"
[ "$(grep -c '172\.30\.88\.' "$tmp/peers")" = 3 ] || fail "addresses of servers: $(cat "$tmp/peers")"
await 10 'the client at its new address' there server2 muster query web.service.consul

echo '-- docker stop gives a leave the time that it needs'
compose $file stop -t 10 client
[ "$(compose $file ps -a --format json client | jq .ExitCode)" = 0 ] || fail 'the leave was cut off'
left() { there server1 muster members | grep '^client.*left' >/dev/null; }
await 5 'the news that the client left' left
compose $file down -v
echo 'containers passed'
