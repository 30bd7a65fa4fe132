#!/usr/bin/env bash
# Installs, restarts, reloads, upgrades and removes the packages under a booted systemd. Usage: contrib/test/systemd/run.sh MUSTER-BINARY
# Needs root. The rpm is installed on Debian too: a system with dnf or SELinux is not tested.
set -euo pipefail
muster=$(realpath "$1")
cd "$(dirname "$0")/../../.."
# shellcheck source=contrib/test/podman.sh
. contrib/test/podman.sh

echo '-- a Debian with systemd'
mmdebstrap -q --variant=minbase --include=systemd,systemd-sysv,dbus,systemd-resolved,bind9-dnsutils,iproute2,procps,jq,rpm \
  bookworm "$tmp/debian.tar" 2>"$tmp/debian.log" || { tail -n 5 "$tmp/debian.log"; fail 'mmdebstrap'; }
podman import -q --change 'CMD ["/sbin/init"]' --change 'STOPSIGNAL SIGRTMIN+3' "$tmp/debian.tar" debian >/dev/null
rm "$tmp/debian.tar"

echo '-- packages of this tree, and of the last release'
contrib/package/build.sh "$muster" "$tmp/new" >/dev/null
release=46c727c
if git cat-file -e $release 2>/dev/null; then
  git archive --prefix=released/ $release | tar -C "$tmp" -x
  (cd "$tmp/released" && go build -o "$tmp/muster-released" ./cmd/muster)
  (cd "$tmp/released" && MUSTER_DISCOVER=$tmp/new/muster-discover contrib/package/build.sh "$tmp/muster-released" "$tmp/old" >/dev/null)
else
  echo "SKIPPED: the upgrade, because this clone does not have commit $release"
  mkdir "$tmp/old"
fi

boot() { # NAME: a host with the packages in /packages
  podman run -d --name "$1" --systemd=always --privileged --hostname "$1" -e container=podman \
    -v "$tmp/new:/packages/new:ro" -v "$tmp/old:/packages/old:ro" -v "$PWD/contrib/test/systemd:/tests:ro" debian >/dev/null
  await 30 'systemd' podman exec "$1" systemctl is-system-running
  podman exec "$1" umount /run/systemd/resolve/stub-resolv.conf
  podman exec "$1" systemctl restart systemd-resolved
}
for kind in deb rpm; do
  boot $kind
  podman exec $kind bash /tests/$kind.sh || fail "$kind: $(podman exec $kind journalctl -u muster --no-pager -n 30)"
  podman rm -f -t 0 $kind >/dev/null
done
echo 'systemd passed'
