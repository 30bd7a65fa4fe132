#!/usr/bin/env bash
# Follows start.md and then the guides of use/ on the same four booted hosts, with Debian's defaults. The commands and
# files come from the pages. The services run on web1, and a caller on server1 judges them by their names.
# Usage: contrib/test/guides/run.sh [MUSTER-BINARY [PART...]]. Needs root.
# The part "start" always runs first. "keys" and "web" need only that, and each later part builds on those from "web" on.
. "$(dirname "$0")/../lib.sh"
setup "$@"
parts=("${@:2}")
[ ${#parts[@]} -gt 0 ] || parts=(keys web traffic databases tools boot)
isolate -m -- "$MUSTER" "${parts[@]}" || fail 'this machine allows no mount namespace' # so that no mount of Podman outlives the run
. "$repo/contrib/test/lib/podman.sh"
. "$repo/contrib/test/lib/packages.sh"
. "$repo/contrib/test/lib/debian.sh"
. "$repo/contrib/test/systemd/manual.sh"
. "$repo/contrib/test/guides/reader.sh"

step 'four hosts with the package'
# The hosts have no network, so the image has all programs. Each starts only where a guide needs it.
# shellcheck disable=SC2016 # mmdebstrap sets $1
spawn image make_image guides bookworm \
  --include=systemd-resolved,jq,prometheus,nginx-light,haproxy,postgresql,mariadb-server,redis-server \
  --customize-hook='chroot "$1" systemctl disable prometheus nginx haproxy postgresql mariadb redis-server'
image=$!
build_packages
mkdir -p "$old_packages"
wait $image || fail 'the image'

hosts=(server1 server2 server3 web1)
for host in "${hosts[@]}"; do
  boot "$host" guides
  on "$host" sh -c 'dpkg -i /packages/new/*.deb' >/dev/null
done

for part in start "${parts[@]}"; do
  # shellcheck disable=SC1090 # the parts are checked by themselves
  . "$repo/contrib/test/guides/$part.sh"
done
echo "guides passed (${SECONDS}s)"
