#!/usr/bin/env bash
# Follows "Register containers as services" of integrate/containers.md on a booted host with the package and a real Docker.
# The package is then upgraded while Docker is frozen, and the host boots while Docker hangs. A caller on server1 judges.
# Usage: contrib/test/containers/package.sh [MUSTER-BINARY]. Needs root.
. "$(dirname "$0")/../lib.sh"
setup "$@"
isolate -m -- "$MUSTER" || fail 'this machine allows no mount namespace' # so that no mount of Podman outlives the run
. "$repo/contrib/test/lib/podman.sh"
. "$repo/contrib/test/lib/packages.sh"
. "$repo/contrib/test/lib/debian.sh"
. "$repo/contrib/test/systemd/manual.sh"
. "$repo/contrib/test/guides/reader.sh"
. "$repo/contrib/test/containers/web.sh"

step 'two hosts with the package, and Docker on one'
# shellcheck disable=SC2016 # mmdebstrap sets $1
spawn image make_image docker bookworm --include=docker.io,iptables,jq --customize-hook='chroot "$1" systemctl disable docker docker.socket containerd'
image=$!
build_packages
mkdir -p "$old_packages"
wait $image || fail 'the image'

install_package() { on "$1" sh -c 'dpkg -i /packages/new/*.deb' >/dev/null; }
boot server1 docker
boot web1 docker --ip 10.77.0.20
install_package server1
install_package web1
on server1 muster init -format json 2>"$tmp/init.log" | jq -er .ClientInvitation | capture on web1 muster enroll

# The host is a container itself. Its root is an overlay, which cannot carry another, and it sees only its own cgroups.
on web1 install -D -m 644 /dev/stdin /etc/docker/daemon.json <<'JSON'
{
  "storage-driver": "vfs", "exec-opts": ["native.cgroupdriver=cgroupfs"], "default-cgroupns-mode": "private",
  "default-ulimits": {"nofile": {"Name": "nofile", "Hard": 20000, "Soft": 20000}}
}
JSON
capture on web1 systemctl enable --now docker.socket docker
web_image | capture on web1 docker import "${web_import[@]}"

open_page integrate/containers.md
run web1 muster-containers
run web1 'docker run -d --name shop.1' >/dev/null
name=v1.nginx.service.consul
# shellcheck disable=SC2120 # "response" adds arguments
ask() { call dig @127.0.0.1 -p 8600 +short $name "$@"; }
is 10.77.0.20 ask

step 'an upgrade while Docker is frozen for 45 s'
call touch /run/calling
call python3 /tests/containers/caller.py $name 8080 /run/calling >"$tmp/counts" 2>"$tmp/caller.log" &
caller=$!
main_pids() { on web1 systemctl show -p MainPID --value muster muster-containers | grep .; }
main_pids >"$tmp/pids"

on web1 systemctl kill --kill-who=main -s STOP docker
install_package web1
sleep 45
on web1 systemctl kill --kill-who=main -s CONT docker
main_pids | has_no -xFf "$tmp/pids" || fail 'the upgrade has not restarted both units'
sources() { json '.[] | select(.Check == "sources").Level' on web1 sh -c 'muster doctor "$@" || true' sh; }
is 'ok ok' sources

call rm /run/calling
wait $caller
read -r answered lost <"$tmp/counts"
echo "$answered requests were answered, and $lost lost"
[ "$answered" -gt 0 ] || fail 'the caller has made no request'
[ "$lost" = 0 ] || fail 'the caller has lost requests'

step 'a boot while Docker hangs'
# Without a check, nothing but the agent can take this container out of DNS.
capture on web1 docker run -d -p 8081:80 -l SERVICE_NAME=unchecked nginx
name=unchecked.service.consul
is 10.77.0.20 ask
printf '[Service]\nExecStartPre=/bin/sleep infinity\nTimeoutStopSec=1\n' | on web1 install -D -m 644 /dev/stdin /etc/systemd/system/docker.service.d/hang.conf
capture on web1 systemctl disable docker.service # its socket stays, and accepts connections
echo '{"service": {"name": "file"}}' | on web1 install -m 644 /dev/stdin /etc/muster.d/file.json

podman stop -t 0 web1 >/dev/null
is NXDOMAIN response ask
# is_back succeeds when the host's other service is in DNS, and records the answers for the container until then.
is_back() {
  ask >>"$tmp/advertised"
  call dig @127.0.0.1 -p 8600 +short file.service.consul | has -x 10.77.0.20
}
podman start web1 >/dev/null
await 60 'the host is back' is_back
has_no . "$tmp/advertised" || fail 'a container of the previous boot was in DNS'
is NXDOMAIN response ask
step 'done'
