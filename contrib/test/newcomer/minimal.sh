#!/usr/bin/env bash
# Runs README's two commands in a minimal Debian that has only Go: as root, without git and a C compiler, with
# one thread, with 127.0.0.1 as the only address, and without IPv6.
# Usage: contrib/test/newcomer/minimal.sh [ARGUMENT...]
# Arguments replace the "./..." of "go test". GOTOOLCHAIN selects another version of Go.
. "$(dirname "$0")/../lib.sh"
. "$(dirname "$0")/lib.sh"
require dig:bind9-dnsutils jq:jq ip:iproute2 mmdebstrap:mmdebstrap \
  /usr/share/keyrings/debian-archive-keyring.gpg:debian-archive-keyring
make_tmp

goroot=$(go env GOROOT)

if [ -z "$isolated" ]; then
  prepare_go
  mmdebstrap -q --variant=apt trixie "$tmp/debian"
  copy_tree "$tmp/debian/root/muster"
fi
isolate --net --mount -- "$@" || fail 'this machine allows no namespaces'

root=/srv

in_debian() { chroot $root env -i -C /root/muster HOME=/root PATH=/usr/local/go/bin:/usr/bin GOMAXPROCS=1 "$@"; }

own_srv "$tmp/debian"
mount_at $root/proc -t proc proc
mount_at $root/usr/local/go --bind -o ro "$goroot"
mount_at $root/root/go/pkg/mod --bind -o ro "$(go env GOMODCACHE)"
mkdir -p "$caches/minimal"
mount_at $root/root/.cache/go-build --bind "$caches/minimal"

: >$root/etc/resolv.conf
echo '127.0.0.1 localhost' >$root/etc/hosts

ip address del 127.0.0.1/8 dev lo
ip address add 127.0.0.1/32 dev lo
echo 1 >/proc/sys/net/ipv6/conf/all/disable_ipv6

in_debian go version

step 'the first command'
start_first_command in_debian

step 'go test ./...'
run_tests minimal in_debian go test "${@:-./...}" -count=1 -json || fail 'the tests'

step 'these tests cannot run on such a machine; the stage "test" runs them'
skipped_tests minimal
