#!/usr/bin/env bash
# Prints the table "What programs see" of contrib/docs/reference/figures.md. It needs root, and takes about three minutes.
# Usage: contrib/bench/programs.sh [MUSTER-BINARY]
#
# It runs in its own network and mount namespaces. Each program and setting has a service of ten instances in the client's
# subnet. The program makes up to 20 requests a second, and prints one line for each that fails. First all instances
# answer. Then one refuses connections while it is in DNS. At last the instance that got the most is taken out of DNS.
# shellcheck source=contrib/test/lib.sh
. "$(dirname "$0")/../test/lib.sh"
require gcc:gcc /usr/include/stdio.h:libc6-dev musl-gcc:musl-tools javac:default-jdk-headless node:nodejs nginx:nginx-light haproxy:haproxy \
  curl:curl python3:python3 ip:iproute2 dig:bind9-dnsutils
setup "$@"
# shellcheck source=contrib/test/lib/resolved.sh
. "$repo/contrib/test/lib/resolved.sh"
here=$repo/contrib/bench/programs

if [ -z "$isolated" ]; then
  unpack_resolved
  gcc -O -o "$tmp/glibc" "$here/client.c"
  musl-gcc -O -static -o "$tmp/musl" "$here/client.c"
  build ./contrib/bench/programs
  javac -d "$tmp" "$here/Client.java"
fi
isolate --net --mount || fail 'this machine allows no namespaces'

prepare_resolved
ip addr add 10.0.1.21/24 dev up0
ip addr add fe80::21/64 dev up0 nodad # glibc sorts by subnet only on a host with IPv6
ip route add local 10.0.1.0/24 dev lo src 10.0.1.21 # the instances are local, and none is the client's address
echo 'nameserver 127.0.0.1' >"$tmp/resolv.conf"
echo 'nameserver 127.0.0.53' >"$tmp/resolv-stub.conf"
mount --bind "$tmp/resolv.conf" /etc/resolv.conf

spawn muster "$MUSTER" agent -dev -bind 127.0.0.1 -dns-port 53
sed 's/:8600//' contrib/systemd-resolved/consul.conf >/run/systemd/resolved.conf.d/consul.conf
chmod -R a+rX /run/systemd
spawn systemd-resolved "$resolved_binary"
is 127.0.0.1 dig +short @127.0.0.53 consul.service.consul >&2
supervise python3 "$here/measure.py" "$tmp"
