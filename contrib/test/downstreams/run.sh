#!/usr/bin/env bash
# Resolves muster's names through Debian's resolvers, each configured with the files of contrib.
# Usage: contrib/test/downstreams/run.sh [MUSTER-BINARY]
#
# It runs in its own network and mount namespaces. Where those are unavailable, it uses free ports of the host and reports what it skips.
# shellcheck disable=SC2034,SC2154 # the sourced files share these variables
. "$(dirname "$0")/../lib.sh"
export LC_ALL=C
require unbound:unbound named:bind9 dnsmasq:dnsmasq-base dig:bind9-dnsutils curl:curl ip:iproute2 /usr/share/dns/root.key:dns-root-data
setup "$@"
. "$repo/contrib/test/lib/resolved.sh"

# NetworkManager and its dependencies are unpacked, not installed, because it would take over this host's links.
unpack_networkmanager() {
  local deb
  mkdir -p "$tmp/nm/partial" "$tmp/nm/root/usr"
  download_networkmanager || { apt-get update -qq && download_networkmanager; } || return 1
  for deb in "$tmp"/nm/*.deb; do [ ! -e "$deb" ] || dpkg -x "$deb" "$tmp/nm/root"; done
}
download_networkmanager() {
  apt-get install -qq -y --no-install-recommends --download-only -o Dir::Cache::archives="$tmp/nm" -o APT::Sandbox::User=root network-manager >&2
}

if [ -z "$isolated" ]; then
  # A missing program is reported as skipped where it would start.
  unpack_resolved || true
  unpack_networkmanager || true
  build ./contrib/example/backend
fi
isolate --net --mount || true

start_backend() {
  spawn backend "$tmp/build/backend" "127.0.0.1:$target_port"
  backend_pid=$!
}

next_port=$((20000 + RANDOM % 9000))
dns_port=8600 upstream_port='' target_port='' closed_port=''
pick_port() { # VARIABLE: sets it to a free port
  while [ -n "$(ss -Hlntu "sport = :$next_port")" ]; do next_port=$((next_port + 1)); done
  printf -v "$1" %d "$next_port"
  next_port=$((next_port + 1))
}

. "$repo/contrib/test/downstreams/queries.sh"
. "$repo/contrib/test/downstreams/muster.sh"
. "$repo/contrib/test/downstreams/checks.sh"
. "$repo/contrib/test/downstreams/resolvers.sh"
. "$repo/contrib/test/downstreams/setup.sh"
. "$repo/contrib/test/downstreams/ttl.sh"

lines_not_in_manual() { grep -Ev '^(#|//)' "$1" | matches -vFx -f contrib/docs/use/resolver.md; }
who=use/resolver.md
for file in unbound/consul.conf bind/consul.conf bind/options.conf dnsmasq/consul.conf systemd-resolved/consul.conf; do
  expect "shows contrib/$file" '' lines_not_in_manual "contrib/$file"
done

pick_port upstream_port
pick_port target_port
pick_port closed_port
[ -n "$isolated" ] || pick_port dns_port
spawn upstream dnsmasq -k -u root --pid-file= --log-facility=- -C /dev/null --no-resolv --no-hosts \
  --bind-interfaces --listen-address=127.0.0.1 --port="$upstream_port" --local=/#/ --host-record=db.example.net,198.51.100.7
start_backend
start_muster muster "$dns_port"
resolvers+=("muster:127.0.0.1:$dns_port")
start_unbound
start_named bind-forwarder 'dnssec-validation no;' consul.conf reverse.conf
start_named bind-validating 'dnssec-validation auto;' consul.conf reverse.conf
start_dnsmasq
if [ -n "$isolated" ]; then
  start_muster muster-53 53
  muster_53_pid=$!
  start_named bind-static-stub 'port 53; dnssec-validation auto;' static-stub.conf
  start_named bind-static-stub-strict 'port 53; dnssec-validation no; qname-minimization strict;' static-stub.conf
  resolv_conf 127.0.0.1
  own_etc # start_resolved would otherwise hide the next mount
  mount --bind "$tmp/resolv.conf" /etc/resolv.conf
  start_resolved
else
  skip 'getaddrinfo by resolv.conf, BIND static-stub, systemd-resolved: they need port 53, and this machine allows no namespaces'
fi

# each FUNCTION ARGUMENT...: runs FUNCTION against every resolver, and getent_FUNCTION against getaddrinfo.
each() {
  local function=$1 one port server; shift
  for one in "${resolvers[@]}"; do
    IFS=: read -r who server port <<<"$one"
    "$function" "$@"
  done
  [ -n "$isolated" ] || return 0
  who=resolv.conf
  resolv_conf 127.0.0.1
  "getent_$function" "$@"
  [[ " ${resolvers[*]}" == *' systemd-resolved:'* ]] || return 0
  who='resolv.conf, systemd-resolved'
  resolv_conf 127.0.0.53
  "getent_$function" "$@"
}
each checks
# Resolvers now cache negative answers. These must not hide other names.
set_ttl 60
each negatives ', TTL 60'
each aliases ', TTL 60'
set_ttl 0
test_cache_settings
test_resolver_setup
who=unbound
expect 'never disables 0x20 case randomization' '' matches -i -m1 capsforid "$tmp/unbound.log"

[ "$known_faults" = 0 ] || echo "$known_faults known faults"
summarize
