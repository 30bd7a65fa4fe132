#!/usr/bin/env bash
# Resolves muster's names through the resolvers that stand before it in the field, from Debian's
# packages, each set up with the snippets of contrib/. Usage: contrib/test/downstreams/run.sh MUSTER-BINARY
#
# Runs in namespaces of its own, where the network is a loopback and nothing else; where those
# cannot be made it runs on free ports of the host and says what it leaves out.
# shellcheck disable=SC1090,SC2034,SC2154 # one script with the files of downstreams.d
set -euo pipefail
export LC_ALL=C
inside='' backend=''
if [ "${1-}" = --inside ]; then inside=yes backend=$2; shift 2; fi
muster=$(realpath "$1")
cd "$(dirname "$0")/../../.."

# --- before the namespaces: packages and the program that probes watch

install_packages() {
  local pair need=() policy=''
  for pair in unbound:unbound named:bind9 dnsmasq:dnsmasq-base dig:bind9-dnsutils curl:curl ip:iproute2 unshare:util-linux; do
    command -v "${pair%%:*}" >/dev/null || need+=("${pair##*:}")
  done
  [ -e /usr/share/dns/root.key ] || need+=(dns-root-data)
  [ -e /lib/systemd/systemd-resolved ] || dpkg -s libsystemd-shared >/dev/null 2>&1 || need+=(libsystemd-shared)
  [ ${#need[@]} -eq 0 ] && return
  # The packages would start their daemons on this host.
  if [ ! -e /usr/sbin/policy-rc.d ]; then
    policy=/usr/sbin/policy-rc.d
    printf '#!/bin/sh\nexit 101\n' >$policy
    chmod +x $policy
  fi
  { apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${need[@]}"; } >&2 ||
    { rm -f $policy; return 1; }
  rm -f $policy
}

# unpack_resolved: systemd-resolved is unpacked, not installed: its package would take over /etc/resolv.conf.
unpack_resolved() {
  [ -e /lib/systemd/systemd-resolved ] && return
  cd "$tmp"
  fetch || { apt-get update -qq && fetch; } || { cd - >/dev/null; return 1; }
  dpkg -x systemd-resolved_*.deb resolved
  cd - >/dev/null
}
# unpack_networkmanager: with what it needs, as that would look after this host's links.
unpack_networkmanager() {
  mkdir -p "$tmp/nm/partial" "$tmp/nm/root/usr"
  apt-get install -qq -y --no-install-recommends --download-only -o Dir::Cache::archives="$tmp/nm" -o APT::Sandbox::User=root network-manager >&2 || return 1
  local deb
  for deb in "$tmp"/nm/*.deb; do [ ! -e "$deb" ] || dpkg -x "$deb" "$tmp/nm/root"; done
}
fetch() { apt-get download -qq -o APT::Sandbox::User=root systemd-resolved >&2; }

if [ -z "$inside" ]; then
  tmp=$(mktemp -d)
  trap 'rm -rf "$tmp"' EXIT
  install_packages
  unpack_resolved || true # said when it is to start
  unpack_networkmanager || true
  backend=$tmp/backend
  CGO_ENABLED=0 go build -o "$backend" ./contrib/example/backend
  if unshare -n -m true 2>/dev/null; then
    exec unshare -n -m "$0" --inside "$backend" "$muster"
  fi
else
  tmp=$(dirname "$backend")
  ip link set lo up
fi

# --- processes

pids=()
backend_pid=''
end() { # end PID...
  local pid
  for pid; do kill "$pid" 2>/dev/null || true; done
  for pid; do wait "$pid" 2>/dev/null || true; done
}
finish() {
  end ${pids[@]+"${pids[@]}"} $backend_pid
  [ ! -e "$tmp/resolved.pid" ] || kill "$(cat "$tmp/resolved.pid")" 2>/dev/null || true # of the systemctl of helper
  rm -rf "$tmp"
}
trap finish EXIT
trap 'exit 1' INT TERM

run() { # run NAME COMMAND...: in the background, its output in NAME.log
  local log=$tmp/$1.log; shift
  "$@" >"$log" 2>&1 &
  pids+=($!)
}
target_up() { "$backend" "127.0.0.1:$target_port" >>"$tmp/backend.log" 2>&1 & backend_pid=$!; }
target_down() { end "$backend_pid"; backend_pid=''; }

next=$((20000 + RANDOM % 9000))
dns_port=8600 upstream_port='' target_port='' closed_port=''
pick() { # pick VARIABLE: a port nobody listens on
  while [ -n "$(ss -Hlntu "sport = :$next")" ]; do next=$((next + 1)); done
  printf -v "$1" %d "$next"
  next=$((next + 1))
}

for part in queries muster checks resolvers setup; do
  . "contrib/test/downstreams/$part.sh"
done

# --- the run

who=resolver.md
for file in unbound/consul.conf bind/consul.conf bind/options.conf dnsmasq/consul.conf systemd-resolved/consul.conf; do
  is "shows contrib/$file" '' grep -vFx -f contrib/docs/resolver.md <(grep -Ev '^(#|//)' contrib/$file)
done

pick upstream_port
pick target_port
pick closed_port
[ -n "$inside" ] || pick dns_port
run upstream dnsmasq -k -u root --pid-file= --log-facility=- -C /dev/null --no-resolv --no-hosts \
  --bind-interfaces --listen-address=127.0.0.1 --port="$upstream_port" --local=/#/ --host-record=db.example.net,198.51.100.7
target_up
start_muster muster "$dns_port"
asked+=("muster:127.0.0.1:$dns_port")
start_unbound
start_named bind-forwarder 'dnssec-validation no;' consul.conf reverse.conf
start_named bind-validating "dnssec-validation auto; include \"$tmp/bind-validating/options.conf\";" consul.conf reverse.conf
start_dnsmasq
if [ -n "$inside" ]; then
  start_muster muster-53 53
  muster_53_pid=${pids[-1]}
  start_named bind-static-stub "port 53; dnssec-validation auto; include \"$tmp/bind-static-stub/options.conf\";" static-stub.conf
  start_named bind-static-stub-strict 'port 53; dnssec-validation no; qname-minimization strict;' static-stub.conf
  resolv_conf 127.0.0.1
  mount --bind "$tmp/resolv.conf" /etc/resolv.conf
  start_resolved
else
  skip 'getaddrinfo by resolv.conf, BIND static-stub, systemd-resolved: no namespaces can be made here, and they need port 53'
fi

each() { # each FUNCTION ARGUMENT...: by every resolver; getent_FUNCTION by getaddrinfo
  local function=$1 one port server; shift
  for one in "${asked[@]}"; do
    IFS=: read -r who server port <<<"$one"
    "$function" "$@"
  done
  [ -n "$inside" ] || return 0
  who=resolv.conf
  resolv_conf 127.0.0.1
  "getent_$function" "$@"
  [[ " ${asked[*]}" == *' systemd-resolved:'* ]] || return 0
  who='resolv.conf, systemd-resolved'
  resolv_conf 127.0.0.53
  "getent_$function" "$@"
}
each checks
# Now a resolver keeps what it was denied, and must not take it for more than it is.
keep 60
each negatives ', kept 60 s'
each aliases ', kept 60 s'
keep 0
helper
who=unbound
is '0x20 was never given up' '' grep -i -m1 capsforid "$tmp/unbound.log"

if [ "$failed" -gt 0 ]; then
  for log in "$tmp"/*.log; do
    printf -- '--- %s\n' "${log##*/}"
    { grep -v 'network unreachable' "$log" || true; } | tail -n 15
  done
fi
said="$passed passed, $failed failed"
[ "$known" -eq 0 ] || said+=", $known known faults"
[ "$skipped" -eq 0 ] || said+=", $skipped skipped"
echo "$said"
[ "$failed" -eq 0 ]
