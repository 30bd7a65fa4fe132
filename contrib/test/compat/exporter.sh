#!/usr/bin/env bash
# Prometheus' exporter for Consul reads members, services and checks through a client agent.
. "$(dirname "$0")/client.sh"
go_install github.com/prometheus/consul_exporter/cmd/consul_exporter@v0.8.0
register '{"ID": "w1", "Name": "web", "Port": 80, "Check": {"TTL": "10m", "Status": "passing"}}' >/dev/null
spawn exporter "$tmp/bin/consul_exporter" --consul.server="http://$http" --web.listen-address="$net.3:9107"
has_metrics() {
  local text line
  text=$(curl -sf "http://$net.3:9107/metrics")
  for line in "$@"; do has -F "$line" <<<"$text" || return 1; done
}
all=('consul_up 1' 'consul_raft_leader 1' 'consul_raft_peers 1' 'consul_serf_lan_members 2' 'consul_catalog_services 2'
  'consul_catalog_service_node_healthy{node="compat-client",service_id="w1",service_name="web"} 1')
await 30 'the exporter sees the cluster' has_metrics "${all[@]}"
restart_client
await 30 'the exporter sees the cluster after a restart of the agent' has_metrics "${all[@]}"
echo 'consul_exporter: the cluster is up'
