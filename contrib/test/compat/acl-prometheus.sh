#!/usr/bin/env bash
# Prometheus (Debian: prometheus) scrapes muster and finds targets with a token in "authorization", and gets neither without.
# Debian's version sends no scheme with the token for http_sd unless "type" names it.
set -euo pipefail
cd "$(dirname "$0")"
# shellcheck source=acl-server.sh disable=SC1091,SC2154
. ./acl-server.sh
packages prometheus:prometheus
token prometheus 'agent_prefix "" { policy = "read" } node_prefix "" { policy = "read" } service_prefix "" { policy = "read" }' >"$dir/token"
manage PUT agent/service/register '{"Name": "web", "Tags": ["metrics"], "Address": "'"$net.21"'", "Port": 9100}'
cat >"$dir/prometheus.yml" <<YML
global: {scrape_interval: 1s, scrape_timeout: 1s}
scrape_configs:
  - job_name: muster
    metrics_path: /v1/agent/metrics
    params: {format: [prometheus]}
    authorization: {credentials_file: "$dir/token"}
    static_configs: [{targets: ["$http"]}]
  - job_name: refused
    metrics_path: /v1/agent/metrics
    authorization: {credentials: nobody}
    static_configs: [{targets: ["$http"]}]
  - job_name: found
    http_sd_configs: [{url: "http://$http/v1/prometheus/sd", refresh_interval: 1s, authorization: {type: Bearer, credentials_file: "$dir/token"}}]
YML
prometheus --config.file="$dir/prometheus.yml" --storage.tsdb.path="$dir/tsdb" --web.listen-address="$net.3:9090" >"$dir/prometheus.log" 2>&1 &
also $!
# has JOB FIELD VALUE: a target of the job has the value.
has() { curl -sf "http://$net.3:9090/api/v1/targets?state=active" | jq -e ".data.activeTargets | any(.scrapePool == \"$1\" and $2 == \"$3\")"; }
until_ok 'muster is scraped' 30 has muster .health up
until_ok 'a scrape with a wrong token' 30 has refused .lastError 'server returned HTTP status 403 Forbidden'
until_ok 'a target' 30 has found '.discoveredLabels.__address__' "$net.21:9100"
echo 'prometheus: scrapes and finds targets with a token'
