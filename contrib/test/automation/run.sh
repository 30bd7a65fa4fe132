#!/usr/bin/env bash
# Runs contrib/ansible over SSH and contrib/cloud-init on booted hosts, while a client looks up names and writes keys.
# Usage: contrib/test/automation/run.sh [MUSTER-BINARY]. Needs root. PARTS=upgrade runs only that part.
. "$(dirname "$0")/../lib.sh"
require ansible-playbook:ansible-core ssh:openssh-client promtool:prometheus
setup "$@"

# The hosts have fixed addresses, and all Podmans of a machine keep their leases in /run/containers.
if ! isolate -m; then
  skip 'all hosts, because this machine allows no mount namespace'
  exit 0
fi
mkdir -p /run/containers
mount -t tmpfs run /run/containers

. "$repo/contrib/test/lib/podman.sh"
. "$repo/contrib/test/lib/packages.sh"
. "$repo/contrib/test/lib/debian.sh"
. "$repo/contrib/test/automation/site.sh"

step 'an image with sshd and cloud-init, and the packages of this tree and of the last release'
# cloud-init reads only a local seed, and never asks the network for one.
# shellcheck disable=SC2016 # mmdebstrap sets $1
spawn image make_image automation bookworm --include=python3-apt,xz-utils,openssh-server,cloud-init,systemd-resolved \
  --customize-hook='echo "datasource_list: [NoCloud]" >"$1/etc/cloud/cloud.cfg.d/99-seed-only.cfg"'
image=$!
build_packages
build_old_package
wait $image || fail 'the image'

# The parts cloud_init and limited use the cluster of the part before them.
for part in ${PARTS:-rebuild upgrade cloud_init settings limited}; do
  # shellcheck disable=SC1090 # the parts are checked by themselves
  . "$repo/contrib/test/automation/$part.sh"
done

step 'no secret is in a log or a command line'
destroy_all
check_secrets
echo "automation passed (${SECONDS}s)"
