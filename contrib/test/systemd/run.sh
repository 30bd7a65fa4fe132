#!/usr/bin/env bash
# Installs, restarts, reloads, upgrades and removes the packages under a booted systemd, while programs look up names.
# The hosts have Debian 12 and Debian 13, because systemd 254 has changed how units stop and restart.
# The rpm is also installed on Debian. Systems with dnf or SELinux are not tested.
# Usage: contrib/test/systemd/run.sh [MUSTER-BINARY]. Needs root. PARTS='units:13 cluster' runs only some parts.
. "$(dirname "$0")/../lib.sh"
require promtool:prometheus
setup "$@"
. "$repo/contrib/test/lib/podman.sh"
. "$repo/contrib/test/lib/packages.sh"
. "$repo/contrib/test/lib/debian.sh"
. "$repo/contrib/test/systemd/manual.sh"

# A part NAME:VERSION is a script that runs inside one host with that Debian. The other parts boot their own hosts.
parts=${PARTS:-deb:12 deb:13 rpm:12 units:12 units:13 drain:12 drain:13 lookups:12 lookups:13 cluster addresses}

# run_inside SCRIPT VERSION: runs a script of this directory in a new host.
run_inside() {
  boot "$1" "$2"
  podman exec "$1" bash "/tests/systemd/$1.sh" ||
    fail "$1 on Debian $2: $(podman exec "$1" journalctl -u 'muster*' --no-pager -n 40)"
  podman rm -f -t 0 "$1" >/dev/null
}

step 'images of Debian with systemd, and the packages of this tree and of the last release'
programs='systemd-resolved,jq,rpm,dnsmasq-base'
spawn debian12 make_image 12 bookworm --include=$programs
debian12=$!
spawn debian13 make_image 13 trixie --include=$programs
debian13=$!
build_packages
build_old_package
wait $debian12 || fail 'the image of Debian 12'
wait $debian13 || fail 'the image of Debian 13'

for part in $parts; do
  step "part $part"
  # shellcheck disable=SC1090 # the parts are checked by themselves
  case $part in
    *:*) run_inside "${part%:*}" "${part#*:}" ;;
    *) . "$repo/contrib/test/systemd/$part.sh" ;;
  esac
done
echo "systemd passed (${SECONDS}s)"
