# shellcheck shell=bash disable=SC2154 # uses lib.sh
# Sets up podman with its own storage and network namespace, apart from the ports and networks of this machine.
# Source it after setup. It defines podman, netns_dig, and the command prefixes "${podman[@]}" and "${in_netns[@]}".

require podman:podman runc:runc iptables:iptables "$static_busybox" dig:bind9-dnsutils curl:curl jq:jq ip:iproute2 \
  /usr/lib/podman/netavark:netavark /usr/lib/podman/aardvark-dns:aardvark-dns

namespace=muster-ci-$$
if ! ip netns add "$namespace" 2>/dev/null; then
  skip 'all containers, because this machine allows no network namespace'
  exit 0
fi
in_netns=(nsenter "--net=/run/netns/$namespace")
podman=("${in_netns[@]}" "${PODMAN:-podman}" --root "$tmp/storage" --runroot "$tmp/run")

# Without systemd, podman cannot set timers for health checks and warns about it. The filter for that warning may write
# after podman has ended. Tests read the errors of "exec" and "logs" at once, so those two are not filtered.
podman() {
  case $1 in
    exec | logs) "${podman[@]}" "$@" ;;
    *) "${podman[@]}" "$@" 2> >(grep -v 'unable to get systemd connection' >&2) ;;
  esac
}
netns_dig() { "${in_netns[@]}" dig +tries=1 +time=2 "$@"; }

remove_podman() {
  stop_all
  podman pod rm -f -t 0 -a >/dev/null 2>&1
  podman rm -f -t 0 -a --depend >/dev/null 2>&1
  ip netns del "$namespace"
  umount -R "$tmp/storage/overlay" 2>/dev/null
}
at_exit remove_podman

"${in_netns[@]}" ip link set lo up

# With netavark 1.4, a bridge takes the lowest MAC address of its ports, so each new container may change it. The bridge
# must announce that. Otherwise the older containers lose their gateway and its DNS for about 40 s.
"${in_netns[@]}" sh -c 'echo 1 >/proc/sys/net/ipv4/conf/all/arp_notify'

mkdir -p "$tmp/storage" "$tmp/run"
cat >"$tmp/containers.conf" <<CONF
[engine]
runtime="runc"
cgroup_manager="cgroupfs"
events_logger="file"
[network]
network_backend="netavark"
network_config_dir="$tmp/net"
default_subnet="10.77.0.0/16"
[containers]
default_ulimits=["nofile=20000:20000","nproc=4096:4096"]
CONF
export CONTAINERS_CONF=$tmp/containers.conf

# Podman 5 from conda-forge uses Debian's helpers. Its locks in /dev/shm must not meet those of another version.
if [ "${PODMAN:-podman}" != podman ]; then
  export PODMAN_IGNORE_CGROUPSV1_WARNING=1
  sed -i "/^\[engine\]/a helper_binaries_dir=[\"/usr/lib/podman\", \"/usr/bin\"]\nlock_type=\"file\"\ntmp_dir=\"$tmp/libpod\"" "$CONTAINERS_CONF"
fi

# busybox_root DIRECTORY: creates the files of a stand-in for Alpine.
# shellcheck disable=SC2016 # the shell in the container expands these
busybox_root() {
  local root=$1 applet
  mkdir -p "$root"/{bin,etc,tmp,proc,sys,dev,packages,usr/local/bin}
  chmod 755 "$root"
  chmod 1777 "$root/tmp"
  cp "$(command -v busybox)" "$root/bin/busybox"
  for applet in $(busybox --list); do [ "$applet" = busybox ] || ln -s busybox "$root/bin/$applet"; done
  printf 'root:x:0:0::/:/bin/sh\n' >"$root/etc/passwd"
  printf 'root:x:0:\nnogroup:x:65533:\n' >"$root/etc/group"
  printf '#!/bin/sh\nfor n; do :; done\necho "$n:x:8600:65533::/:/bin/false" >>/etc/passwd\n' >"$root/bin/adduser" # Debian's busybox has none
  chmod +x "$root/bin/adduser"
}
