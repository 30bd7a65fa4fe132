# shellcheck shell=bash disable=SC2034,SC2154 # uses lib.sh, and shares variables with the caller
# A cluster from `muster init` and central resolvers, with the files of use/without-agent.md. Source it after setup.
# Each host is a network namespace. The script's own namespace is their switch and a laptop, and has no way out.
require unbound:unbound named:bind9 dnsmasq:dnsmasq-base dig:bind9-dnsutils curl:curl jq:jq ip:iproute2 nft:nftables \
  python3:python3 /usr/share/dns/root.key:dns-root-data
isolate --net --mount || fail 'this machine allows no namespaces'
. "$repo/contrib/test/lib/users.sh"
. "$repo/contrib/test/systemd/manual.sh"

guide=$repo/contrib/docs/use/without-agent.md
servers=(server1 server2 server3)
declare -A ip=() pid=()
nowhere=127.0.0.99 # the resolvers' forwarder for all other names

own_etc
mkdir -p /run/netns /etc/muster.d
mount -t tmpfs netns /run/netns
ip link add switch type bridge
ip addr add 10.0.0.200/24 dev switch
ip link set switch up

# --- Hosts

# on HOST COMMAND...: ip shows the host /etc/netns/HOST/muster.d as its /etc/muster.d.
on() { ip netns exec "$@"; }

# new_host HOST NUMBER
new_host() {
  ip[$1]=10.0.0.$2
  mkdir -p "/etc/netns/$1/muster.d"
  echo "nameserver $nowhere" >"/etc/netns/$1/resolv.conf"

  ip netns add "$1"
  ip link add name "$1" type veth peer name eth0 netns "$1"
  ip link set dev "$1" master switch up
  ip -n "$1" addr add "${ip[$1]}/24" dev eth0
  ip -n "$1" link set eth0 up
  ip -n "$1" link set lo up
}
unplug() { ip link set dev "$1" nomaster; }
plug() { ip link set dev "$1" master switch; }

# cut_off HOST: the host hears the resolvers, but no other agent.
cut_off() {
  on "$1" nft -f - <<<'table ip cut { chain input {
    type filter hook input priority 0; iifname eth0 ip saddr 10.0.0.1-10.0.0.99 drop; }; }'
}
reconnect() { on "$1" nft delete table ip cut; }

# --- The cluster

muster() { on "$1" "$MUSTER" "${@:2}"; }

# save HOST NAME: saves standard input among the agent's files, with the host's address filled in.
save() { sed "s/ADDRESS/${ip[$1]}/" >"/etc/netns/$1/muster.d/$2.json"; }

start() {
  spawn "$1" ip netns exec "$1" "$MUSTER" agent -config-dir /etc/muster.d
  pid[$1]=$!
}
ready() { await 60 "$1 is ready" on "$1" curl -fs 127.0.0.1:8500/v1/health/ready; }

# join HOST Server|Client
join() {
  jq -r ".$2Invitation" "$tmp/init.json" | muster "$1" enroll -node "$1" -data-dir "$tmp/$1" >>"$tmp/init.log" 2>&1
  start "$1"
  ready "$1"
}

# move_web ADDRESS: gives the instance of the client web1 this address.
move_web() {
  save web1 web <<<"{\"service\": {\"name\": \"web\", \"port\": 80, \"address\": \"$1\"}}"
  muster web1 reload >/dev/null
}

# give_servers NAME TEXT: saves the guide's JSON with this text on all servers, and reloads them.
give_servers() {
  local server
  for server in "${servers[@]}"; do
    block_with "$guide" json "$2" | save "$server" "$1"
    muster "$server" reload >/dev/null
  done
}

start_cluster() {
  local n
  for n in 1 2 3; do
    new_host "server$n" "$n"
    block_with "$guide" json '"addresses"' | save "server$n" dns
    save "server$n" domain <<<'{"alt_domain": "internal.example.com"}'
  done

  muster server1 init -node server1 -data-dir "$tmp/server1" -format json >"$tmp/init.json" 2>>"$tmp/init.log"
  start server1
  ready server1
  join server2 Server
  join server3 Server

  new_host web1 11
  join web1 Client
  move_web 10.0.0.11
  is "${servers[*]}" voters muster server1 >/dev/null
}

# --- Resolvers. Each takes its host and its part of the configuration, and validates DNSSEC.

start_dnsmasq() {
  echo "$2" >"$tmp/$1.conf"
  spawn "$1" ip netns exec "$1" dnsmasq -k -u root --pid-file= --log-facility=- --no-hosts --stop-dns-rebind \
    --dnssec -C /usr/share/dnsmasq-base/trust-anchors.conf -C "$tmp/$1.conf"
}

start_unbound() {
  cat >"$tmp/$1.conf" <<CONF
server:
  chroot: ""
  username: ""
  pidfile: ""
  use-syslog: no
  interface: ${ip[$1]}
  access-control: 10.0.0.0/24 allow
  private-address: 10.0.0.0/8
  trust-anchor-file: "/usr/share/dns/root.key"
forward-zone:
  name: "."
  forward-addr: $nowhere
$2
CONF
  spawn "$1" ip netns exec "$1" unbound -d -c "$tmp/$1.conf"
}

start_bind() {
  mkdir -p "$tmp/$1"
  cat >"$tmp/$1.conf" <<CONF
controls { };
options {
  directory "$tmp/$1";
  pid-file none;
  session-keyfile none;
  dnssec-validation auto;
  forward only;
  forwarders { $nowhere; };
  $(sed 's/"consul";/& "internal.example.com";/' contrib/bind/options.conf)
};
$2
CONF
  spawn "$1" ip netns exec "$1" named -g -n 1 -c "$tmp/$1.conf"
}

# start_parent HOST RECORDS: starts a BIND that has the zone example.com.
start_parent() {
  printf '%s\n' '@ 60 SOA ns admin 1 60 60 60 60' '@ NS ns' "ns A ${ip[$1]}" "$2" >"$tmp/$1.zone"
  start_bind "$1" "zone \"example.com\" { type primary; file \"$tmp/$1.zone\"; forwarders {}; };"
}

start_resolvers() {
  resolvers=(dnsmasq unbound bind delegation)
  local n
  for n in "${!resolvers[@]}"; do new_host "${resolvers[n]}" $((100 + n)); done

  start_dnsmasq dnsmasq "$(block_with "$guide" '' server=/consul/)"
  start_unbound unbound "$(block_with "$guide" '' stub-zone)"
  start_bind bind "$(block_with "$guide" '' 'type forward')"
  start_parent delegation "$(block_with "$guide" '' 'IN NS')"
}

# --- The laptop

# name_at RESOLVER SERVICE
name_at() {
  case $1 in
    delegation) echo "$2.service.internal.example.com." ;;
    *) echo "$2.service.consul." ;;
  esac
}

# through RESOLVER COMMAND...: runs a command whose resolv.conf names only this resolver.
through() {
  echo "nameserver ${ip[$1]}" >"$tmp/$1.resolv"
  # shellcheck disable=SC2016 # the inner shell expands them
  unshare --mount sh -ec 'mount --bind "$0" /etc/resolv.conf; exec "$@"' "$tmp/$1.resolv" "${@:2}"
}

# lookup RESOLVER SERVICE: prints the addresses that glibc finds.
lookup() { through "$1" getent ahosts "$(name_at "$1" "$2")" | awk '$2 == "STREAM" {print $1}'; }
