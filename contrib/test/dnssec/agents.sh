# shellcheck shell=bash disable=SC2034,SC2154 # part of run.sh
# A server that signs, and a client agent that has no key.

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
    {"id": "db-1", "name": "db", "address": "10.22.1.1"},
    {"id": "db-2", "name": "db", "address": "10.22.1.2", "check": {"ttl": "1h", "status": "warning"}},
    {"name": "alias", "address": "web.service.consul", "port": 80}
  ]
}
JSON
  spawn server "$MUSTER" agent -config-dir "$tmp/server"
  server_pid=$!
  export MUSTER_HTTP_ADDR=$server:8500
  is NOERROR rcode "$server" web.service.consul A
  # Signing becomes possible once the leader knows that all servers support it.
  await 30 'dnssec enable' "$MUSTER" dnssec enable -hold-down 10s
}

start_client() {
  mkdir -p "$tmp/client" "$tmp/client-data"
  cat >"$tmp/client/muster.json" <<JSON
{
  "node_name": "c1", "data_dir": "$tmp/client-data", "bind_addr": "$client", "client_addr": "$client", "retry_join": ["$server"],
  "dns_config": {"reverse_networks": ["10.0.0.0/8"], "only_passing": true},
  "dns_records": ["own A 10.22.9.9", "mail MX 10 web.service.consul.", "www CNAME web.service.consul.", "gone CNAME none.service.consul."]
}
JSON
  spawn client "$MUSTER" agent -config-dir "$tmp/client"
  client_pid=$!
  is NOERROR rcode "$client" web.service.consul A
}
