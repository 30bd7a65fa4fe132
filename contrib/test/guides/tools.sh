# shellcheck shell=bash disable=SC2154 # a part of run.sh
# TTLs, Prometheus and the UI.

open_page use/lookups.md
define server1 service_ttl ttl
await_match 30 'answers have the TTL' '*consul.?5?IN*' call dig +noall +answer web.service.consul

open_page use/monitoring.md
for host in "${hosts[@]}"; do
  run "$host" scrape.json
  await 60 'the servers are healthy' call muster operator autopilot health
done
agents() { lookup muster | wc -l; }
is 4 agents # Prometheus asks only once a minute

call sed -i '/job_name: muster/,/targets:/d' /etc/prometheus/prometheus.yml
block server1 yaml job_name | on server1 tee -a /etc/prometheus/prometheus.yml >/dev/null
run server1 alerts.yml
await_match 60 'four agents are scraped' '*=> 4 @*' \
  call promtool query instant http://127.0.0.1:9090 'sum(up{job="muster", instance!~"127.*"})'
await_match 30 'the alerts are loaded' '*MusterServiceDown*' fetch 127.0.0.1:9090/api/v1/rules

open_page use/ui.md
is 200 status_of "$(address_of server2):8500/ui/"
await_match 30 'top lists the services' '*postgres*' enter web1 'muster top'
