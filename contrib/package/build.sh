#!/usr/bin/env bash
# Builds the deb and the rpm. Usage: contrib/package/build.sh [MUSTER-BINARY OUT-DIRECTORY]
# Without arguments, it builds muster from this clone, and writes it and the packages into the clone's directory "out".
# MUSTER_DISCOVER names an existing muster-discover, which takes minutes to build.
# MUSTER_NATIVE names the same muster built for this machine, if MUSTER-BINARY is for another processor.
set -euo pipefail

if [ $# = 0 ]; then
  cd "$(dirname "$0")/../.."
  # The version comes from git, even if GOFLAGS has -buildvcs=false.
  CGO_ENABLED=0 go build -trimpath -buildvcs=auto -ldflags '-s -w' -o out/muster ./cmd/muster
  rm -f out/muster_*.deb out/muster-*.rpm # "apt install out/muster_*.deb" must find only one version
  exec contrib/package/build.sh out/muster out
fi
[ $# = 2 ] || { echo "$0: usage: build.sh [MUSTER-BINARY OUT-DIRECTORY]" >&2; exit 1; }

muster=$(realpath "$1")
native=$(realpath "${MUSTER_NATIVE:-$muster}")
mkdir -p "$2"
OUT=$(realpath "$2")
cd "$(dirname "$0")/../.."
# The last version whose dependencies every module proxy has.
nfpm=github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.45.0

VERSION=$("$native" version -format json | sed -n 's/.*"Version": *"\([^"]*\)".*/\1/p')
ARCH=$(go version -m "$muster" | sed -n 's/.*\tGOARCH=//p')
MAINTAINER=${MAINTAINER:-the muster project <muster@localhost>}
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct 2>/dev/null || date +%s)} # for reproducible packages
export OUT VERSION ARCH MAINTAINER SOURCE_DATE_EPOCH

[ "$muster" -ef "$OUT/muster" ] || cp "$muster" "$OUT/muster"
if [ -n "${MUSTER_DISCOVER-}" ]; then
  cp "$MUSTER_DISCOVER" "$OUT/muster-discover"
else
  # Consul's cloud discovery library is a separate program, because it would more than double the agent's size.
  # "go install" refuses GOBIN for another processor, so it gets a GOPATH of its own.
  GOMODCACHE=$(go env GOMODCACHE) GOPATH=$OUT/go GOBIN='' GOARCH=$ARCH CGO_ENABLED=0 \
    go install -trimpath -ldflags='-s -w' github.com/hashicorp/go-discover/cmd/discover@v1.4.0
  mv "$(find "$OUT/go/bin" -type f)" "$OUT/muster-discover"
  rm -rf "$OUT/go"
fi
for shell in bash fish zsh; do "$native" completion "$shell" >"$OUT/$shell"; done
"$native" man | gzip -9n >"$OUT/muster.1.gz"
# The package has all pages in one directory, so the links change.
rm -rf "$OUT/doc"
cp -r contrib/docs "$OUT/doc"
rm "$OUT/doc/docs.go"
cp README.md "$OUT/doc/"
contrib/package/dependencies.sh "$OUT/muster" "$OUT/muster-discover" >"$OUT/doc/dependencies.txt"
sed -i 's#](contrib/docs/#](#g; s#](contrib)#](examples)#g; s#](LICENSE)#](copyright)#g; s#](\.\./\.\./README\.md#](README.md#g; s#](\.\./secondaries/#](examples/secondaries/#g' "$OUT"/doc/*.md
for kind in deb rpm; do
  go run "$nfpm" package --config contrib/package/nfpm.yaml --packager "$kind" --target "$OUT/"
done
