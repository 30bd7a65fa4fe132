#!/usr/bin/env bash
# Follows integrate/migration.md and reference/adoption.md on booted hosts, where Consul and muster have their own users and
# units. The commands and files come from the pages. contrib/test/consul.sh covers more kinds of data, but without systemd.
# Usage: contrib/test/migration/run.sh [MUSTER-BINARY]. Needs root. PARTS=short_stop runs only some parts.
#
# Consul is $CONSUL, or comes from PATH or conda-forge.
. "$(dirname "$0")/../lib.sh"
require dnsmasq:dnsmasq-base mkfs.ext4:e2fsprogs /usr/lib/python3/dist-packages/fusepy.py:python3-fusepy
setup "$@"
isolate -m || fail 'this machine allows no mount namespace' # so that no mount of Podman outlives the run

# The hosts have fixed addresses, and all Podmans of a machine keep their leases here.
mkdir -p /run/containers
mount -t tmpfs run /run/containers

if ! consul=${CONSUL:-$(conda_program consul)}; then
  skip 'the migration, because Consul cannot be installed'
  exit
fi
. "$repo/contrib/test/lib/podman.sh"
. "$repo/contrib/test/lib/packages.sh"
. "$repo/contrib/test/lib/debian.sh"
. "$repo/contrib/test/systemd/manual.sh"
. "$repo/contrib/test/guides/reader.sh"
. "$repo/contrib/test/migration/site.sh"
. "$repo/contrib/test/migration/caller.sh"
. "$repo/contrib/test/migration/steps.sh"

step 'the image and the package'
spawn image make_image migration bookworm --include=dnsmasq-base
image=$!
build_packages
mkdir -p "$old_packages"
wait $image || fail 'the image'
"$consul" version | sed -n 1p

page=$tmp/pages.md
cat "$repo/contrib/docs/integrate/migration.md" "$repo/contrib/docs/reference/adoption.md" >"$page"

# Each part builds new hosts.
for part in ${PARTS:-one_client large_host host_by_host short_stop without_acls}; do
  step "$part"
  # shellcheck disable=SC1090 # the parts are checked by themselves
  . "$repo/contrib/test/migration/$part.sh"
done
summarize
echo "migration passed (${SECONDS}s)"
