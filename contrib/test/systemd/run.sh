#!/usr/bin/env bash
# Installs, restarts, reloads, upgrades and removes the packages under a booted systemd, while programs look up names.
# The hosts have Debian 12 and Debian 13, because systemd 254 has changed how units stop and restart.
# The rpm is also installed on Debian. Systems with dnf or SELinux are not tested.
# Usage: contrib/test/systemd/run.sh [MUSTER-BINARY]. Needs root. PARTS='units:13 cluster' runs only some parts.
. "$(dirname "$0")/../lib.sh"
require mmdebstrap:mmdebstrap promtool:prometheus /usr/share/keyrings/debian-archive-keyring.gpg:debian-archive-keyring
setup "$@"
. "$repo/contrib/test/lib/podman.sh"
. "$repo/contrib/test/lib/packages.sh"
. "$repo/contrib/test/systemd/manual.sh"

# A part NAME:VERSION is a script that runs inside one host with that Debian. The other parts boot their own hosts.
parts=${PARTS:-deb:12 deb:13 rpm:12 units:12 units:13 drain:12 drain:13 lookups:12 lookups:13 cluster addresses}

# Runs that get the same $BUILD_DIR share the images.
images=${BUILD_DIR:-$tmp/build}/images

# make_image VERSION SUITE: provides the image debian:VERSION.
make_image() {
  local archive=$images/$2.tar
  local programs=systemd,systemd-sysv,dbus,systemd-resolved,bind9-dnsutils,iproute2,procps,jq,rpm,curl,sudo,python3,dnsmasq-base

  if [ ! -e "$archive" ]; then
    mmdebstrap -q --variant=minbase --include=$programs --format=tar "$2" "$archive.new"
    mv "$archive.new" "$archive"
  fi

  podman import -q --change 'STOPSIGNAL SIGRTMIN+3' "$archive" "debian:$1"
}

on() { podman exec -i "$@"; }

# boot NAME VERSION [PODMAN-FLAG...]: starts a host with that Debian, and with the packages in /packages.
boot() {
  local systemd=(
    /sbin/init
    SYSTEMD_CGROUP_ENABLE_LEGACY_FORCE=1      # systemd 256 and later otherwise refuse a machine with cgroup v1
    systemd.mask=systemd-modules-load.service # it fails in a container
  )

  podman run -d --name "$1" --systemd=always --privileged --hostname "$1" --dns none -e container=podman "${@:3}" \
    -v "$packages:/packages/new:ro" -v "$old_packages:/packages/old:ro" -v "$repo/contrib/test:/tests:ro" \
    "debian:$2" "${systemd[@]}" >/dev/null
  await 60 "$1 has booted" podman exec "$1" systemctl is-system-running
}

# run_inside SCRIPT VERSION: runs a script of this directory in a new host.
run_inside() {
  boot "$1" "$2"
  podman exec "$1" bash "/tests/systemd/$1.sh" ||
    fail "$1 on Debian $2: $(podman exec "$1" journalctl -u 'muster*' --no-pager -n 40)"
  podman rm -f -t 0 "$1" >/dev/null
}

step 'images of Debian with systemd, and the packages of this tree and of earlier releases'
mkdir -p "$images"
spawn debian12 make_image 12 bookworm
debian12=$!
spawn debian13 make_image 13 trixie
debian13=$!
build_packages
build_old_packages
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
