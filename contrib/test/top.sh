#!/usr/bin/env bash
# muster top on a real screen: tmux types, and reads what is there, against a real agent of which a
# check begins to fail, and which goes away and comes back. Usage: contrib/test/top.sh MUSTER-BINARY
# SHOT=FILE keeps the picture of the failing check, as it is in the documentation.
set -euo pipefail
cd "$(dirname "$0")/../.."
muster=$(realpath "$1")

if ! command -v tmux >/dev/null; then
  apt-get update -qq
  DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends tmux
fi

at=127.61.8.1
dir=$(mktemp -d)
socket=$dir/tmux
agent='' backend=''
screen() { tmux -S "$socket" "$@"; }
trap 'kill $agent $backend 2>/dev/null || true; screen kill-server 2>/dev/null || true; rm -rf "$dir"' EXIT

fail() { echo "FAIL: $1"; echo '--- screen'; screen capture-pane -p -t top || true; echo '--- agent'; tail -n 20 "$dir/log"; exit 1; }
# shows PATTERN...: within 20 s the screen has a line like each of them, all at once.
shows() {
  local pattern missing deadline=$((SECONDS + 20))
  while :; do
    screen capture-pane -p -t top >"$dir/shot"
    missing=''
    for pattern in "$@"; do grep -E -- "$pattern" "$dir/shot" >/dev/null || missing=$pattern; done
    [ -n "$missing" ] || { echo "ok: $*"; return; }
    [ $SECONDS -lt $deadline ] || fail "the screen has no: $missing"
    sleep 0.05
  done
}
lacks() { if grep -E -- "$1" "$dir/shot" >/dev/null; then fail "the screen has: $1"; fi; }
press() { screen send-keys -t top "$@"; }
run_agent() {
  "$muster" agent -dev -bind "$at" -client "$at" -node web1 -config-file "$dir/agent.json" >>"$dir/log" 2>&1 &
  agent=$!
}

cat >"$dir/agent.json" <<END
{"services": [
  {"id": "api-1", "name": "api", "port": 9001, "check": {"name": "api answers", "tcp": "$at:9001", "interval": "500ms", "timeout": "400ms"}},
  {"id": "db-1", "name": "db", "port": 5432, "check": {"id": "disk", "name": "disk", "ttl": "1h", "status": "warning"}},
  {"id": "cache-1", "name": "cache", "port": 6379}]}
END
go build -o "$dir/backend" ./contrib/example/backend
"$dir/backend" "$at:9001" & backend=$!
run_agent

# Not on a terminal it prints what there is, once.
for _ in $(seq 100); do "$muster" top -http-addr "$at:8500" -interval 100ms >"$dir/once" 2>/dev/null && grep -E '^api +1 +0 +0$' "$dir/once" >/dev/null && break; sleep 0.1; done
grep -E '^web1, server in dc1' "$dir/once" >/dev/null || fail "printed: $(cat "$dir/once")"
"$muster" top -http-addr "$at:8500" -once -interval 100ms -format json | jq -e '.Services[] | select(.Name == "api") | .Passing == 1' >/dev/null || fail 'JSON'

screen -f /dev/null new-session -d -s top -x 100 -y 22 "$muster top -http-addr $at:8500 -interval 200ms; echo ended with \$?; sleep 60"
shows 'muster top +live +web1, server in dc1' 'leader web1, term [0-9]+, last index' '^> db +0 +1 +0' '^  api +1 +0 +0' 'none yet'
for _ in $(seq 20); do dig "@$at" -p 8600 +short +tries=1 +time=2 api.service.consul >/dev/null; dig "@$at" -p 8600 +short +tries=1 +time=2 nothing.service.consul >/dev/null; done
shows 'DNS [0-9.]+/s' 'NOERROR [0-9.]+/s' 'NXDOMAIN [0-9.]+/s'

