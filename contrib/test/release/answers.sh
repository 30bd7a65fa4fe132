#!/usr/bin/env bash
# Starts an agent outside the checkout, and checks that DNS follows the health of a service.
# Usage: contrib/test/release/answers.sh [EMULATOR] PROGRAM, with absolute paths. Needs root.
. "$(dirname "$0")/../lib.sh"
make_tmp
cd "$tmp"

mkdir config
cat >config/web.json <<'JSON'
{"services": [
  {"id": "web-1", "name": "web", "address": "192.0.2.1", "port": 80},
  {"id": "web-2", "name": "web", "address": "192.0.2.2", "port": 80, "check": {"ttl": "1h", "status": "passing"}}
]}
JSON

spawn agent unshare --net sh -c 'ip link set lo up && exec "$@"' sh "$@" agent -dev -config-dir config
agent=$!
has_own_network() { [ "$(readlink "/proc/$agent/ns/net")" != "$(readlink /proc/self/ns/net)" ]; }
await 30 'a network namespace' has_own_network
beside_agent() { nsenter --target "$agent" --net "$@"; }
addresses() { beside_agent dig @127.0.0.1 -p 8600 +short +tries=1 +time=2 web.service.consul; }

check_within 180 'both instances' '192.0.2.1 192.0.2.2' one_line addresses # an emulator starts slowly
beside_agent curl -fsS --noproxy '*' -X PUT http://127.0.0.1:8500/v1/agent/check/fail/service:web-2
check_within 60 'only the healthy instance' '192.0.2.1' one_line addresses
summarize
