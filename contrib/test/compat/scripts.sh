#!/usr/bin/env bash
# python-consul (Debian: python3-consul) and npm's consul (pinned by package-lock.json).
. "$(dirname "$0")/server.sh"
require /usr/lib/python3/dist-packages/consul:python3-consul
require_node
export CONSUL_HTTP_ADDR=$http
/usr/bin/python3 python/flows.py || fail 'python-consul'
[ -d node/node_modules/consul ] || npm ci --prefix node --no-audit --no-fund >"$tmp/npm.log" 2>&1 || fail 'npm ci'
node node/flows.mjs || fail 'npm consul'

# python-consul leaves retries to its caller. npm's consul has a watch, which must outlast a restart of the agent.
put() { curl -sf -X PUT --data "$1" "http://$http/v1/kv/watched" >/dev/null; }
put before
spawn watch node node/watch.mjs watched
await 30 "npm's watch has the key" has -x before "$tmp/watch.log"
restart_server
put after
await 60 "npm's watch follows the key after a restart of the agent" has -x after "$tmp/watch.log"
has_no -x missing "$tmp/watch.log" || fail "npm's watch has lost the key during the restart"
/usr/bin/python3 python/flows.py || fail 'python-consul after a restart of the agent'
