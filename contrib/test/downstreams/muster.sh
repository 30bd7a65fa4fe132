# shellcheck shell=bash disable=SC2034,SC2154 # part of run.sh
# The agents behind the resolvers, and their catalog.

services() { # prints the services of the configuration file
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
  for i in $(seq $big_size); do
    printf '{"id": "big-%d", "name": "big", "address": "10.77.1.%d", "port": %d},\n' "$i" "$i" $((9000 + i))
  done
  printf '{"id": "alias", "name": "alias", "address": "db.example.net", "port": 5432},\n'
}
configure() { # DIR DNS-PORT HTTP-PORT SERVER-PORT TTL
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
start_muster() { # NAME DNS-PORT
  local http_port server_port server=127.0.0.1 port=$2 got
  pick_port http_port
  pick_port server_port
  agents+=("$1:$2:$http_port:$server_port")
  configure "$1" "$2" "$http_port" "$server_port" 0
  spawn "$1" "$MUSTER" agent -dev -config-dir "$tmp/$1"
  poll 30 "NOERROR $api" answer api.service.consul || fail "muster does not answer: $got"
  curl -sS -o /dev/null -X PUT -d '{"Node": "rack1", "Address": "10.77.0.5"}' "http://127.0.0.1:$http_port/v1/catalog/register"
}
set_ttl() { # SECONDS: sets the TTL of negative answers and of the alias, by reloading every agent
  local agent name dns http server_port server=127.0.0.1 port got
  for agent in "${agents[@]}"; do
    IFS=: read -r name dns http server_port <<<"$agent"
    configure "$name" "$dns" "$http" "$server_port" "$1"
    "$MUSTER" reload -http-addr "http://127.0.0.1:$http" >/dev/null
    port=$dns
    poll 30 "$1" negative_ttl || fail "the reload did not set the negative TTL: $got"
  done
}
negative_ttl() { dig "@$server" -p "$port" +tries=1 +time=5 +noall +authority nothing.service.consul | awk '$4 == "SOA" { print $NF }'; }
heartbeat() { # pass|fail: sets the status of one instance of the service "empty"
  local agent
  for agent in "${agents[@]}"; do
    IFS=: read -r _ _ http _ <<<"$agent"
    curl -sS -o /dev/null -X PUT "http://127.0.0.1:$http/v1/agent/check/$1/service:empty-1"
  done
}
await_agents() { # WANT NAME: waits until every agent gives this answer
  local agent server=127.0.0.1 port got
  for agent in "${agents[@]}"; do
    IFS=: read -r _ port _ <<<"$agent"
    poll 30 "$1" answer "$2" || fail "muster: $2: got '$got', want '$1'"
  done
}

api='10.77.0.11 10.77.0.12'
big_size=120 # above BIND's default for max-records-per-type
big=$(seq -f '10.77.1.%g' $big_size | sort | paste -sd' ')
big_srv=$(for i in $(seq $big_size); do printf '1 1 %d 0a4d01%02x.addr.dc1.consul.\n' $((9000 + i)) "$i"; done | sort | paste -sd' ')
