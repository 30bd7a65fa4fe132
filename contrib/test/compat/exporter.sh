#!/usr/bin/env bash
# Prometheus' exporter for Consul reads members, services and checks through a client agent.
set -euo pipefail
cd "$(dirname "$0")"
# shellcheck source=client.sh disable=SC1091,SC2154
. ./client.sh
packages curl:curl
gotool github.com/prometheus/consul_exporter/cmd/consul_exporter@v0.8.0 consul_exporter
register '{"ID": "w1", "Name": "web", "Port": 80, "Check": {"TTL": "10m", "Status": "passing"}}' >/dev/null
"$tool" --consul.server="http://$http" --web.listen-address="$net.3:9107" >"$dir/exporter.log" 2>&1 &
also $!
shows() {
  local text line
  text=$(curl -sf "http://$net.3:9107/metrics")
  for line in "$@"; do grep -qF "$line" <<<"$text" || return 1; done
}
all=('consul_up 1' 'consul_raft_leader 1' 'consul_raft_peers 1' 'consul_serf_lan_members 2' 'consul_catalog_services 2'
  'consul_catalog_service_node_healthy{node="compat-client",service_id="w1",service_name="web"} 1')
until_ok 'the exporter sees the cluster' 30 shows "${all[@]}"
restart_client
until_ok 'after a restart of the agent' 30 shows "${all[@]}"
echo 'consul_exporter: the cluster is up'
