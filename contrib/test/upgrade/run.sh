#!/usr/bin/env bash
# Upgrades real clusters from the last release to this tree, or to $MUSTER. -full adds the release before it, two
# datacenters, and upgrades that are taken back before and after the level has risen.
# UPGRADE_SCENARIOS names the scenarios to run instead.
# The last release may have the level of this tree. The one before it must have a lower level, so -full always tests a rise.
# Scripts that get the same $BUILD_DIR share the programs of the releases.
# Usage: contrib/test/upgrade/run.sh [-full]
. "$(dirname "$0")/../lib.sh"
case ${1:-} in
  -full) export UPGRADE_FULL=yes ;; # isolate runs this script again, and is given no arguments for it
  '') ;;
  *) fail "usage: $0 [-full]" ;;
esac
require dig:bind9-dnsutils jq:jq curl:curl ip:iproute2 python3:python3
setup ''
. contrib/test/lib/hosts.sh
. contrib/test/upgrade/hosts.sh
. contrib/test/upgrade/load.sh
. contrib/test/upgrade/fast.sh
. contrib/test/upgrade/primary.sh
. contrib/test/upgrade/rolling.sh
. contrib/test/upgrade/datacenters.sh
. contrib/test/upgrade/kept_level.sh
. contrib/test/upgrade/way_back.sh

lower_release=56a92382
from=("$last_release" ${UPGRADE_FULL:+"$lower_release"})
for release in "${from[@]}"; do
  step "build $release"
  program_of_release "$release"
done
isolate --net || true # without namespaces, the random network keeps runs apart

for release in "${from[@]}"; do
  for scenario in ${UPGRADE_SCENARIOS:-rolling ${UPGRADE_FULL:+datacenters kept_level way_back}}; do
    step "$scenario, from $release"
    new_hosts "$(program_of_release "$release")"
    "$scenario"
    [ "$release" != $lower_release ] || level_rises || fail "$release has the level of this tree, so no level has risen"
    remove_hosts
  done
done
echo "upgrade passed (${SECONDS}s)"