kill "$backend"; wait "$backend" 2>/dev/null || true; backend=''
shows '^> api +0 +0 +1 +[0-9]+ s ago' '[0-9:]{8} +api +web1/api-1 +api answers +passing → critical +TCP connect'
# The documentation shows this screen, but for numbers and what DNS is asked.
: "${SHOT:=$dir/documented}"
sed -e 's/ *$//' -e "s/$at/127.0.0.1/g" "$dir/shot" >"$SHOT"
# Where the lines break depends on how long the version is.
same() { sed -E -e '/^DNS /d' -e 's/[0-9]+\.[0-9]+\.[0-9]+(-[^ ,]+)?/VERSION/g' -e 's/[0-9]+/N/g' | tr -s ' \n' '\n'; }
diff <(sed '1,/^\$ muster top$/d; /^```$/,$d' contrib/docs/top.md | same) <(same <"$SHOT") || fail 'contrib/docs/top.md shows another screen (SHOT=FILE contrib/test/top.sh makes one)'

# Colours are for who wants them, and what a check says commands nobody.
screen capture-pane -p -e -t top | grep -F $'\e[31m' >/dev/null || screen capture-pane -p -e -t top | grep -F $'\e[33m' >/dev/null || fail 'no colours'
curl -sf -X PUT "http://$at:8500/v1/agent/check/fail/disk?note=%1b%5d2%3bowned%07full%1b%5b31m" || fail 'the note of a check'
shows 'web1/db-1 +disk +warning → critical +\]2;owned full'
[ "$(screen display-message -p -t top '#{pane_title}')" != owned ] || fail 'a check has set the title of the terminal'
screen new-window -d -n plain "NO_COLOR=1 $muster top -http-addr $at:8500 </dev/null; sleep 60"
for _ in $(seq 200); do screen capture-pane -p -t plain >"$dir/plain"; grep 'web1, server' "$dir/plain" >/dev/null && break; sleep 0.05; done
screen capture-pane -p -e -t plain >"$dir/plain"
grep 'web1, server' "$dir/plain" >/dev/null || fail 'NO_COLOR shows nothing'
if grep -F $'\e[3' "$dir/plain" >/dev/null; then fail 'NO_COLOR has colours'; fi
screen kill-window -t plain
curl -sf -X PUT "http://$at:8500/v1/agent/check/warn/disk" || fail 'the status of a check'
shows '  db +0 +1 +0'

press f
shows 'only failing ones'
lacks '^..cache'
press f / c a
shows '/ca_'
press Enter
shows '^> cache +1' 'services  /ca  '
lacks '^..api'
press Escape
shows '^> api' '^  cache'
press Enter
shows '^> critical +api-1 +web1 +'"$at"':9001' 'checks of web1/api-1' 'critical +api answers .*' 'refused'
press Enter
shows "^api-1 on web1, $at:9001: critical"
press Escape
shows 'checks of web1/api-1'
press Escape
shows '^> api +0 +0 +1'

# Paused, it shows nothing new until it goes on.
press p
shows PAUSED
"$dir/backend" "$at:9001" & backend=$!
shows 'PAUSED, [0-9]+ behind' '^> api +0 +0 +1'
press p
shows '  api +1 +0 +0' 'critical → passing'

press '?'
shows 'Any key goes back'
press x
shows '^  api +1'

# Small and large.
screen resize-window -t top -x 40 -y 10
shows '^  api +1 +0 +0 +[0-9]+ (s|min) ago$' '^muster top  live$' '^4 services$'
lacks ' changes '
screen resize-window -t top -x 120 -y 30
shows ' changes '

# The agent goes away, and another comes in its place.
kill "$agent"; wait "$agent" 2>/dev/null || true
shows 'not reachable since [0-9:]{8} \([0-9]+ s\): .*refused' '  api +1 +0 +0'
sed -i 's/"cache"/"newcomer"/' "$dir/agent.json"
run_agent
shows ' live ' 'newcomer +1'
lacks '^..cache'

press q
shows 'ended with 0'
echo 'top on a terminal passed'
