#!/usr/bin/env bash
# Prometheus evaluates the shipped rules with shortened waits. An ordinary day must fire nothing. Then services and
# recursors fail, maintenance is forgotten and all agents die, and each fault must fire its alert once.
# Usage: contrib/test/service_alerts.sh [MUSTER-BINARY]
. "$(dirname "$0")/lib.sh"
require prometheus:prometheus dig:bind9-dnsutils curl:curl jq:jq ip:iproute2 python3:python3
setup "$@"
. "$repo/contrib/test/systemd/manual.sh"
isolate --net || true # without namespaces, the random network keeps runs apart
net=$(random_net)
wait_seconds=20 # replaces every "for" but that of MusterServiceImpaired, which must outlast the ordinary day

step 'servers 1 to 3, client 4, and a recursor that takes 150 ms'
spawn recursor python3 -c '
import socket, sys, threading
s = socket.socket(type=socket.SOCK_DGRAM)
s.bind((sys.argv[1], 5300))
while True:
    query, client = s.recvfrom(512)
    threading.Timer(0.15, s.sendto, [query[:2] + b"\x81\x80" + query[4:], client]).start()' "$net.8"
recursor=$!
root=10000000-0000-4000-8000-000000000000 limited=20000000-0000-4000-8000-000000000000
cat >"$tmp/agent.json" <<JSON
{"retry_interval": "1s", "recursors": ["$net.8:5300"], "service": {"name": "muster", "port": 8500}, "leave_on_terminate": false,
 "acl": {"enabled": true, "default_policy": "allow", "tokens": {"initial_management": "$root"}}}
JSON
echo '{"server": true, "bootstrap_expect": 3, "autopilot": {"server_stabilization_time": "1s"}}' >"$tmp/server.json"
declare -A pid=()
agent() {
  local role=()
  [ "$1" = 4 ] || role=(-config-file "$tmp/server.json")
  start_agent "n$1" "$net.$1" -config-file "$tmp/agent.json" "${role[@]}" -retry-join "$net.1" -retry-join "$net.2"
  pid[$1]=$!
}
for i in 1 2 3 4; do agent "$i"; done
is "$net.1 $net.2 $net.3 $net.4" dig_at "$net.4" muster.service.consul

