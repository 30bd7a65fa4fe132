# shellcheck shell=bash disable=SC2034,SC2154 # one script with contrib/test/downstreams/run.sh
# The resolvers, each with the snippets of contrib/.

asked=() # NAME:ADDRESS:PORT of those that run
resolver() { # resolver NAME ADDRESS PORT: waits until it is up
  local server=$2 port=$3 got
  if within 30 "NOERROR $api" answer api.service.consul; then
    asked+=("$1:$2:$3")
  else
    who=$1
    verdict 'comes up' "NOERROR $api" "$got"
  fi
}
snippet() { sed "s/8600/$dns_port/" "contrib/$1"; }

start_unbound() {
  local port
  pick port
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
  run unbound unbound -d -c "$tmp/unbound.conf"
  resolver unbound 127.0.0.1 "$port"
}
start_named() { # start_named NAME OPTIONS SNIPPET...
  local name=$1 options=$2 port file; shift 2
  pick port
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
  $options
};
controls { };
include "$tmp/$name/consul.conf";
zone "example.net" { type forward; forward only; forwarders { 127.0.0.1 port $upstream_port; }; };
CONF
  run "$name" named -g -n 1 -c "$tmp/$name/named.conf"
  resolver "$name" 127.0.0.1 "$port"
}
start_dnsmasq() {
  local port
  pick port
  { snippet dnsmasq/consul.conf; snippet dnsmasq/reverse.conf; } >"$tmp/dnsmasq.conf"
  run dnsmasq dnsmasq -k -u root --pid-file= --log-facility=- -C "$tmp/dnsmasq.conf" --no-resolv --no-hosts \
    --stop-dns-rebind --bogus-priv --bind-interfaces --listen-address=127.0.0.1 --port="$port"
  resolver dnsmasq 127.0.0.1 "$port"
}
resolved_binary='' resolved_pid=''
start_resolved() {
  local binary=/lib/systemd/systemd-resolved file
  [ -e $binary ] || binary=$tmp/resolved$binary
  "$binary" --version >/dev/null 2>&1 || { skip 'systemd-resolved: the package could not be had, or does not run here'; return; }
  # It works only beside a link with an address, and as a user of its own.
  ip link add up0 type veth peer name up1 || { skip 'systemd-resolved: no link can be made'; return; }
  ip addr add 192.0.2.1/24 dev up0
  ip link set up0 up
  ip link set up1 up
  cp /etc/passwd /etc/group "$tmp"
  id systemd-resolve >/dev/null 2>&1 || {
    echo 'systemd-resolve:x:990:990::/:/usr/sbin/nologin' >>"$tmp/passwd"
    echo 'systemd-resolve:x:990:' >>"$tmp/group"
    mount --bind "$tmp/passwd" /etc/passwd
    mount --bind "$tmp/group" /etc/group
  }
  mount -t tmpfs none /run
  mkdir -p /run/systemd/resolve /run/systemd/resolved.conf.d
  chown systemd-resolve: /run/systemd/resolve
  for file in consul reverse; do snippet systemd-resolved/$file.conf >/run/systemd/resolved.conf.d/$file.conf; done
  chmod -R a+rX /run/systemd
  run systemd-resolved "$binary"
  resolved_binary=$binary resolved_pid=${pids[-1]}
  resolver systemd-resolved 127.0.0.53 53
}
resolv_conf() { printf 'nameserver %s\nsearch service.consul\n' "$1" >"$tmp/resolv.conf"; }
