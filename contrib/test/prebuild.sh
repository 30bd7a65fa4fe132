#!/usr/bin/env bash
# Builds what the slowest scripts need, so that .ci/run can do it while other stages mostly wait. It tests nothing.
# Usage: BUILD_DIR=DIR contrib/test/prebuild.sh [MUSTER-BINARY]
. "$(dirname "$0")/lib.sh"
setup "$@"
. "$repo/contrib/test/lib/packages.sh"

build_packages
build_old_package
# These only fill Go's build cache.
go vet -C contrib/test/compat ./...
go test -C contrib/test/compat/prometheus -c -o /dev/null .
