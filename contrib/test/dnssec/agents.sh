# shellcheck shell=bash disable=SC2034,SC2154 # one script with contrib/test/dnssec/run.sh
# A server that signs, and a client agent that has no key.

leader() { curl -s "http://$server:8500/v1/status/leader"; }
http_code() { curl -s -o /dev/null -w '%{http_code}' "$1"; }
asks() { dig "@$1" -p 8600 +noall +comments +time=2 +tries=1 "$2" "$3" | grep -o 'status: [A-Z]*' | cut -d' ' -f2; }

start_server() {
  mkdir -p "$tmp/server" "$tmp/server-data"
  cat >"$tmp/server/muster.json" <<JSON
{
  "node_name": "ns1", "server": true, "bootstrap_expect": 1, "data_dir": "$tmp/server-data", "bind_addr": "$server", "client_addr": "$server",
  "dns_config": {"reverse_networks": ["10.0.0.0/8"]},
  "dns_records": ["mail MX 10 web.service.consul.", "www CNAME web.service.consul.", "gone CNAME none.service.consul."],
  "services": [
    {"id": "web-1", "name": "web", "tags": ["v1"], "address": "10.22.0.1", "port": 80},
    {"id": "web-2", "name": "web", "address": "10.22.0.2", "port": 80},
    {"name": "alias", "address": "web.service.consul", "port": 80}
  ]
}
JSON
  run server "$muster" agent -config-dir "$tmp/server"
  server_pid=${pids[-1]}
  export MUSTER_HTTP_ADDR=$server:8500
  within 30 NOERROR asks $server web.service.consul A || { cat "$tmp/server.log"; exit 1; }
  # The rules of the state allow it once all servers are known to know them.
  within 30 0 enable || { echo "FAIL: enable: $(cat "$tmp/enable.log")"; exit 1; }
}
enable() { "$muster" dnssec enable -hold-down 10s >"$tmp/enable.log" 2>&1; echo $?; }

start_client() {
  mkdir -p "$tmp/client" "$tmp/client-data"
  cat >"$tmp/client/muster.json" <<JSON
{
  "node_name": "c1", "data_dir": "$tmp/client-data", "bind_addr": "$client", "client_addr": "$client", "retry_join": ["$server"],
  "dns_config": {"reverse_networks": ["10.0.0.0/8"]},
  "dns_records": ["mail MX 10 web.service.consul.", "www CNAME web.service.consul.", "gone CNAME none.service.consul."]
}
JSON
  run client "$muster" agent -config-dir "$tmp/client"
  within 30 NOERROR asks $client web.service.consul A || { cat "$tmp/client.log"; exit 1; }
}
