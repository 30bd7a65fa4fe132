#!/usr/bin/env bash
# Checks which address an agent takes on hosts with real links, routes and leases.
#
#   contrib/test/addresses.sh [MUSTER-BINARY]
#
# Each host is a network namespace. The script's own namespace is their switch and their router, and has no way out.
# No host has a bind_addr, unless a message asks for it. The rules are in reference/addresses.md, "The host's address". Go tests cover them
# with a described host, so this script covers what the kernel tells: the kinds of links, the flags of addresses, and the
# address at which a route starts.
#
# It takes a minute and needs root. Without network namespaces it reports a skip.
. "$(dirname "$0")/lib.sh"
require ip:iproute2 dig:bind9-dnsutils curl:curl jq:jq
setup "$@"
if ! isolate --net --mount; then
  skip 'the addresses of hosts: cannot create network namespaces'
  exit 0
fi

# The names of the namespaces are private to this run, and end with it.
mkdir -p /run/netns
mount -t tmpfs netns /run/netns

declare -A pid=()
servers=(a b c)
declare -A lan=([a]=10.99.0.1 [b]=10.99.0.2 [c]=10.99.0.3)

# --- Hosts

on() { nsenter --net="/run/netns/$1" "${@:2}"; }

# set_sysctl HOST PATH VALUE: PATH is below /proc/sys/net.
set_sysctl() { on "$1" tee "/proc/sys/net/$2" <<<"$3" >/dev/null; }

# plug HOST LINK NETWORK: connects a new link of a host to a bridge of the router. The link has no address yet.
plug() {
  ip link add "$1-$2" type veth peer name "$2" netns "$1"
  ip link set "$1-$2" master "$3" up
  on "$1" ip link set "$2" up
  await 30 "$2 of $1 is up" is_up "$1" "$2"
}
is_up() { on "$1" ip -json link show "$2" | jq -e '.[0].operstate == "UP"'; }

# add_bridge HOST NAME ADDRESS: adds a bridge with one running container, as an engine does.
add_bridge() {
  on "$1" ip -batch - <<EOF
link add $2 type bridge
addr add $3/16 dev $2
link add v-$2 type veth peer name c-$2
link set v-$2 master $2 up
link set c-$2 up
link set $2 up
EOF
}

# new_host HOST NETWORK: a host with Docker, whose eth0 has no address yet.
new_host() {
  ip netns add "$1"
  on "$1" ip link set lo up
  plug "$1" eth0 "$2"
  add_bridge "$1" docker0 172.17.0.1
  mkdir "$tmp/$1.d"
  echo '{"leave_on_terminate": false}' >"$tmp/$1.d/local.json"
}

# lease HOST ADDRESS [LINK]: adds an address that expires, and a default route, as a DHCP client does.
lease() {
  on "$1" ip addr add "$2/24" dev "${3:-eth0}" valid_lft 3600 preferred_lft 3600
  on "$1" ip route replace default via "${2%.*}.254"
}
release() { on "$1" ip -4 addr flush dev eth0; }

# --- Agents

# set_up HOST COMMAND FLAG...: runs init or enroll. Its JSON goes to $tmp/HOST.json, and its messages to $tmp/HOST.said.
set_up() {
  on "$1" "$MUSTER" "$2" -config-dir "$tmp/$1.d" -data-dir "$tmp/$1" -node "$1" -format json "${@:3}" >"$tmp/$1.json" 2>"$tmp/$1.said"
}
init() { set_up "$1" init "${@:2}" || fail "init on $1: $(<"$tmp/$1.said")"; }

# enroll HOST FIRST-SERVER Server|Client
enroll() {
  MUSTER_INVITATION=$(jq -er ".$3Invitation" "$tmp/$2.json") set_up "$1" enroll || fail "enroll on $1: $(<"$tmp/$1.said")"
}

# said HOST TEXT: the last init or enroll of a host has printed the text.
said() { await_match 0 "$1 says: $2" "*$2*" cat "$tmp/$1.said"; }

start() {
  spawn "$1" nsenter --net="/run/netns/$1" "$MUSTER" agent -config-dir "$tmp/$1.d"
  pid[$1]=$!
}

