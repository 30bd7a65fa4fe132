#!/usr/bin/env bash
# Builds the container image and runs it like Consul's: with compose files here, and on both engines in image.sh.
# The base images are built from local files, because registries may be unreachable.
# Usage: contrib/test/containers/run.sh. Needs root.
# shellcheck disable=SC2016 # the shell in the container expands these
. "$(dirname "$0")/../lib.sh"
make_tmp
. "$repo/contrib/test/lib/engines.sh"
. "$repo/contrib/test/lib/podman.sh"
require capsh:libcap2-bin tini:tini

step 'base images'
root=$tmp/root
busybox_root "$root"
tar -C "$root" -c . | podman import -q --change 'ENV PATH=/usr/local/go/bin:/bin' --change 'ENV GOPROXY=off' --change 'ENV GOMODCACHE=/modules' \
  --change 'ENV GOTOOLCHAIN=local' - docker.io/library/golang:1.27-alpine >/dev/null
# package NAME PROGRAM...: lets a stand-in for apk install this machine's programs, with their libraries.
package() {
  local programs
  mapfile -t programs < <(type -P "${@:2}")
  { printf '%s\n' "${programs[@]}"; ldd "${programs[@]}" | grep -oP '\s\K/\S+'; } | sort -u | cut -c2- | tar -C / -chf "$tmp/packages/$1" --hard-dereference -T -
}
mkdir "$tmp/packages"
package curl curl
package jq jq
package libcap capsh setcap
package tini tini
printf '#!/bin/sh -e\nshift 2\nfor name; do tar -C / -xf "/packages/$name"; done\n' >"$root/bin/apk"
chmod +x "$root/bin/apk"
tar -C "$root" -c . | podman import -q --change 'ENV PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin' - docker.io/library/alpine:3.22 >/dev/null
rm -rf "$root"

step 'the image'
go mod download
for target in web muster; do # both use this machine's Go, modules and build cache
  name=muster
  [ $target = muster ] || name=muster-$target
  podman build -q -v "$(go env GOROOT):/usr/local/go:ro" -v "$(go env GOMODCACHE):/modules:ro" -v "$(go env GOCACHE):/.cache/go-build" \
    -v "$tmp/packages:/packages:ro" --format docker --target $target -f contrib/cluster/Dockerfile -t "docker.io/library/$name" . >/dev/null
done
podman save -q -o "$tmp/image.tar" docker.io/library/muster
compose_program=$(conda_program docker-compose) || fail 'docker-compose is missing and micromamba cannot install it: see https://github.com/docker/compose'
on_both_engines contrib/test/containers/image.sh "$tmp/image.tar" "$compose_program"

step 'compose files'
spawn service "${podman[@]}" system service --time 0 "unix://$tmp/docker.sock"
await 30 'the Docker API' test -S "$tmp/docker.sock"
compose() { DOCKER_HOST=unix://$tmp/docker.sock "${in_netns[@]}" "$compose_program" --progress quiet -f "$@"; }

compose contrib/cluster/compose.yaml up -d --no-build
await_match 60 'the service of compose.yaml' '[0-9]*' netns_dig @127.0.0.1 -p 8600 web.service.consul +short
is 4 json length compose contrib/cluster/compose.yaml exec -T client muster members -status alive
compose contrib/cluster/compose.yaml down -v

file=contrib/test/containers/consul.yaml
export SUBNET=172.30.87.0/24
compose $file up -d
compose_exec() { compose $file exec -T "$@"; }
await 60 'a leader' compose_exec server1 consul kv put color blue
await 60 'the client' compose_exec server2 muster query web.service.consul
compose $file restart client # it must stay a member, so that its service stays in DNS
client_is() { members "$1" compose_exec server1 muster | has '^client'; }
client_is 'alive|failed' || fail 'a restarted client has left'
await 30 'the client is alive' client_is alive

step 'all servers at new addresses, found by name'
compose $file down
export SUBNET=172.30.88.0/24 LEAVE=true
compose $file up -d
await 60 'the servers at new addresses' compose_exec server1 consul kv get color
moved='map(select(.Address // .Addr | startswith("172.30.88."))) | length'
is 3 json ".Servers | $moved" compose_exec server2 muster operator raft list-peers
await 60 'the client at its new address' compose_exec server2 muster query web.service.consul
# Gossip takes longer than raft to accept new addresses.
is 4 json "$moved" compose_exec server1 muster members -status alive
is 4 json "$moved" compose_exec client sh -c 'muster "$@" -http-addr "$(hostname -i):8500"' sh members -status alive

step 'docker stop allows enough time to leave'
compose $file stop -t 10 client
[ "$(compose $file ps -a --format json client | jq .ExitCode)" = 0 ] || fail 'the leave was interrupted'
await 30 'the client has left' client_is left
compose $file down -v

step 'other ways to found a cluster'
file=contrib/test/containers/founding.yaml
compose $file up -d
await 60 'bootstrap with bootstrap_expect 1' compose_exec single consul kv put color red
await 60 'only one server has a number' compose_exec third consul kv put color green
is 3 json '.Servers | map(select(.Voter)) | length' compose_exec first muster operator raft list-peers
await 60 'the first -dev server' compose_exec dev1 consul kv put color blue
is blue compose_exec dev2 consul kv get color
is blue compose_exec dev3 consul kv get color
compose $file stop -t 10 dev3
is 1 json length compose_exec dev1 muster members -status left
compose $file down -v
await_engines

step "the guide's secure cluster"
ENGINES=${ENGINES:-docker podman podman5} on_both_engines contrib/test/containers/secure.sh "$tmp/image.tar" "$compose_program"
await_engines

step 'the package on a host with Docker'
supervise contrib/test/containers/package.sh
echo 'containers passed'
