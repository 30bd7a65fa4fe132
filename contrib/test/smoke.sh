#!/usr/bin/env bash
# Starts one agent as the README says, and queries it with dig, curl and the CLI.
# Usage: contrib/test/smoke.sh [MUSTER-BINARY]
. "$(dirname "$0")/lib.sh"
require dig:bind9-dnsutils curl:curl jq:jq ip:iproute2
setup "$@"
[ -n "$isolated" ] || build ./contrib/example/backend
isolate --net || true # without a namespace, the default ports of this host must be free

http=http://127.0.0.1:8500
http_status() { curl -s -o /dev/null -w '%{http_code}\n' "$@"; }
get() { curl -s "$http$1" | jq -r "$2"; }
count_metrics() { curl -s $http/metrics | grep -c "$1"; }
has_metric() { curl -s $http/metrics | has "$1"; }

spawn agent "$MUSTER" agent -dev -config-dir contrib/example
agent=$!

is '192.0.2.11 192.0.2.12' dig_at 127.0.0.1 api.service.consul
spawn backend "$tmp/build/backend" 127.0.0.1:9001
backend=$!
is '127.0.0.1 192.0.2.11 192.0.2.12' dig_at 127.0.0.1 api.service.consul
is '127.0.0.1 192.0.2.11 192.0.2.12' dig_at 127.0.0.1 +tcp api.service.consul
stop "$backend"
is '192.0.2.11 192.0.2.12' dig_at 127.0.0.1 api.service.consul
is '1 1 8080 c000020b.addr.dc1.consul. 1 3 8080 c000020c.addr.dc1.consul.' dig_at 127.0.0.1 api.service.consul SRV
is '192.0.2.12' dig_at 127.0.0.1 canary.api.service.consul
is 'NXDOMAIN' rcode 127.0.0.1 nothing.service.consul
is 'NOERROR' rcode 127.0.0.1 service.consul
is 'REFUSED' rcode 127.0.0.1 example.com

is 'api-1 api-2' get '/v1/health/service/api?passing' '.[].Service.ID'
is '"127.0.0.1:8300"' curl -s $http/v1/status/leader
is '["127.0.0.1:8300"]' curl -s $http/v1/status/peers
is 'true' curl -s -X PUT -d test $http/v1/kv/web/key1
is 'dGVzdA==' get /v1/kv/web/key1 '.[0].Value'
is 'CreateIndex Flags Key LockIndex ModifyIndex Value' get /v1/kv/web/key1 '.[0]|keys[]'
is 'true' curl -s -X DELETE $http/v1/kv/web/key1
is '404' http_status $http/v1/kv/web/key1
is '' curl -s $http/v1/kv/web/key1
is '405' http_status -X POST $http/v1/status/leader
is '1' count_metrics '^muster_build_info'
await 30 'the NXDOMAIN counter' has_metric '^muster_dns_queries_total{path="[a-z]*",rcode="NXDOMAIN",type="A"} [1-9]'

is 1 json length "$MUSTER" members -status alive
[ "$("$MUSTER" kv put a b && "$MUSTER" kv get a)" = $'Success! Data written to: a\nb' ] || fail 'muster kv'
"$MUSTER" why api | has '^out *api-3 .*critical' || fail 'muster why'
exits 1 "$MUSTER" why nothing >/dev/null || fail 'muster why succeeds for an unknown name'
"$MUSTER" query nothing.service.consul | has '^EDE: 0 (Other): no service "nothing"' || fail 'muster query'
"$MUSTER" validate contrib/example >/dev/null || fail 'muster validate'
started=$SECONDS
kill -INT "$agent"
wait "$agent" || fail "exit code $? after SIGINT"
[ $((SECONDS - started)) -le 10 ] || fail 'the agent took over 10 s to stop'
echo 'smoke test passed'
