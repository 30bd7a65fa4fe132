#!/usr/bin/env bash
# Tests Prometheus' consul_sd as a Go package, because Debian's build omits it. Then Debian's Prometheus uses http_sd and scrapes muster.
. "$(dirname "$0")/server.sh"
require prometheus:prometheus
export CONSUL_HTTP_ADDR=$http
go test -C prometheus -c -o "$tmp/consul_sd" .
"$tmp/consul_sd" -test.run '^TestConsulSD$' || fail 'consul_sd'
register '{"ID": "web1", "Name": "web", "Tags": ["metrics"], "Address": "'"$net.21"'", "Port": 9100}'
cat >"$tmp/prometheus.yml" <<YML
global: {scrape_interval: 1s, scrape_timeout: 1s}
scrape_configs:
  - job_name: http
    http_sd_configs: [{url: "http://$http/v1/prometheus/sd", refresh_interval: 1s}]
  - job_name: muster
    metrics_path: /v1/agent/metrics
    params: {format: [prometheus]}
    static_configs: [{targets: ["$http"]}]
YML
spawn prometheus prometheus --config.file="$tmp/prometheus.yml" --storage.tsdb.path="$tmp/tsdb" --web.listen-address="$net.3:9090"
targets() { curl -sf "http://$net.3:9090/api/v1/targets?state=active" | jq -r "[.data.activeTargets[]|select(.scrapePool==\"$1\")|$2]|unique|join(\",\")"; }
targets_equal() { [ "$(targets "$1" "$2")" = "$3" ]; }
has_target() { [[ ,$(targets "$1" "$2"), == *,$3,* ]]; }
lacks_target() { targets "$1" "$2" | tr , '\n' | has_no -xF "$3"; }
await 30 'muster itself is scraped' targets_equal muster .health up
await 30 'a target by http_sd' has_target http '.discoveredLabels.__address__' "$net.21:9100"

instance_of_sdtest() {
  register '{"ID": "'"$1"'", "Name": "sdtest", "Tags": ["blue"], "Address": "192.0.2.1", "Port": 9100, "Meta": {"path": "/m"}}'
}
instance_of_sdtest before
spawn consul_sd "$tmp/consul_sd" -test.run '^TestRestart$'
consul_sd=$!
await 30 'consul_sd has a target' has 'restart the agent' "$tmp/consul_sd.log"
restart_server
has_target http '.discoveredLabels.__address__' "$net.21:9100" || fail 'http_sd has lost a target in a restart of the agent'
instance_of_sdtest later
wait "$consul_sd" || fail 'consul_sd through a restart of the agent'

register '{"ID": "web2", "Name": "web", "Tags": ["metrics"], "Address": "'"$net.22"'", "Port": 9100}'
await 30 'a new target' has_target http '.discoveredLabels.__address__' "$net.22:9100"
curl -sf -X PUT "http://$http/v1/agent/service/deregister/web1"
await 30 'a target leaves' lacks_target http '.discoveredLabels.__address__' "$net.21:9100"
echo 'prometheus: consul_sd and http_sd follow the catalog, also through a restart of the agent'