# readiness HOST: prints an HTTP status.
readiness() { on "$1" curl -so /dev/null -m 10 -w '%{http_code}' 127.0.0.1:8500/v1/health/ready; }
ready() { await_match 90 "$1 is ready" 200 readiness "$1"; }

# admin HOST COMMAND...: runs a command of muster with the management token.
admin() { MUSTER_HTTP_TOKEN_FILE=$tmp/a.d/tokens/management.token on "$1" "$MUSTER" "${@:2}"; }

# query HOST NAME [TYPE]: prints a host's answer for NAME.consul.
query() { on "$1" dig @127.0.0.1 -p 8600 +short +tries=1 +time=5 "$2.consul" "${@:3}"; }

# gives HOST NAME ADDRESSES [TYPE]: waits for an answer. ADDRESSES are sorted, and joined by spaces.
gives() { await_match 90 "$1 gives $3 for $2" "$3" one_line query "$1" "$2" "${@:4}"; }

# --- The router

echo 1 >/proc/sys/net/ipv4/ip_forward
for network in lan:10.99.0.254 other:10.98.0.254 public:198.51.100.254; do
  ip link add "${network%:*}" type bridge
  ip addr add "${network#*:}/24" dev "${network%:*}"
  ip link set "${network%:*}" up
done

step 'init beside docker0, the bridge of a Compose project, and floating addresses'
# Without a default route, only the kinds of the addresses decide.
new_host a lan
add_bridge a br-0123456789 172.18.0.1
on a ip addr add "${lan[a]}/24" dev eth0
on a ip addr add 10.99.0.100/24 dev eth0
on a ip addr add 10.99.0.101/32 dev eth0
on a ip addr add 10.53.53.53/32 dev lo
init a
said a "the address ${lan[a]},"
on a ip route add default via 10.99.0.254
start a
ready a
gives a consul.service "${lan[a]}"

step 'two more servers and a client enroll'
# They get their votes during the next steps.
for host in b c; do
  new_host $host lan
  lease $host "${lan[$host]}"
  enroll $host a Server
  start $host
done
new_host web lan
echo '{"service": {"name": "web"}}' >"$tmp/web.d/web.json"
lease web 10.99.0.11
enroll web a Client
start web

step 'a real tie asks for -bind'
new_host tie lan
plug tie eth1 other
on tie ip addr add 10.99.0.9/24 dev eth0
on tie ip addr add 10.98.0.9/24 dev eth1
! set_up tie init || fail "init has chosen in a tie: $(<"$tmp/tie.said")"
for text in 10.99.0.9 10.98.0.9 -bind; do said tie $text; done
init tie -bind 10.98.0.9

step 'enroll with only a public address'
new_host far public
lease far 198.51.100.5
enroll far a Client
said far 'the address 198.51.100.5,'
start far
gives a far.node 198.51.100.5

step 'a temporary IPv6 address is not chosen'
for n in 1 2; do
  new_host six$n lan
  set_sysctl six$n ipv6/conf/eth0/accept_dad 0
  set_sysctl six$n ipv6/conf/eth0/use_tempaddr 2
  on six$n ip addr add fd00:99::$n/64 dev eth0 mngtmpaddr nodad valid_lft 3600 preferred_lft 3600
done
# sends_from_temporary HOST PEER: the kernel prefers a temporary address, so the route alone gives the wrong one.
sends_from_temporary() {
  local from
  from=$(on "$1" ip -json route get "$2" | jq -er '.[0].prefsrc') && on "$1" ip -6 addr show temporary | has -F " $from/"
}
await 30 'six1 has a temporary address' sends_from_temporary six1 fd00:99::2
await 30 'six2 has a temporary address' sends_from_temporary six2 fd00:99::1
init six1
said six1 'the address fd00:99::1,'
start six1
ready six1
enroll six2 six1 Client
said six2 'the address fd00:99::2,'
start six2
gives six1 six2.node fd00:99::2 AAAA
stop "${pid[six1]}" "${pid[six2]}"

step 'three servers boot before their leases'
await_match 90 'three servers vote' 'a b c' one_line voters admin a
for host in "${servers[@]}" web; do gives "$host" consul.service "${lan[a]} ${lan[b]} ${lan[c]}"; done
stop "${pid[a]}" "${pid[b]}" "${pid[c]}"
for host in "${servers[@]}"; do
  release "$host"
  start "$host"
