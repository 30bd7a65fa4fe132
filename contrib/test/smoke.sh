#!/usr/bin/env bash
# Runs the built binary as the README says and asks it with dig, curl and jq.
set -euo pipefail
cd "$(dirname "$0")/../.."
muster=$1
http=http://127.0.0.1:8500
log=$(mktemp)
agent='' backend=''
trap 'kill $agent $backend 2>/dev/null || true; rm -f "$log"' EXIT

fail() { echo "FAIL: $1"; echo '--- agent log'; cat "$log"; exit 1; }
# is WANT COMMAND...: the command's output, sorted and joined, must be WANT within 10 s.
is() {
  local want=$1 got='' deadline=$((SECONDS + 10)); shift
  while :; do
    got=$("$@" 2>/dev/null | sort | paste -sd' ' || true)
    [ "$got" = "$want" ] && { echo "ok: $* -> $got"; return; }
    [ $SECONDS -lt $deadline ] || fail "$*: '$got', want '$want'"
    sleep 0.05
  done
}
ask() { dig @127.0.0.1 -p 8600 +short +tries=1 +time=2 "$@"; }
rcode() { dig @127.0.0.1 -p 8600 +tries=1 +time=2 "$@" | sed -n 's/.*status: \([A-Z]*\),.*/\1/p'; }
# has PATTERN: the input has a line like it. Reads all of it: a writer cut short would fail the pipeline.
has() { grep -- "$1" >/dev/null; }
code() { curl -s -o /dev/null -w '%{http_code}\n' "$@"; }

"$muster" agent -dev -config-dir contrib/example >"$log" 2>&1 &
agent=$!

is '192.0.2.11 192.0.2.12' ask api.service.consul
go build -o "$(dirname "$muster")/backend" ./contrib/example/backend
"$(dirname "$muster")/backend" 127.0.0.1:9001 &
backend=$!
is '127.0.0.1 192.0.2.11 192.0.2.12' ask api.service.consul
is '127.0.0.1 192.0.2.11 192.0.2.12' ask +tcp api.service.consul
kill "$backend"; wait "$backend" 2>/dev/null || true; backend=''
is '192.0.2.11 192.0.2.12' ask api.service.consul
is '1 1 8080 c000020b.addr.dc1.consul. 1 3 8080 c000020c.addr.dc1.consul.' ask api.service.consul SRV
is '192.0.2.12' ask canary.api.service.consul
is 'NXDOMAIN' rcode nothing.service.consul
is 'NOERROR' rcode service.consul
is 'REFUSED' rcode example.com

is 'api-1 api-2' sh -c "curl -s '$http/v1/health/service/api?passing' | jq -r '.[].Service.ID'"
is '"127.0.0.1:8300"' curl -s $http/v1/status/leader
is '["127.0.0.1:8300"]' curl -s $http/v1/status/peers
is 'true' curl -s -X PUT -d test $http/v1/kv/web/key1
is 'dGVzdA==' sh -c "curl -s $http/v1/kv/web/key1 | jq -r .[0].Value"
is 'CreateIndex Flags Key LockIndex ModifyIndex Value' sh -c "curl -s $http/v1/kv/web/key1 | jq -r '.[0]|keys[]'"
is 'true' curl -s -X DELETE $http/v1/kv/web/key1
is '404' code $http/v1/kv/web/key1
is '' curl -s $http/v1/kv/web/key1
is '405' code -X POST $http/v1/status/leader
is '1' sh -c "curl -s $http/metrics | grep -c '^muster_build_info'"
is 'true' sh -c "curl -s $http/metrics | grep -q '^muster_dns_queries_total{path=\"[a-z]*\",rcode=\"NXDOMAIN\",type=\"A\"} [1-9]' && echo true"

"$muster" members | has alive || fail 'members'
[ "$("$muster" kv put a b && "$muster" kv get a)" = $'Success! Data written to: a\nb' ] || fail 'kv'
"$muster" why api | has '^out *api-3 .*critical' || fail 'why'
! "$muster" why nothing >/dev/null || fail 'why of an unknown name'
"$muster" query nothing.service.consul | has '^EDE: 0 (Other): no service "nothing"' || fail 'query'
"$muster" validate contrib/example >/dev/null || fail 'validate'
started=$SECONDS
kill -INT "$agent"
wait "$agent" || fail "exit code $? after SIGINT"
agent=''
[ $((SECONDS - started)) -le 10 ] || fail 'took over 10 s to stop'
echo 'smoke test passed'
