#!/usr/bin/env bash
# Measures the source of Kubernetes at 1,000 and 10,000 endpoints, in Services of 10, against a real API server.
# Usage: contrib/bench/kubernetes.sh [MUSTER-BINARY]
#
# "first copy" is the time from the agent's start until another agent has all instances. "delay" is the time from the
# request that makes a pod unready until another agent's DNS leaves it out; the target is 500 ms. Memory is resident,
# and is compared with that of a client without the source.
. "$(dirname "$0")/../test/lib.sh"
. "$repo/contrib/test/kubernetes/lib.sh"
prepare "$@"

start_api prod
start_muster
await_api prod
start_controller
kube prod create namespace shop >/dev/null
drive node n1 203.0.113.1 2001:db8::1
create_token prod 'service_prefix "shop-" { policy = "write" }'
enroll_pod pod
echo "kubernetes { cluster = \"prod\", kubeconfig = \"$tmp/admin-prod.yaml\", acl_token_file = \"$tmp/prod.token\", namespaces = { shop = [\"shop-*\"] } }" >pod.d/agent.hcl

holds() { http vm 'agent/metrics?format=prometheus' | awk -v want="$1" '$1 == "muster_catalog_rows{table=\"instances\"}" {found = $2 >= want} END {exit !found}'; }
resident() { awk '$1 == "VmRSS:" {print int($2 / 1024)}' "/proc/${pid[$1]}/status"; }
cpu_ms() { awk -v tick="$(getconf CLK_TCK)" '{print ($14 + $15) * 1000 / tick}' "/proc/${pid[$1]}/stat"; }

format='%9s  %13s  %10s  %21s  %11s  %18s\n'
# shellcheck disable=SC2059 # one format for all rows
row() { printf "$format" "$@"; }
row endpoints 'first copy ms' 'its CPU ms' 'delay ms: median, p99' 'source MiB' 'other client MiB'
for endpoints in 1000 10000; do
  drive fill $((endpoints / 10)) 10
  began=$(now_ms)
  start pod
  await 300 "$endpoints instances" holds $endpoints
  took=$(($(now_ms) - began)) cpu=$(cpu_ms pod)
  delay=$(drive delay "shop-delay-$endpoints")
  row $endpoints $took "$cpu" "${delay/ /, }" "$(resident pod)" "$(resident vm)"
  stop "${pid[pod]}"
  http vm catalog/deregister -X PUT -d '{"Node": "k8s-prod"}' -o /dev/null
done
