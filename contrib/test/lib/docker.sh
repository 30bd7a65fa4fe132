# shellcheck shell=bash disable=SC2034,SC2154 # uses lib.sh, and sets variables for the caller
# Sets up a Docker engine with its own socket, storage and namespaces, apart from any Docker of this machine.
# Source it after setup. It defines start_dockerd, docker, netns_dig, and the command prefixes "${docker[@]}" and "${in_netns[@]}".

require dockerd:docker.io iptables:iptables "$static_busybox" dig:bind9-dnsutils curl:curl jq:jq ip:iproute2

namespace=muster-ci-$$
if ! ip netns add "$namespace" 2>/dev/null; then
  skip 'all containers, because this machine allows no network namespace'
  exit 0
fi
in_netns=(nsenter "--net=/run/netns/$namespace")
# The path selects the packaged client, because another one may be too new for the engine.
docker=(/usr/bin/docker --config "$tmp/client" -H "unix://$tmp/engine.sock")

docker() { "${docker[@]}" "$@"; }
netns_dig() { "${in_netns[@]}" dig +tries=1 +time=2 "$@"; }

# start_dockerd starts the engine and sets $dockerd to its pid. Containers outlive the engine, and so does its containerd.
start_dockerd() {
  spawn dockerd nsenter -t "$containerd" -n -m dockerd --config-file "$tmp/daemon.json"
  dockerd=$!
  await 60 'the Docker engine' docker info
}

remove_docker() {
  docker ps -aq 2>/dev/null | xargs -r "${docker[@]}" rm -f >/dev/null 2>&1
  stop_all
  ip netns del "$namespace"
}
at_exit remove_docker

"${in_netns[@]}" ip link set lo up
# Docker 20 would write a key into /etc/docker. Later versions have no such key.
key_path=''
if dockerd --version | has 'version 20\.'; then key_path="\"deprecated-key-path\": \"$tmp/key.json\","; fi
cat >"$tmp/daemon.json" <<CONF
{
  "hosts": ["unix://$tmp/engine.sock"], "containerd": "$tmp/containerd.sock", "pidfile": "$tmp/dockerd.pid",
  "data-root": "$tmp/storage", "exec-root": "$tmp/run", $key_path
  "exec-opts": ["native.cgroupdriver=cgroupfs"], "live-restore": true, "log-level": "warn"
}
CONF
cat >"$tmp/containerd.toml" <<CONF
version = 2
root = "$tmp/containerd"
disabled_plugins = ["io.containerd.grpc.v1.cri", "io.containerd.internal.v1.opt"]
grpc.address = "$tmp/containerd.sock"
CONF
# Both daemons have fixed paths below /run, so they get their own.
spawn containerd "${in_netns[@]}" unshare -m sh -c 'mount -t tmpfs run /run && exec containerd "$@"' sh -l warn -c "$tmp/containerd.toml"
containerd=$!
await 30 containerd test -S "$tmp/containerd.sock"
