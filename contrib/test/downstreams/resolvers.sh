# shellcheck shell=bash disable=SC2034,SC2154 # part of run.sh
# The resolvers, each configured with the files of contrib.

resolvers=() # NAME:ADDRESS:PORT of the running resolvers
add_resolver() { # NAME ADDRESS PORT: waits until a resolver answers, and adds it to the list
  local server=$2 port=$3 who=$1 got
  expect_within 30 'starts' "NOERROR $api" answer api.service.consul
  [ "$got" != "NOERROR $api" ] || resolvers+=("$1:$2:$3")
}
snippet() { sed "s/8600/$dns_port/" "contrib/$1"; }

start_unbound() {
  local port
  pick_port port
  { snippet unbound/consul.conf; snippet unbound/reverse.conf; } >"$tmp/unbound-snippets.conf"
  cat >"$tmp/unbound.conf" <<CONF
server:
  directory: "$tmp"
  chroot: ""
  username: ""
  pidfile: ""
  use-syslog: no
  verbosity: 2
  interface: 127.0.0.1@$port
  qname-minimisation: yes
  qname-minimisation-strict: yes
  use-caps-for-id: yes
  harden-below-nxdomain: yes
  trust-anchor-file: "/usr/share/dns/root.key"
  private-address: 10.0.0.0/8
  domain-insecure: "example.net"
forward-zone:
  name: "example.net"
  forward-addr: 127.0.0.1@$upstream_port
include: "$tmp/unbound-snippets.conf"
remote-control:
  control-enable: no
CONF
  spawn unbound unbound -d -c "$tmp/unbound.conf"
  add_resolver unbound 127.0.0.1 "$port"
}
start_named() { # NAME OPTIONS SNIPPET...
  local name=$1 options=$2 port file; shift 2
  pick_port port
  mkdir -p "$tmp/$name"
  for file; do snippet "bind/$file"; done >"$tmp/$name/consul.conf"
  snippet bind/options.conf | sed 's/"consul";/& "10.in-addr.arpa"; "example.net";/' >"$tmp/$name/options.conf"
  cat >"$tmp/$name/named.conf" <<CONF
options {
  directory "$tmp/$name";
  listen-on port $port { 127.0.0.1; };
  listen-on-v6 { none; };
  pid-file none;
  session-keyfile none;
  recursion yes;
  include "$tmp/$name/options.conf";
  $options
};
controls { };
include "$tmp/$name/consul.conf";
zone "example.net" { type forward; forward only; forwarders { 127.0.0.1 port $upstream_port; }; };
CONF
  spawn "$name" named -g -n 1 -c "$tmp/$name/named.conf"
  add_resolver "$name" 127.0.0.1 "$port"
}
start_dnsmasq() {
  local port
  pick_port port
  { snippet dnsmasq/consul.conf; snippet dnsmasq/reverse.conf; } >"$tmp/dnsmasq.conf"
  spawn dnsmasq dnsmasq -k -u root --pid-file= --log-facility=- -C "$tmp/dnsmasq.conf" --no-resolv --no-hosts \
    --stop-dns-rebind --bogus-priv --bind-interfaces --listen-address=127.0.0.1 --port="$port"
  add_resolver dnsmasq 127.0.0.1 "$port"
}
resolved_pid=''
start_resolved() {
  local file
  "$resolved_binary" --version >/dev/null 2>&1 || { skip 'systemd-resolved: its package is unavailable, or it does not run here'; return; }
  prepare_resolved
  for file in consul reverse; do snippet systemd-resolved/$file.conf >/run/systemd/resolved.conf.d/$file.conf; done
  chmod -R a+rX /run/systemd
  spawn systemd-resolved "$resolved_binary"
  resolved_pid=$!
  add_resolver systemd-resolved 127.0.0.53 53
}
resolv_conf() { printf 'nameserver %s\nsearch service.consul\n' "$1" >"$tmp/resolv.conf"; }
