#!/usr/bin/env bash
# Builds the container image and runs it like Consul's: with compose files, variables and mounts.
# The base images are built from local files, because registries may be unreachable.
# Usage: contrib/test/containers/run.sh. Needs root.
# shellcheck disable=SC2016 # the shell in the container expands these
. "$(dirname "$0")/../lib.sh"
make_tmp
. "$repo/contrib/test/lib/podman.sh"

step 'base images'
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

step 'the image'
for target in web muster; do # both use this machine's Go build cache
  name=muster
  [ $target = muster ] || name=muster-$target
  podman build -q -v "$(go env GOCACHE):/.cache/go-build" --format docker --target $target \
    -f contrib/cluster/Dockerfile -t "docker.io/library/$name" . >/dev/null
done

# run NAME ARGUMENTS...: starts a container in the background.
run() { podman run -d --name "$@" >/dev/null; }
# logged NAME TEXT: succeeds if a container has printed the text.
logged() { podman logs "$1" 2>&1 | has -F -- "$2"; }
# count_lines PATTERN COMMAND...: prints how many lines of the command's output match.
count_lines() { "${@:2}" | grep -c -- "$1"; }

step "no command: a server in memory, as in Consul's image"
run plain muster
await 60 'the default command' podman exec plain consul kv put a 1
await 60 'the health check' podman healthcheck run plain
await 60 'the log shows a usable URL of the UI' logged plain 'http://127.0.0.1:8500/ui/'
is 2 count_lines '' podman exec plain muster catalog nodes
case $(podman run --rm muster version) in 'muster v'*) ;; *) fail 'docker run muster version' ;; esac
[ "$(podman run --rm muster sh -c 'id -u')" = 8600 ] || fail 'the image does not run as user 8600'
[ "$(podman inspect muster --format '{{.Config.User}}')" = 8600 ] || fail 'the user is not numeric, which Kubernetes requires'

step 'the health check does not depend on the HTTP port'
run elsewhere muster agent -dev -http-port 18500
await 60 'a health check with HTTP at another port' podman healthcheck run elsewhere
run nowhere muster agent -dev -hcl 'ports { http = -1 }'
await 60 'a health check without HTTP' podman healthcheck run nowhere

step 'a volume that the agent cannot write to'
mkdir -m 755 "$tmp/root-owned"
! podman run --name refused -v "$tmp/root-owned:/consul/data" muster agent -server -bootstrap-expect=1 >/dev/null 2>&1 || fail 'the agent started'
logged refused 'user 8600, who cannot write to /consul/data: run `chown -R 8600 /consul/data`' || fail "$(podman logs refused 2>&1)"

step 'state next to that of Consul, and from an earlier container'
mkdir -p "$tmp/consul/raft" "$tmp/consul/serf"
echo consul >"$tmp/consul/raft/raft.db"
chown -R 8600 "$tmp/consul"
run beside -v "$tmp/consul:/consul/data" muster agent -server -bootstrap-expect=1
await 60 "a server next to Consul's state" podman exec beside muster kv put a 1
[ -e "$tmp/consul/muster/node-id" ] || fail 'the state is not in /consul/data/muster'
[ "$(cat "$tmp/consul/raft/raft.db")" = consul ] || fail 'the state of Consul was changed'
run own -v former:/var/lib/muster muster agent -server -bootstrap-expect=1
await 60 'a server with a volume' podman exec own muster kv put a 2
podman stop -t 10 own >/dev/null
run again -v former:/var/lib/muster -v other:/consul/data muster agent -server -bootstrap-expect=1
await 60 'the state of an earlier container' podman exec again sh -c '[ "$(muster kv get a)" = 2 ]'
podman rm -f -t 1 -a >/dev/null

step 'compose files'
compose_program=$(conda_program docker-compose) || fail 'docker-compose is missing and micromamba cannot install it: see https://github.com/docker/compose'
spawn service "${podman[@]}" system service --time 0 "unix://$tmp/docker.sock"
await 30 'the Docker API' test -S "$tmp/docker.sock"
compose() { DOCKER_HOST=unix://$tmp/docker.sock "${in_netns[@]}" "$compose_program" --progress quiet -f "$@"; }

compose contrib/cluster/compose.yaml up -d --no-build
await_match 60 'the service of compose.yaml' '[0-9]*' netns_dig @127.0.0.1 -p 8600 web.service.consul +short
is 4 count_lines alive compose contrib/cluster/compose.yaml exec -T client muster members
compose contrib/cluster/compose.yaml down -v

file=contrib/test/containers/consul.yaml
export SUBNET=172.30.87.0/24
compose $file up -d
compose_exec() { compose $file exec -T "$@"; }
await 60 'a leader' compose_exec server1 consul kv put color blue
await 60 'the client' compose_exec server2 muster query web.service.consul
compose $file restart client # it must stay a member, so that its service stays in DNS
compose_exec server1 muster members >"$tmp/members"
has -E '^client.*(alive|failed)' "$tmp/members" || fail "a restarted client has left: $(<"$tmp/members")"
is 1 count_lines '^client.*alive' compose_exec server1 muster members

step 'all servers at new addresses, found by name'
compose $file down
export SUBNET=172.30.88.0/24 LEAVE=true
compose $file up -d
await 60 'the servers at new addresses' compose_exec server1 consul kv get color
is 3 count_lines '172\.30\.88\.' compose_exec server2 muster operator raft list-peers
await 60 'the client at its new address' compose_exec server2 muster query web.service.consul

step 'docker stop allows enough time to leave'
compose $file stop -t 10 client
[ "$(compose $file ps -a --format json client | jq .ExitCode)" = 0 ] || fail 'the leave was interrupted'
is 1 count_lines '^client.*left' compose_exec server1 muster members
compose $file down -v
echo 'containers passed'
