#!/usr/bin/env bash
# Upgrades real clusters from the last release to this tree, or to $MUSTER. -full adds two datacenters, and
# the ways back before and after the level has risen.
# UPGRADE_SCENARIOS names the scenarios to run instead.
# Scripts that get the same $BUILD_DIR share the program of the release.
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
. contrib/test/upgrade/room.sh
. contrib/test/upgrade/rolling.sh
. contrib/test/upgrade/datacenters.sh
. contrib/test/upgrade/kept_level.sh
. contrib/test/upgrade/way_back.sh

step "build $last_release"
program_of_release "$last_release"
isolate --net || true # without namespaces, the random network keeps runs apart

for scenario in ${UPGRADE_SCENARIOS:-rolling ${UPGRADE_FULL:+datacenters kept_level way_back}}; do
  step "$scenario, from $last_release"
  new_hosts "$(program_of_release "$last_release")"
  "$scenario"
  remove_hosts
done

echo "upgrade passed (${SECONDS}s)"
