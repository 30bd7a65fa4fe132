#!/usr/bin/env bash
# Prometheus scrapes real clusters in several ways, and evaluates the alert rules without their "for". No alert may fire
# while the clusters are healthy. MusterNoLeader must fire in every job once a datacenter has lost its quorum.
# Usage: contrib/test/alerts.sh [MUSTER-BINARY]
. "$(dirname "$0")/lib.sh"
require prometheus:prometheus dig:bind9-dnsutils curl:curl jq:jq ip:iproute2
setup "$@"
isolate --net || true # without namespaces, the random network keeps runs apart
net=$(random_net)

step 'dc1 has servers 1 to 3 and client 4, dc2 has server 5; server 6 is another cluster, which is also called dc1'
declare -A pid=()
echo '{"telemetry": {"consul_names": true}, "retry_interval": "1s", "retry_interval_wan": "1s"}' >"$tmp/agent.json"
agent() {
  start_agent "n$1" "$net.$1" -config-file "$tmp/agent.json" "${@:2}"
  pid[$1]=$!
}
for i in 1 2 3; do agent "$i" -server -bootstrap-expect 3 -retry-join "$net.1" -retry-join "$net.2"; done
agent 4 -retry-join "$net.1"
agent 5 -server -bootstrap-expect 1 -datacenter dc2 -retry-join-wan "$net.1"
agent 6 -server -bootstrap-expect 1
is "$net.1 $net.2 $net.3" dig_at "$net.4" consul.service.consul
is "$net.5" dig_at "$net.4" consul.service.dc2.consul
is true curl -s -X PUT -d blue "http://$net.4:8500/v1/kv/color"
await_match 30 'the client knows the leader' "\"$net.[123]:*" curl -s "http://$net.4:8500/v1/status/leader"
leader=${got#\""$net".} leader=${leader%%:*}
follower=$((leader % 3 + 1)) other=$(((leader + 1) % 3 + 1))

# targets HOST...: prints the hosts as a group of static_configs.
targets() { printf 'targets: [%s]' "$(printf "\"$net.%s:8500\"," "$@")"; }
sed '/^ *for: /d' contrib/prometheus/alerts.yml >"$tmp/alerts.yml"
cat >"$tmp/prometheus.yml" <<YML
global: {scrape_interval: 1s, scrape_timeout: 1s, evaluation_interval: 500ms}
rule_files: [alerts.yml]
scrape_configs:
  - {job_name: muster, static_configs: [{$(targets 1 2 3 4)}]}
  - {job_name: muster-follower, static_configs: [{$(targets "$follower")}]}
  - {job_name: muster-client, static_configs: [{$(targets 4)}]}
  - {job_name: muster-datacenters, static_configs: [{$(targets 1 2 3 5)}]}
  - job_name: muster-clusters
    static_configs: [{$(targets 4), labels: {cluster: a}}, {$(targets 6), labels: {cluster: b}}]
  # As written for Consul: only the Accept header asks for Prometheus' format.
  - {job_name: consul, metrics_path: /v1/agent/metrics, static_configs: [{$(targets 1 2 3 4)}]}
YML
spawn prometheus prometheus --config.file="$tmp/prometheus.yml" --storage.tsdb.path="$tmp/tsdb" --web.listen-address="$net.9:9090" \
  --scrape.discovery-reload-interval=100ms

promql() { curl -sSf "http://$net.9:9090/api/v1/query" --data-urlencode "query=$1"; }
value() { promql "$1" | jq -r '.data.result[].value[1]'; }
# series QUERY LABEL...: prints these labels of each series of the result.
series() { promql "$1" | jq -r '.data.result[].metric | [.[$ARGS.positional[]] // empty] | join("/")' --args "${@:2}"; }
rule_health() { curl -sSf "http://$net.9:9090/api/v1/rules" | jq -r '[.data.groups[].rules[] | .lastError // .health] | unique[]'; }
# panel TITLE JOB: prints the queries of the dashboard's panels whose title matches.
panel() {
  jq -r --arg title "$1" '.panels[] | select(.title | test($title)) | .targets[]?.expr' contrib/grafana/muster.json |
    sed "s/[$]job/$2/g; s/[$]instance/.*/g; s/[$]__rate_interval/1m/g"
}
jobs=(muster muster-follower muster-client muster-datacenters muster-clusters)

step healthy
# Rates need two samples. The recording rule shows that the rules have seen them.
is 16 value 'count(count_over_time(muster:was_leader[1m]) >= 4 and on (job, instance) count_over_time(muster_build_info[1m]) >= 2)'
is ok rule_health
is '' series 'ALERTS{alertname!="MusterStarved"}' alertname job instance # a busy machine rightly fires that one
for job in "${jobs[@]}"; do is 1 value "$(panel '^Leader$' "$job")"; done
panel . muster | while read -r expr; do promql "$expr" >/dev/null || fail "the dashboard's query $expr"; done
counts=('Services down' 'Services degraded' 'Unhealthy services' 'Failed agents' 'Critical checks' 'Services in panic mode.*')
for title in "${counts[@]}"; do is 0 value "$(panel "^$title$" muster)"; done
is 1 value "$(panel '^Failure tolerance$' muster)"
is 'n1 n2 n3 n4' series "$(panel '^Resident memory$' muster)" node

step "healthy, under Consul's names"
# These are the conditions of widespread alerts. Those on times depend on the machine's load.
is '' series '(consul_raft_peers < 3 or consul_autopilot_healthy != 1 or consul_autopilot_failure_tolerance < 1) and on (job) up{job="consul"}' __name__ instance
is 1 value 'sum(consul_server_isLeader{job="consul"})'
is 3 value 'count(consul_server_isLeader{job="consul"})'
is 3 value 'consul_raft_peers{job="consul"}'
is 1 value 'sum(consul_kvs_apply_count{job="consul"})'
# A busy machine may have had further elections, but each has at most one winner.
is 1 value 'sum(consul_raft_state_leader{job="consul"}) <= bool max(muster_raft_term{job="consul"}) - 1'
is 1 value 'count(consul_raft_leader_lastContact{job="consul", quantile="0.9"} > 0 and ignoring (quantile)
  (consul_server_isLeader == 1 and consul_raft_state_leader > 0 and consul_raft_state_candidate > 0))'
is 1 value 'count(consul_raft_leader_lastContact{job="consul", quantile="0.9"} >= 0)'
is n4 series 'consul_dns_domain_query_count{job="consul"} > 0' node

step 'dc1 loses its quorum'
no_leader() { series 'ALERTS{alertname="MusterNoLeader", job!="consul"}' job cluster datacenter; }
crash "${pid[$leader]}" "${pid[$other]}"
is 'muster-client/dc1 muster-clusters/a/dc1 muster-datacenters/dc1 muster-follower/dc1 muster/dc1' no_leader
for job in "${jobs[@]}"; do is 0 value "$(panel '^Leader$' "$job")"; done
is "$net.$follower:8500" series 'consul_autopilot_healthy{job="consul"} == 0' instance

step 'dc1 loses its last server, and the alert of its job goes on'
crash "${pid[$follower]}"
is 1 value 'count(ALERTS{alertname="MusterDown", job="muster-follower"})'
is 'muster-client/dc1 muster-clusters/a/dc1 muster-datacenters/dc1 muster-follower/dc1 muster/dc1' no_leader
is ok rule_health
for title in "${counts[@]}"; do is -1 value "$(panel "^$title$" muster-follower) or on () vector(-1)"; done
crash_all
echo 'alerts test passed'
