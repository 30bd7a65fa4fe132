#!/usr/bin/env bash
# Measures the cost of ACLs: HTTP reads of a key with a token, compared with a server without ACLs.
#
#   contrib/bench/acl.sh [ROUNDS]      # default 7
#
# wrk reads one key over 32 connections for 3 s, alternating between the servers. The result is the median of the rounds' ratios.
# The target is at most 1.1. For the cost of ACLs in DNS, run: go test -run - -bench HitByToken ./dns
#
# wrk is installed from Debian if missing. MUSTER names a binary to measure instead of a build of this tree.
. "$(dirname "$0")/../test/lib.sh"
rounds=${1:-7}
require wrk:wrk
setup ''

token=$(cat /proc/sys/kernel/random/uuid)
declare -A acl=([1]='{}' [2]="{\"acl\": {\"enabled\": true, \"default_policy\": \"deny\", \"tokens\": {\"initial_management\": \"$token\"}}}")
for n in 1 2; do
  spawn "agent$n" "$MUSTER" agent -dev -bind 127.77.8.$n -client 127.77.8.$n -hcl "${acl[$n]}"
  await 30 'the first write' "$MUSTER" kv put -http-addr 127.77.8.$n:8500 -token "$token" key value
done
"$MUSTER" acl policy create -http-addr 127.77.8.2:8500 -token "$token" -name reads -rules 'key_prefix "k" { policy = "read" }' >/dev/null
reader=$("$MUSTER" acl token create -http-addr 127.77.8.2:8500 -token "$token" -policy-name reads | awk '/SecretID/{print $2}')

rate() { wrk -t1 -c32 -d3s -H "X-Consul-Token: $reader" "http://127.77.8.$1:8500/v1/kv/key" | awk '/Requests\/sec/{print $2}'; }
rate 1 >/dev/null
rate 2 >/dev/null
for _ in $(seq "$rounds"); do
  without=$(rate 1) with=$(rate 2)
  awk -v a="$without" -v b="$with" 'BEGIN {printf "%.0f reads/s without ACLs, %.0f with: %.3f\n", a, b, a / b}'
done | tee "$tmp/rounds"
awk '{print $NF}' "$tmp/rounds" | sort -n | awk '{v[NR] = $1} END {printf "a read with a token costs %.3f x one without ACLs\n", v[int((NR + 1) / 2)]}'
