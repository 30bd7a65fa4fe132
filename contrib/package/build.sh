#!/usr/bin/env bash
# Builds the deb and the rpm. Usage: contrib/package/build.sh [-discover] [MUSTER-BINARY OUT-DIRECTORY]
# Without a binary, it builds muster from this clone, and writes it and the packages into the clone's directory "out".
# -discover adds muster-discover, which takes minutes to build. MUSTER_DISCOVER adds an existing one instead.
# MUSTER_NATIVE names the same muster built for this machine, if MUSTER-BINARY is for another processor.
set -euo pipefail

fail() {
  echo "$0: $1" >&2
  exit 1
}

build_discover=''
if [ "${1-}" = -discover ]; then
  build_discover=yes
  shift
fi
if [[ ($# != 0 && $# != 2) || ${1-} == -* || ${2-} == -* ]]; then
  fail 'usage: build.sh [-discover] [MUSTER-BINARY OUT-DIRECTORY]'
fi
type -P go >/dev/null || fail 'go is not in PATH; install Go 1.27 or later'

repo=$(realpath "$(dirname "$0")/../..")
discover=${MUSTER_DISCOVER:+$(realpath -e "$MUSTER_DISCOVER")}
# Later versions need Go 1.27.4, while muster builds with any Go 1.27.
nfpm=github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.48.0
# All builds have this setting and -trimpath, so that they share the compiled standard library.
export CGO_ENABLED=0

if [ $# = 0 ]; then
  echo 'building muster'
  # The version comes from git, even if GOFLAGS has -buildvcs=false.
  go build -C "$repo" -trimpath -buildvcs=auto -ldflags '-s -w' -o out/muster ./cmd/muster
  rm -f "$repo"/out/muster_*.deb "$repo"/out/muster-*.rpm # "apt install out/muster_*.deb" must find only one version
  set -- "$repo/out/muster" "$repo/out"
fi

muster=$(realpath "$1")
native=$(realpath "${MUSTER_NATIVE:-$muster}")
mkdir -p "$2"
OUT=$(realpath "$2")
cd "$repo"

VERSION=$("$native" version -format json | sed -n 's/.*"Version": *"\([^"]*\)".*/\1/p')
ARCH=$(go version -m "$muster" | sed -n 's/.*\tGOARCH=//p')
MAINTAINER=${MAINTAINER:-the muster project <muster@localhost>}
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct 2>/dev/null || date +%s)} # for reproducible packages
export OUT VERSION ARCH MAINTAINER SOURCE_DATE_EPOCH

[ "$muster" -ef "$OUT/muster" ] || cp "$muster" "$OUT/muster"
programs=("$OUT/muster" "$OUT/muster-discover")
cp contrib/package/nfpm.yaml "$OUT/nfpm.yaml"

if [ -n "$discover" ]; then
  [ "$discover" -ef "$OUT/muster-discover" ] || cp "$discover" "$OUT/muster-discover"
elif [ -n "$build_discover" ]; then
  echo 'building muster-discover'
  # Consul's cloud discovery library is a separate program, because it would more than double the agent's size.
  # "go install" refuses GOBIN for another processor, so it gets a GOPATH of its own.
  GOMODCACHE=$(go env GOMODCACHE) GOPATH=$OUT/go GOBIN='' GOARCH=$ARCH \
    go install -trimpath -ldflags='-s -w' github.com/hashicorp/go-discover/cmd/discover@v1.4.0
  mv "$(find "$OUT/go/bin" -type f)" "$OUT/muster-discover"
  rm -rf "$OUT/go"
else
  echo 'leaving out muster-discover, which only a retry_join with "provider=..." needs; -discover adds it'
  programs=("$OUT/muster")
  sed -i '\#dst: /usr/bin/muster-discover,#d' "$OUT/nfpm.yaml"
fi

for shell in bash fish zsh; do "$native" completion "$shell" >"$OUT/$shell"; done
"$native" man | gzip -9n >"$OUT/muster.1.gz"

rm -rf "$OUT/doc"
cp -r contrib/docs "$OUT/doc"
rm "$OUT/doc/docs.go"
contrib/package/dependencies.sh "${programs[@]}" >"$OUT/doc/dependencies.txt"
# In the package, README stands beside the manual, and the developers' pages are missing.
sed -E 's#\]\(contrib/docs/#](#g; s#\]\(LICENSE\)#](copyright)#g; s#\[([^]]*)\]\((contrib/[^)]*)\)#\1 (\2 in the source)#g' \
  README.md >"$OUT/doc/README.md"

mkdir "$OUT/doc/examples"
cp -r contrib/example "$OUT/doc/examples/services"
cp -r contrib/{ansible,bind,cloud-init,dnsmasq,grafana,kubernetes,prometheus,secondaries,systemd-resolved,unbound} "$OUT/doc/examples/"

# nfpm keeps the modes in a tree. After a clone or a build with umask 077, only root could read the installed manual.
chmod -R a+rX "$OUT/doc"
# nfpm also keeps the modification times in a tree, which would make each build of a package differ.
find "$OUT/doc" -exec touch -h -d "@$SOURCE_DATE_EPOCH" {} +

echo 'building nfpm and the packages'
for kind in deb rpm; do
  go run -trimpath "$nfpm" package --config "$OUT/nfpm.yaml" --packager "$kind" --target "$OUT/"
done
