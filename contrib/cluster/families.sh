#!/usr/bin/env bash
# Runs a cluster of IPv4-only, IPv6-only and dual-stack hosts, migrates it to IPv6, and disconnects hosts.
#
#   contrib/cluster/families.sh
#
# Each host is a network namespace with an agent and a service. The servers a, b and c are dual-stack. The client "four" has only
# IPv4, and "six" only IPv6. From a, four and six, the script queries the service's addresses, its SRV records with their targets,
# and the PTR records, over every usable address. It also connects to each returned address. It does so
#
#   1. while the servers advertise IPv4 addresses,
#   2. after a rolling restart in which they advertise IPv6 addresses,
#   3. after b has lost its IPv4 address,
#   4. after four has got another address while its agent runs.
#
# Then a client and the leader each hang with open connections, and each silently lose their network.
# The script prints how long the others kept returning them. It sets session_node_grace to 0, because the service's port
# still accepts connections while its agent hangs.
#
# It exits with 1 if an answer is missing after 60 s or stale after 4 s, or if an agent logs that the network is misconfigured.
# It takes a minute and needs root. Without network namespaces it reports a skip.
# MUSTER names a binary to use instead of a build of this tree. After a failure, the last line says where data and logs are kept.
. "$(dirname "$0")/../test/lib.sh"
require ip:iproute2 dig:bind9-dnsutils curl:curl
keep_logs=yes
setup ''

net="fam-$$" # prefix of the namespaces, so that concurrent runs do not collide
hosts=(a b c four six)
declare -A number=([a]=1 [b]=2 [c]=3 [four]=4 [six]=6) pid=()

remove_namespaces() {
  crash_all
  for h in "${hosts[@]}" net; do ip netns del "$net-$h" 2>/dev/null; done
}
at_exit remove_namespaces
if ! error=$(ip netns add "$net-net" 2>&1) || ! error=$(nsenter --net="/run/netns/$net-net" ip link add br0 type bridge 2>&1); then
  skip "IPv4 and IPv6 hosts: cannot create network namespaces: $error"
  exit 0
fi

on() {
  local host=$1
  shift
  nsenter --net="/run/netns/$net-$host" "$@"
}

v4() { echo "10.99.0.${number[$1]}"; }
v6() { echo "fd00:99::${number[$1]}"; }

on net ip link set br0 up
for h in "${hosts[@]}"; do
  ip netns add "$net-$h"
  ip link add eth0 netns "$net-$h" type veth peer name "to-$h" netns "$net-net"
  on net ip link set "to-$h" master br0 up
  [ "$h" != four ] || on "$h" sh -c 'echo 1 >/proc/sys/net/ipv6/conf/all/disable_ipv6'
  on "$h" ip link set lo up
  on "$h" ip link set eth0 up
  [ "$h" = six ] || on "$h" ip addr add "$(v4 "$h")/24" dev eth0
  [ "$h" = four ] || on "$h" ip addr add "$(v6 "$h")/64" dev eth0 nodad
done

# Agents that bind all addresses need certificates and a gossip key.
(cd "$tmp" && "$MUSTER" tls ca create && "$MUSTER" tls cert create -server && "$MUSTER" tls cert create -client) >/dev/null 2>&1
key=$("$MUSTER" keygen)

# start HOST JSON-MEMBERS: starts the agent of a host with additional configuration.
start() {
  local host=$1 role=client
  if [[ $host = [abc] ]]; then role=server; fi
  cat >"$tmp/$host.json" <<EOF
{
  "node_name": "$host", "data_dir": "$tmp/$host", "encrypt": "$key", "bind_addr": "::", "client_addr": "::", $2
  "ca_file": "$tmp/muster-agent-ca.pem", "verify_incoming": true, "verify_outgoing": true,
  "cert_file": "$tmp/dc1-$role-consul-0.pem", "key_file": "$tmp/dc1-$role-consul-0-key.pem",
  "leave_on_terminate": false, "session_node_grace": "0s", "service": {"name": "web", "port": 8500}
}
EOF
  spawn "$host" nsenter --net="/run/netns/$net-$host" "$MUSTER" agent -config-file "$tmp/$host.json"
  pid[$host]=$!
}

resolve() { # HOST SERVER NAME TYPE
  on "$1" dig +short +time=1 +tries=2 -p 8600 "@$2" "$3" "$4" | grep -v '^;' | sort
}

lines() { printf '%s\n' "$@" | sort; }

# first_problem CLIENT v4|v6 AGENT-ADDRESS HOST...: prints the first wrong answer that a client gets for these hosts, or nothing.
first_problem() {
  local client=$1 family=$2 server=$3 type=A want got target h
  shift 3
  [ "$family" = v4 ] || type=AAAA
  want=$(lines "$(for h in "$@"; do "$family" "$h"; done)")
  got=$(resolve "$client" "$server" web.service.consul "$type")
  [ "$got" = "$want" ] || { echo "web has $type ${got//$'\n'/ }, want ${want//$'\n'/ }"; return; }
  got=$(for target in $(resolve "$client" "$server" web.service.consul SRV | awk '{print $4}'); do resolve "$client" "$server" "$target" "$type"; done | sort)
  [ "$got" = "$want" ] || { echo "the targets of web's SRV records have $type ${got//$'\n'/ }, want ${want//$'\n'/ }"; return; }
  got=$(on "$client" dig +noall +additional +time=1 -p 8600 "@$server" web.service.consul SRV | awk -v type="$type" '$4 == type {print $5}' | sort)
  [ "$got" = "$want" ] || { echo "web's SRV answer has the additional $type ${got//$'\n'/ }, want ${want//$'\n'/ }"; return; }
  for h in "$@"; do
    got=$(on "$client" dig +short +time=1 -p 8600 "@$server" -x "$("$family" "$h")")
    [ "$got" = "$h.node.dc1.consul." ] || { echo "$("$family" "$h") is ${got:-unnamed}, want $h"; return; }
  done
  for h in $want; do
    [[ $h != *:* ]] || h="[$h]"
    on "$client" curl -gsf -m 2 -o /dev/null "http://$h:8500/v1/status/leader" || { echo "nothing answers at $h"; return; }
  done
}