done

# note_answers records what each host gives for the servers now. A server that restarts at its address may not answer.
note_answers() {
  local host
  for host in "${servers[@]}" web; do query "$host" consul.service >>"$tmp/answers" || true; done
}
for host in "${servers[@]}"; do
  await_match 90 "$host answers from its saved copy" "${lan[$host]}" query "$host" "$host.node"
  await_match 90 "$host is not ready" '5??' readiness "$host"
done
note_answers

# serves HOST: like ready, and records the answers on the way.
serves() {
  note_answers
  [ "$(readiness "$1")" = 200 ]
}
lease c "${lan[c]}"
lease b "${lan[b]}"
await 90 'b and c elect a leader' serves b
lease a "${lan[a]}"
await 90 'a joins them' serves a
await 90 'a write' admin a kv put booted yes
for host in "${servers[@]}" web; do gives "$host" consul.service "${lan[a]} ${lan[b]} ${lan[c]}"; done
note_answers
noted() { grep '^[^;]' "$tmp/answers" | sort -u; } # lines with a semicolon are the errors of dig
await_match 0 'no host has given another address' "${lan[a]} ${lan[b]} ${lan[c]}" one_line noted

step 'a running client gets a new lease'
release web
lease web 10.99.0.12
gives a web.service 10.99.0.12
ready web

step "another address stands in, until the client's own is back"
plug web eth1 other
lease web 10.98.0.12 eth1
release web
gives a web.service 10.98.0.12
lease web 10.99.0.12
gives a web.service 10.99.0.12

step 'two machines have the same address behind NAT, as under Vagrant'
for n in 1 2; do
  ip link add nat$n up type bridge
  new_host box$n nat$n
  lease box$n 10.0.2.15
  plug box$n eth1 lan
  on box$n ip addr add 10.99.0.2$n/24 dev eth1
done
init box1
for text in 'the address 10.0.2.15,' 'also has 10.99.0.21' -bind; do said box1 "$text"; done
start box1
ready box1
! MUSTER_INVITATION=$(jq -er .ClientInvitation "$tmp/box1.json") set_up box2 enroll || fail 'box2 has enrolled through NAT'
said box2 'points at this host itself'

# These are the steps that both commands print.
echo '{"bind_addr": "10.99.0.21"}' >"$tmp/box1.d/host.json"
stop "${pid[box1]}"
start box1
gives box1 consul.service 10.99.0.21
at_box1() { MUSTER_HTTP_TOKEN_FILE=$tmp/box1.d/tokens/management.token on box1 "$MUSTER" "$@"; }
at_box1 invite create | grep -o 'muster1_\S*' | set_up box2 enroll || fail "enroll on box2: $(<"$tmp/box2.said")"
said box2 'the address 10.99.0.22,'

step 'an only server without a network keeps its services'
release box1
on box1 ip -4 addr flush dev eth1
await 30 'box1 misses its address' grep -q 'cannot follow' "$tmp/box1.log"
at_box1 services register -name before -address 127.0.0.1
gives box1 before.service 127.0.0.1
stop "${pid[box1]}"
start box1
await 30 'a registration' at_box1 services register -name after -address 127.0.0.1
for name in before after; do gives box1 $name.service 127.0.0.1; done
stop "${pid[box1]}"

step 'all servers move to other links and networks, and meet by a name'
stop "${pid[a]}" "${pid[b]}" "${pid[c]}"
echo '127.0.0.1 localhost' >"$tmp/hosts"
mount --bind "$tmp/hosts" /etc/hosts # only in this script's mount namespace
for host in "${servers[@]}"; do
  subnet=10.97.${lan[$host]##*.}
  ip addr add "$subnet.254/24" dev other
  on "$host" ip link del eth0
  plug "$host" ens5 other
  lease "$host" "$subnet.1" ens5
  echo "$subnet.1 servers" >>"$tmp/hosts"
  echo '{"retry_join": ["servers"], "retry_interval": "1s"}' >"$tmp/$host.d/join.json"
done
for host in "${servers[@]}"; do start "$host"; done
await 90 'a write' admin a kv put moved yes
gives a consul.service '10.97.1.1 10.97.2.1 10.97.3.1'

step passed
