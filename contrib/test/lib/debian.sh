# shellcheck shell=bash disable=SC2154 # uses lib.sh
# Hosts with Debian and a booted systemd. They have no route out. Source it after podman.sh and packages.sh.

require mmdebstrap:mmdebstrap /usr/share/keyrings/debian-archive-keyring.gpg:debian-archive-keyring

# Runs that get the same $BUILD_DIR share the images.
images=${BUILD_DIR:-$tmp/build}/images
mkdir -p "$images"

# make_image VERSION SUITE MMDEBSTRAP-FLAG...: provides the image debian:VERSION.
make_image() {
  local archive=$images/$1.tar

  if [ ! -e "$archive" ]; then
    mmdebstrap -q --variant=minbase --include=systemd,systemd-sysv,dbus,bind9-dnsutils,iproute2,procps,curl,sudo,python3 \
      "${@:3}" --format=tar "$2" "$archive.new"
    mv "$archive.new" "$archive"
  fi

  podman import -q --change 'STOPSIGNAL SIGRTMIN+3' "$archive" "debian:$1"
}

on() { podman exec -i "$@"; }

# power_on NAME VERSION [PODMAN-FLAG...]: starts a host with that Debian, and with the packages in /packages.
power_on() {
  local systemd=(
    /sbin/init
    SYSTEMD_CGROUP_ENABLE_LEGACY_FORCE=1      # systemd 256 and later otherwise refuse a machine with cgroup v1
    systemd.mask=systemd-modules-load.service # it fails in a container
  )

  podman run -d --name "$1" --systemd=always --privileged --hostname "$1" --dns none -e container=podman "${@:3}" \
    -v "$packages:/packages/new:ro" -v "$old_packages:/packages/old:ro" -v "$repo/contrib/test:/tests:ro" \
    "debian:$2" "${systemd[@]}" >/dev/null
}

# boot is like power_on, and waits until all units have started.
boot() {
  power_on "$@"
  await 60 "$1 has booted" podman exec "$1" systemctl is-system-running
}
