#!/usr/bin/env bash
# Installs, restarts, reloads, upgrades and removes the packages under a booted systemd, while programs look up names.
# Then it starts a secured cluster as contrib/docs/start.md does.
# The rpm is also installed on Debian. Systems with dnf or SELinux are not tested.
# Usage: contrib/test/systemd/run.sh [MUSTER-BINARY]. Needs root.
. "$(dirname "$0")/../lib.sh"
require mmdebstrap:mmdebstrap promtool:prometheus /usr/share/keyrings/debian-archive-keyring.gpg:debian-archive-keyring
setup "$@"
. "$repo/contrib/test/lib/podman.sh"
. "$repo/contrib/test/lib/packages.sh"

step 'a Debian image with systemd'
mmdebstrap -q --variant=minbase --include=systemd,systemd-sysv,dbus,systemd-resolved,bind9-dnsutils,iproute2,procps,jq,rpm,curl,sudo,python3,dnsmasq-base \
  bookworm "$tmp/debian.tar" 2>"$tmp/debian.log" || fail 'mmdebstrap'
podman import -q --change 'CMD ["/sbin/init"]' --change 'STOPSIGNAL SIGRTMIN+3' "$tmp/debian.tar" debian >/dev/null
rm "$tmp/debian.tar"

step 'packages of this tree and of earlier releases'
build_packages
build_old_packages

boot() { # NAME: starts a host with the packages in /packages
  podman run -d --name "$1" --systemd=always --privileged --hostname "$1" -e container=podman \
    -v "$packages:/packages/new:ro" -v "$old_packages:/packages/old:ro" -v "$repo/contrib/test:/tests:ro" debian >/dev/null
  await 60 'systemd has booted' podman exec "$1" systemctl is-system-running
  podman exec "$1" umount /run/systemd/resolve/stub-resolv.conf
  podman exec "$1" systemctl restart systemd-resolved
}
for kind in deb rpm lookups; do
  boot $kind
  podman exec $kind bash /tests/systemd/$kind.sh || fail "$kind: $(podman exec $kind journalctl -u muster --no-pager -n 30)"
  podman rm -f -t 0 $kind >/dev/null
done
. "$repo/contrib/test/systemd/cluster.sh"
echo 'systemd passed'
