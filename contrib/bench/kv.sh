#!/usr/bin/env bash
# Measures what programs do at the client agent of their host, beside the last release and Consul. It takes 3 minutes.
#
#   contrib/bench/kv.sh [-seconds 0.6] [-rounds 3] [-rows REGEXP]
#   contrib/bench/kv.sh -leader ...    keys at the leader, beside etcd; see kv/leader.sh
#
# Each program gets two clusters of three servers and two clients: an open one, and one with TLS, ACLs and encrypted
# gossip. The clusters take short turns, and each round has another leader. Results are the means of the rounds.
# The measurement begins after SETTLE seconds, 60 by default, because a client then collects garbage more often.
#
# MUSTER names a binary to measure instead of a build of this tree, and RELEASED one of the last release. Consul is
# $CONSUL, or comes from PATH or conda-forge. Either may be "none". Everything listens on loopback (Linux only).
[ "${1:-}" != -leader ] || exec "$(dirname "$0")/kv/leader.sh" "${@:2}"
. "$(dirname "$0")/../test/lib.sh"
case ${RELEASED:-} in '' | none) ;; *) RELEASED=$(realpath "$RELEASED") ;; esac
case ${CONSUL:-} in '' | none) ;; *) CONSUL=$(realpath "$CONSUL") ;; esac
require curl:curl jq:jq
setup ''
. contrib/test/lib/hosts.sh
at_exit crash_all
build ./contrib/bench/kv
CONSUL=${CONSUL:-$(conda_program consul)}
RELEASED=${RELEASED:-$(program_of_release "$last_release")}

# The functions start_... start the program $MUSTER on the hosts that they are given. The servers come first.

start_open() {
  local host
  for host in "${@:1:3}"; do configure "$host" role '"server": true, "bootstrap_expect": 3'; done
  for host; do
    configure "$host" local "\"node_name\": \"$host\", \"data_dir\": \"$tmp/$host\", \"disable_update_check\": true,
      \"bind_addr\": \"${ip[$host]}\", \"client_addr\": \"${ip[$host]}\",
      \"retry_join\": [\"${ip[$1]}\", \"${ip[$2]}\", \"${ip[$3]}\"], \"retry_interval\": \"1s\""
    start "$host"
  done
}

start_enrolled() {
  local host
  init "$1"
  start "$1"
  ready "$1"
  for host in "${@:2:2}"; do enroll "$host" "$servers"; done
  for host in "${@:4}"; do enroll "$host" "$clients"; done
  for host in "${@:2}"; do start "$host"; done
} >>"$tmp/enroll.log" 2>&1

# It uses the keys that Consul 1.7 also knows.
start_secured_consul() {
  local host key cert
  (cd "$tmp" && "$MUSTER" tls ca create && "$MUSTER" tls cert create -server && "$MUSTER" tls cert create -client) >/dev/null
  key=$("$MUSTER" keygen)
  management=$(</proc/sys/kernel/random/uuid)
  for host; do
    cert=$tmp/dc1-client-consul-0
    [[ $host != *-s? ]] || cert=$tmp/dc1-server-consul-0
    configure "$host" security "\"encrypt\": \"$key\",
      \"ca_file\": \"$tmp/consul-agent-ca.pem\", \"cert_file\": \"$cert.pem\", \"key_file\": \"$cert-key.pem\",
      \"verify_incoming\": true, \"verify_outgoing\": true, \"verify_server_hostname\": true,
      \"acl\": {\"enabled\": true, \"default_policy\": \"deny\", \"tokens\": {\"master\": \"$management\", \"agent\": \"$management\"}}"
  done
  start_open "$@"
}

net=$(random_net) clusters=()

# add_cluster PROGRAM SETUP BINARY FUNCTION
add_cluster() {
  local host hosts=("$1-$2"-{s1,s2,s3,c1,c2}) pids=''
  [ "$3" != none ] || return 0
  [ "$2" != open ] || echo "$1: $("$3" version | sed -n 1p)"
  for host in "${hosts[@]}"; do ip[$host]=$net.$((${#ip[@]} + 1)); done
  management=''
  MUSTER=$3 "$4" "${hosts[@]}"
  for host in "${hosts[@]}"; do pids+=${pids:+,}${pid[$host]}; done
  clusters+=("{\"Program\": \"$1\", \"Setup\": \"$2\", \"Management\": \"$management\", \"PIDs\": [$pids],
    \"Here\": \"${ip[$1-$2-c1]}\", \"Far\": \"${ip[$1-$2-c2]}\"}")
}

# is_complete HOST: its cluster has three voters and five healthy nodes.
is_complete() {
  api "$1" /v1/operator/raft/configuration | jq -e '[.Servers[] | select(.Voter)] | length == 3' &&
    api "$1" /v1/health/state/passing | jq -e '[.[] | select(.CheckID == "serfHealth")] | length == 5'
}

echo "machine: $(nproc) x $(sed -n 's/^model name.*: //p' /proc/cpuinfo | sed -n 1p), $(uname -sr), load average $(cut -d' ' -f1-3 /proc/loadavg)"
add_cluster muster open "$MUSTER" start_open
add_cluster released open "$RELEASED" start_open
add_cluster consul open "$CONSUL" start_open
add_cluster muster enrolled "$MUSTER" start_enrolled
add_cluster released enrolled "$RELEASED" start_enrolled
add_cluster consul enrolled "$CONSUL" start_secured_consul
supervise sleep "${SETTLE:-60}"
for cluster in "${clusters[@]}"; do
  name=$(jq -r '.Program + "-" + .Setup' <<<"$cluster")
  management=$(jq -r .Management <<<"$cluster")
  await 90 "the cluster $name starts" is_complete "$name-c1"
done
supervise "$tmp/build/kv" "$@" "${clusters[@]}"