put() { curl -sSf -X PUT -H "X-Consul-Token: $root" -d "${2:-}" "http://$net.4:8500/v1/$1" >/dev/null; }
muster() { CONSUL_HTTP_ADDR=$net.4:8500 CONSUL_HTTP_TOKEN=$root "$MUSTER" "$@"; }
# deploy SERVICE-N...: registers instances at the client. As usual, they are critical before they pass.
deploy() {
  for id; do
    put agent/service/register "{\"ID\": \"$id\", \"Name\": \"${id%-*}\", \"Port\": 80, \"Check\": {\"TTL\": \"1h\"}}"
    put "agent/check/pass/service:$id"
  done
}
# find_leader sets $leader to the number of the leading server.
find_leader() {
  await_match 30 'the client knows the leader' "\"$net.[123]:*" curl -s "http://$net.4:8500/v1/status/leader"
  leader=${got#\""$net".} leader=${leader%%:*}
}
fail_checks() { for id; do put "agent/check/fail/service:$id"; done; }
await 30 'a policy' put acl/policy '{"Name": "limited", "Rules": "service \"db\" { policy = \"deny\" }"}'
put acl/token "{\"SecretID\": \"$limited\", \"Policies\": [{\"Name\": \"limited\"}]}"
deploy db-1 web-1 web-2 web-3 web-4 web-5 batch-1 batch-2

# Changes of leader keep their range: all restarts together must stay below the limit.
sed -E "/for: 30m/!s/^( *for:) .*/\1 ${wait_seconds}s/; /leader_changes/!s/\[[0-9]+m\]/[12s]/g" contrib/prometheus/alerts.yml >"$tmp/alerts.yml"
targets="http_sd_configs: [{url: 'http://$net.4:8500/v1/prometheus/sd?service=muster', refresh_interval: 5s}]"
cat >"$tmp/prometheus.yml" <<YML
global: {scrape_interval: 3s, scrape_timeout: 3s, evaluation_interval: 3s}
rule_files: [alerts.yml]
scrape_configs:
  - {job_name: muster, $targets}
  - {job_name: muster-limited, authorization: {credentials: $limited}, $targets}
  - job_name: ports
    http_sd_configs: [{url: 'http://$net.4:8500/v1/prometheus/sd?service=shop', refresh_interval: 5s}]
    relabel_configs:
$(block_with contrib/docs/use/monitoring.md yaml service_port_metrics)
YML
start_prometheus() {
  spawn prometheus prometheus --config.file="$tmp/prometheus.yml" --storage.tsdb.path="$tmp/tsdb" --web.listen-address="$net.9:9090" \
    --scrape.discovery-reload-interval=100ms --query.lookback-delta=15s
}
promql() { curl -sSf "http://$net.9:9090/api/v1/query" --data-urlencode "query=$1"; }
value() { promql "$1" | jq -r '.data.result[].value[1]'; }
# series QUERY LABEL...: prints these labels of each series of the result.
series() { promql "$1" | jq -r '.data.result[].metric | [.[$ARGS.positional[]] // empty] | join("/")' --args "${@:2}"; }
# panel TITLE JOB: prints the query of a panel of the dashboard.
panel() { jq -r --arg title "$1" '.panels[] | select(.title == $title).targets[0].expr' contrib/grafana/muster.json | sed "s/[$]job/$2/g"; }
# fires WANT QUERY LABEL...: like "is" for series, with time for an alert to fire.
fires() {
  poll $((2 * wait_seconds)) "$1" one_line series "${@:2}" || true
  is "$1" series "${@:2}"
}
start_prometheus
is 8 value 'sum(up)'
is 5 value 'max(muster_service_instances_in_dns{job="muster", service="web"})'
is "$net.4:8500" series 'muster_check_status{job="muster", check="service:web-1", service="web"} == 0' instance
is 3 value 'count(muster_service_status{job="muster", service="web"})'
is '' series '{job="muster-limited", service="db"}' __name__

step 'an ordinary day: lookups, a deployment, scaling down, maintenance and rolling restarts'
look_up() {
  while sleep 0.5; do
    dig_at "$net.4" web.service.consul || true
    dig_seconds=1 dig_at "$net.4" "$RANDOM.example.com" || true
  done
}
spawn lookups look_up
deploy web-6 web-7 web-8
for n in 1 2 3 4 5; do put "agent/service/deregister/web-$n"; done
muster maint -enable -service-name db -for 1h -force
for id in batch-1 batch-2; do muster maint -enable -service "$id" -for 1h; done
fail_checks db-1 batch-1 batch-2
find_leader
for i in $((leader % 3 + 1)) $(((leader + 1) % 3 + 1)) "$leader" 4; do # the leader last, as the manual says
  stop "${pid[$i]}"
  agent "$i"
  await 60 "n$i is back" curl -sf "http://$net.$i:8500/v1/health/ready"
  await 60 'the servers are healthy' muster operator autopilot health
  is 1 value 'max(muster_autopilot_failure_tolerance)'
done
# The slow recursor and the maintenance have lasted longer than any alert waits. A busy machine rightly fires MusterStarved.
slow='histogram_quantile(0.99, rate(muster_dns_query_duration_seconds_bucket{job="muster"}[12s])) > 0.1'
poll 60 1 value "count_over_time(count($slow)[${wait_seconds}s:1s]) >= bool $wait_seconds" || fail 'the recursor is not slow'
is 2 value 'max(muster_service_instances{job="muster", service="batch", status="maintenance"})'
is '' series 'count_over_time(ALERTS{alertstate="firing", alertname!="MusterStarved"}[1h])' alertname job instance service

step 'db is down, web is degraded, batch is gone, a hold has no end, and the recursor is dead'
muster maint -disable -service-name db
fail_checks db-1 web-6 web-7
for id in batch-1 batch-2; do put "agent/service/deregister/$id"; done
muster maint -enable -service-name spare
crash "$recursor"
of_services='ALERTS{alertstate="firing", alertname=~"MusterService.*|MusterMaintenance.*"}'
fires 'MusterMaintenanceForgotten/service=spare MusterServiceDegraded/web MusterServiceDown/db' \
  "$of_services and on (job) up{job=\"muster\"}" alertname service name
fires hidden 'ALERTS{alertstate="firing", alertname="MusterServiceDown", job="muster-limited"}' service reason
fires "$net.4:8500" 'ALERTS{alertstate="firing", alertname="MusterRecursorsFail", job="muster"}' instance
is '' series '{service="batch"}' __name__
is 'db web' series "$(panel 'Unhealthy services' muster)" service
is 'db web' series "$(panel 'Instances in DNS' muster)" service
for job in muster muster-limited; do
  is 1 value "$(panel 'Services down' $job)"
  is 1 value "$(panel 'Services degraded' $job)"
done

step "the manual's rule scrapes the port that is named metrics, where there is one"
named='[{"Name": "http", "Port": 80, "Default": true}, {"Name": "metrics", "Port": 9100}]'
put agent/service/register "{\"ID\": \"shop-1\", \"Name\": \"shop\", \"Ports\": $named}"
put agent/service/register '{"ID": "shop-2", "Name": "shop", "Port": 81}'
is "$net.4:81 $net.4:9100" series 'up{job="ports"}' instance

step 'the leader dies, and the alerts go on'
active_since() { curl -sSf "http://$net.9:9090/api/v1/alerts" | jq -r '.data.alerts[] | select(.labels.job == "muster" and .labels.service == "db" and .state == "firing").activeAt'; }
since=$(active_since)
[ -n "$since" ] || fail 'the alert for db has no start'
find_leader
crash "${pid[$leader]}"
is 1 value "sum(muster_raft_is_leader{job=\"muster\", instance!=\"$net.$leader:8500\"})"
is 2 value 'count(muster:current_server{job="muster"})'
is "$since" active_since

step 'all agents are dead, and Prometheus restarts'
crash_all
start_prometheus
fires MusterNoTargets 'ALERTS{alertstate="firing", alertname="MusterNoTargets"}' alertname
crash_all
echo 'service alerts test passed'
