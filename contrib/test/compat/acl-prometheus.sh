#!/usr/bin/env bash
# Prometheus (Debian: prometheus) scrapes muster and finds targets with a token in "authorization", and is refused with a wrong one.
# Debian's version sends no scheme with the token for http_sd unless "type" names it.
. "$(dirname "$0")/acl-server.sh"
require prometheus:prometheus
token prometheus 'agent_prefix "" { policy = "read" } node_prefix "" { policy = "read" } service_prefix "" { policy = "read" }' >"$tmp/token"
manage PUT agent/service/register '{"Name": "web", "Tags": ["metrics"], "Address": "'"$net.21"'", "Port": 9100}'
cat >"$tmp/prometheus.yml" <<YML
global: {scrape_interval: 1s, scrape_timeout: 1s}
scrape_configs:
  - job_name: muster
    metrics_path: /v1/agent/metrics
    params: {format: [prometheus]}
    authorization: {credentials_file: "$tmp/token"}
    static_configs: [{targets: ["$http"]}]
  - job_name: refused
    metrics_path: /v1/agent/metrics
    authorization: {credentials: nobody}
    static_configs: [{targets: ["$http"]}]
  - job_name: found
    http_sd_configs: [{url: "http://$http/v1/prometheus/sd", refresh_interval: 1s, authorization: {type: Bearer, credentials_file: "$tmp/token"}}]
YML
spawn prometheus prometheus --config.file="$tmp/prometheus.yml" --storage.tsdb.path="$tmp/tsdb" --web.listen-address="$net.3:9090"
# has_target JOB FIELD VALUE: succeeds if a target of the job has the value.
has_target() { curl -sf "http://$net.3:9090/api/v1/targets?state=active" | jq -e ".data.activeTargets | any(.scrapePool == \"$1\" and $2 == \"$3\")"; }
await 30 'muster is scraped' has_target muster .health up
await 30 'a scrape with a wrong token' has_target refused .lastError 'server returned HTTP status 403 Forbidden'
await 30 'a target' has_target found '.discoveredLabels.__address__' "$net.21:9100"
restart_server
manage PUT agent/service/register '{"Name": "api", "Address": "'"$net.22"'", "Port": 9100}'
await 30 'a new target after a restart of the agent' has_target found '.discoveredLabels.__address__' "$net.22:9100"
await 30 'muster is scraped after its restart' has_target muster .health up
echo 'prometheus: scrapes and finds targets with a token'