# await_answers PHASE CLIENT...: waits until each CLIENT, which is the arguments of first_problem in one word, has no problem.
await_answers() {
  local client
  for client in "${@:2}"; do
    # shellcheck disable=SC2086 # these are several words
    poll 60 '' first_problem $client || fail "$1: on ${client%% *}, $got"
  done
}

# check_all PHASE IPV4-HOSTS IPV6-HOSTS: queries from every kind of client over all its address families.
check_all() {
  await_answers "$1" "four v4 127.0.0.1 $2" "four v4 $(v4 a) $2" "six v6 ::1 $3" "six v6 $(v6 a) $3" \
    "a v4 127.0.0.1 $2" "a v6 ::1 $3" "a v4 $(v4 four) $2" "a v6 $(v6 six) $3"
  echo "$1: clients of IPv4, IPv6 and both get all answers"
}

for h in a b c; do
  start "$h" "\"server\": true, \"bootstrap_expect\": 3, \"advertise_addr_ipv6\": \"$(v6 "$h")\", \"retry_join\": [\"$(v4 a)\", \"$(v4 b)\"],"
done
start four "\"retry_join\": [\"$(v4 a)\", \"$(v4 b)\"],"
start six "\"retry_join\": [\"$(v6 a)\", \"$(v6 b)\"],"
check_all 'servers advertise IPv4 addresses' 'a b c four' 'a b c six'

for h in a b c; do
  stop "${pid[$h]}"
  start "$h" "\"server\": true, \"bootstrap_expect\": 3, \"advertise_addr_ipv4\": \"$(v4 "$h")\", \"retry_join\": [\"$(v6 a)\", \"$(v6 b)\"],"
  await_answers "$h moved" 'four v4 127.0.0.1 a b c four' 'six v6 ::1 a b c six'
done
check_all 'servers advertise IPv6 addresses' 'a b c four' 'a b c six'

stop "${pid[b]}"
on b ip addr del "$(v4 b)/24" dev eth0
start b "\"server\": true, \"bootstrap_expect\": 3, \"retry_join\": [\"$(v6 a)\", \"$(v6 c)\"],"
check_all 'b has no IPv4 any more' 'a c four' 'a b c six'

on four ip addr del "$(v4 four)/24" dev eth0
number[four]=14
on four ip addr add "$(v4 four)/24" dev eth0
check_all 'four has a new address' 'a c four' 'a b c six'

# omits AGENT-HOST ADDRESS: succeeds if an agent answers for web without the address.
omits() {
  local answer
  answer=$(on "$1" dig +time=1 +tries=1 -p 8600 @127.0.0.1 web.service.consul SRV) || return 1
  has 'status: NOERROR' <<<"$answer" && ! has -wF "$2" <<<"$answer"
}

# measure_removal WHAT HOST COMMAND...: runs a command that breaks a host, and waits until no other agent returns the host.
measure_removal() {
  local what=$1 host=$2 address started took h
  shift 2
  address=$(v6 "$host")
  [ "$host" != four ] || address=$(v4 four)
  started=$(now_ms)
  "$@"
  for h in "${hosts[@]}"; do
    [ "$h" != "$host" ] || continue
    until omits "$h" "$address"; do
      took=$(($(now_ms) - started))
      ((took < 4000)) || fail "$what: $h still returns it after $took ms"
      sleep 0.02
    done
  done
  echo "$what: removed from all answers after $(($(now_ms) - started)) ms"
}

await_recovery() { await_answers "$1 is back" 'four v4 127.0.0.1 a c four' 'six v6 ::1 a b c six'; }

# leader prints the leader's host, as the client six knows it.
leader() {
  local h
  await_match 30 'a leader' '*fd00:99::*' on six curl -gsf -m 5 'http://[::1]:8500/v1/status/leader' >/dev/null
  for h in a b c; do [[ $got != *"$(v6 "$h")]"* ]] || echo "$h"; done
}

hang() {
  measure_removal "the agent on $1 hangs" "$1" kill -STOP "${pid[$1]}"
  kill -CONT "${pid[$1]}"
  await_recovery "$1"
}
disconnect() {
  measure_removal "the host $1 loses its network" "$1" on net ip link set "to-$1" down
  on net ip link set "to-$1" up
  await_recovery "$1"
}
hang six
hang "$(leader)"
disconnect four
disconnect "$(leader)"

has_no -H misconfigured "$tmp"/*.log || fail 'an agent reports a misconfigured network'
echo "passed in ${SECONDS}s"
