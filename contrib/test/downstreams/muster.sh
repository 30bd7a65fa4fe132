# shellcheck shell=bash disable=SC2034,SC2154 # one script with contrib/test/downstreams/run.sh
# The agents behind the resolvers, and their catalog.

services() { # the catalog of the config file
  local i
  for i in 11 12 13; do
    printf '{"id": "api-%d", "name": "api", "tags": ["v1"], "address": "10.77.0.%d", "port": 8080' $i $i
    case $i in
    12) printf ', "check": {"tcp": "127.0.0.1:%d", "interval": "100ms", "status": "passing"}},\n' "$target_port" ;;
    13) printf ', "check": {"tcp": "127.0.0.1:%d", "interval": "100ms"}},\n' "$closed_port" ;;
    *) printf '},\n' ;;
    esac
  done
  for i in 1 2; do
    printf '{"id": "v4only-%d", "name": "v4only", "address": "10.77.2.%d", "port": 80},\n' $i $i
    printf '{"id": "empty-%d", "name": "empty", "tags": ["v1"], "address": "10.77.3.%d", "port": 80, "check": {"ttl": "1h"}},\n' $i $i
  done
  for i in $(seq 60); do
    printf '{"id": "big-%d", "name": "big", "address": "10.77.1.%d", "port": %d},\n' "$i" "$i" $((9000 + i))
  done
  printf '{"id": "alias", "name": "alias", "address": "db.example.net", "port": 5432},\n'
}
configure() { # configure DIR DNS-PORT HTTP-PORT SERVER-PORT SECONDS
  mkdir -p "$tmp/$1"
  cat >"$tmp/$1/muster.json" <<JSON
{
  "node_name": "ns1", "ports": {"dns": $2, "http": $3, "server": $4, "serf_lan": 0, "serf_wan": 0}, "recursors": ["127.0.0.1:$upstream_port"],
  "dns_config": {"soa": {"min_ttl": $5}, "service_ttl": {"alias": "$5s"}, "reverse_networks": ["10.0.0.0/8"]},
  "services": [$(services)],
}
JSON
}
agents=() # NAME:DNS-PORT:HTTP-PORT:SERVER-PORT
start_muster() { # start_muster NAME DNS-PORT
  local http_port server_port server=127.0.0.1 port=$2 got
  pick http_port
  pick server_port
  agents+=("$1:$2:$http_port:$server_port")
  configure "$1" "$2" "$http_port" "$server_port" 0
  run "$1" "$muster" agent -dev -config-dir "$tmp/$1"
  within 30 "NOERROR $api" answer api.service.consul || { cat "$tmp/$1.log"; echo "FAIL: muster does not answer: $got"; exit 1; }
  curl -sS -o /dev/null -X PUT -d '{"Node": "rack1", "Address": "10.77.0.5"}' "http://127.0.0.1:$http_port/v1/catalog/register"
}
keep() { # keep SECONDS: the TTL of negative answers and of the alias, by a reload of every agent
  local agent name dns http serf server=127.0.0.1 port got
  for agent in "${agents[@]}"; do
    IFS=: read -r name dns http serf <<<"$agent"
    configure "$name" "$dns" "$http" "$serf" "$1"
    "$muster" reload -http-addr "http://127.0.0.1:$http" >/dev/null
    port=$dns
    within 10 "$1" negative_ttl || { echo "FAIL: the reload did not set the negative TTL: $got"; exit 1; }
  done
}
negative_ttl() { dig "@$server" -p "$port" +tries=1 +time=5 +noall +authority nothing.service.consul | awk '$4 == "SOA" { print $NF }'; }
heartbeat() { # heartbeat pass|fail: of the services without a healthy instance
  local agent
  for agent in "${agents[@]}"; do
    IFS=: read -r _ _ http _ <<<"$agent"
    curl -sS -o /dev/null -X PUT "http://127.0.0.1:$http/v1/agent/check/$1/service:empty-1"
  done
}
everywhere() { # everywhere WANT NAME: until the agents themselves answer so
  local agent server=127.0.0.1 port got
  for agent in "${agents[@]}"; do
    IFS=: read -r _ port _ <<<"$agent"
    within 20 "$1" answer "$2" || { echo "FAIL: muster itself: $2: got '$got', want '$1'"; exit 1; }
  done
}

api='10.77.0.11 10.77.0.12'
big=$(seq -f '10.77.1.%g' 60 | sort | paste -sd' ')
big_srv=$(for i in $(seq 60); do printf '1 1 %d 0a4d01%02x.addr.dc1.consul.\n' $((9000 + i)) "$i"; done | sort | paste -sd' ')
