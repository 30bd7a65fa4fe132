#!/usr/bin/env bash
# Fails unless two runs of release.sh have built the same bytes.
# Usage: contrib/package/compare.sh DIRECTORY DIRECTORY
set -euo pipefail

fail() {
  echo "$0: $1" >&2
  exit 1
}

[ $# = 2 ] || fail 'usage: compare.sh DIRECTORY DIRECTORY'

for directory; do
  (cd "$directory" && sha256sum --quiet -c SHA256SUMS) || fail "the files in $directory do not match their checksums"
done

diff -rq "$1" "$2" || fail 'the two builds differ; check that they had the same commit, Go version and MAINTAINER'
echo 'the two builds are the same'
