#!/usr/bin/env bash
# Plays ordinary accidents against clusters from `muster init`: a mount that hangs, hosts from one machine image, full
# disks, and deleted files.
# Usage: [PARTS='mount image full deleted'] contrib/test/accidents/run.sh [MUSTER-BINARY]. Needs root.
. "$(dirname "$0")/../lib.sh"
require dig:bind9-dnsutils jq:jq curl:curl ip:iproute2 fuse-overlayfs:fuse-overlayfs python3:python3 \
  mkfs.ext4:e2fsprogs mkfs.xfs:xfsprogs
setup "$@"
isolate --net --mount || fail 'this test mounts file systems, so it needs namespaces'
. "$repo/contrib/test/lib/hosts.sh"

unmount_all() {
  local dir
  crash_all
  for dir in "$tmp"/mnt/*; do umount -l "$dir" 2>/dev/null || true; done
}
at_exit unmount_all

net=$(random_net)
settings='"leave_on_terminate": false'

# add_hosts HOST...: gives each host the next address.
add_hosts() {
  local host
  for host; do ip[$host]=$net.$((${#ip[@]} + 1)); done
}

# doctor HOST: runs doctor as an operator on that host would. It fails if doctor does.
doctor() { as_host "$1" doctor -config-dir "$tmp/$1.d"; }

for part in ${PARTS:-mount image full deleted}; do
  # shellcheck source=/dev/null
  . "$repo/contrib/test/accidents/$part.sh"
  crash_all
done
echo "accidents passed (${SECONDS}s)"
