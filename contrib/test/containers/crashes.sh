# shellcheck shell=bash disable=SC2154 # a part of services.sh
# A service whose only container keeps crashing is out of DNS, and the shipped rules of Prometheus fire for it.

step 'a container keeps crashing'
cp contrib/prometheus/alerts.yml "$tmp/alerts.yml"
cat >"$tmp/prometheus.yml" <<YML
global: {scrape_interval: 2s, scrape_timeout: 2s, evaluation_interval: 2s}
rule_files: [alerts.yml]
scrape_configs:
  - job_name: muster
    authorization: {credentials_file: $tmp/server1.d/tokens/management.token}
    static_configs: [{targets: ["$server:8500"]}]
YML
spawn prometheus "${in_netns[@]}" prometheus --config.file="$tmp/prometheus.yml" --storage.tsdb.path="$tmp/tsdb" \
  --web.listen-address="$server:9090"
prometheus=$!
down() {
  "${in_netns[@]}" curl -sSf "$server:9090/api/v1/alerts" |
    jq -r '.data.alerts[] | select(.state == "firing" and .labels.alertname == "MusterServiceDown").labels.service'
}
registered() { at_server catalog services | grep -vx consul || true; }

# The guard would keep the last instance in DNS after any other failure.
mkdir "$tmp/fragile"
run fragile --restart unless-stopped -p 8090:80 -v "$tmp/fragile:/state" \
  -l muster.service='{"name": "fragile", "check": {"http": "/"}, "guard": {"when_all_critical": "last_passing"}}' \
  nginx sh -c 'test -e /state/broken && exit 3; exec httpd -f -p 80'
is "$client" lookup fragile

touch "$tmp/fragile/broken"
kill -9 "$(pid fragile)"
is NXDOMAIN response lookup fragile
await_match 60 'why gives the exit code' '*exited with code 3*' at_server why fragile
await_match 180 'the alert fires' fragile down
stop "$prometheus"

step 'it stays critical while the agent restarts, also without its journal'
restart_client
await_match 60 'why gives the exit code' '*exited with code 3*' at_server why fragile
stop "$agent"
rm "$tmp"/web1/local/journal-*
start_client
await_match 60 'why gives the exit code' '*exited with code 3*' at_server why fragile
is NXDOMAIN response lookup fragile

step 'a stop, a kill and the failure of a job deregister'
engine stop -t 0 fragile >/dev/null
is '' registered

rm "$tmp/fragile/broken"
engine start fragile >/dev/null
is "$client" lookup fragile
engine kill fragile >/dev/null
is '' registered

run job -p 8091:80 -l SERVICE_NAME=job nginx
is "$client" lookup job
kill -9 "$(pid job)"
is '' registered
remove fragile job
