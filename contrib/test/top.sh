#!/usr/bin/env bash
# Tests muster top in a real terminal. tmux sends keys and reads the screen while a check fails and the agent restarts.
# Usage: contrib/test/top.sh [MUSTER-BINARY]
# SHOT=FILE saves the screen with the failing check, for contrib/docs/use/ui.md.
. "$(dirname "$0")/lib.sh"
require tmux:tmux dig:bind9-dnsutils curl:curl jq:jq
setup "$@"
build ./contrib/example/backend

at=127.61.8.1
screen() { tmux -S "$tmp/tmux" "$@"; }
stop_tmux() { screen kill-server 2>/dev/null; }
at_exit stop_tmux

# The last captured screen. It is a log file, so a failure prints it.
shot=$tmp/screen.log
screen_matches() {
  local pattern
  screen capture-pane -p -t top >"$shot"
  for pattern; do has -E -- "$pattern" "$shot" || { echo "no line matches $pattern"; return 1; }; done
}
# shows PATTERN...: waits until one screen matches all patterns.
shows() { await 30 'the screen' screen_matches "$@"; echo "ok: $*"; }
lacks() { has_no -E -- "$1" "$shot" || fail "the screen shows $1"; }
press() { screen send-keys -t top "$@"; }
run_agent() {
  spawn agent "$MUSTER" agent -dev -bind "$at" -client "$at" -node web1 -config-file "$tmp/agent.json"
  agent=$!
}
run_backend() {
  spawn backend "$tmp/build/backend" "$at:9001"
  backend=$!
}

cat >"$tmp/agent.json" <<END
{"services": [
  {"id": "api-1", "name": "api", "port": 9001, "check": {"name": "api port", "tcp": "$at:9001", "interval": "500ms", "timeout": "400ms"}},
  {"id": "db-1", "name": "db", "port": 5432, "check": {"id": "disk", "name": "disk", "ttl": "1h", "status": "warning"}},
  {"id": "cache-1", "name": "cache", "port": 6379}]}
END
run_backend
run_agent

# Without a terminal, top prints the state once.
prints_state() { "$MUSTER" top -http-addr "$at:8500" -interval 100ms >"$tmp/once.log" && has -E '^api +1 +0 +0 +1$' "$tmp/once.log"; }
await 30 'the output without a terminal' prints_state
has -E '^web1, server in dc1' "$tmp/once.log" || fail 'the output does not name the agent'
"$MUSTER" top -http-addr "$at:8500" -once -interval 100ms -format json | jq -e '.Services[] | select(.Name == "api") | .Passing == 1' >/dev/null || fail 'JSON'

screen -f /dev/null new-session -d -s top -x 100 -y 22 "$MUSTER top -http-addr $at:8500 -interval 200ms; echo ended with \$?; sleep 600"
shows 'muster top +live +web1, server in dc1' 'leader web1, term [0-9]+, last index' '^> db +0 +1 +0' '^  api +1 +0 +0' 'none yet'
# Rates decay, so the queries continue until the screen shows them.
while :; do dig "@$at" -p 8600 +short +tries=1 +time=2 api.service.consul nothing.service.consul || true; done >/dev/null &
shows 'DNS [0-9.]+/s' 'NOERROR [0-9.]+/s' 'NXDOMAIN [0-9.]+/s'
stop $!

stop "$backend"
shows '^> api +0 +0 +1 +0 +[0-9]+ s ago' '[0-9:]{8} +api +web1/api-1 +api port +passing → critical +connection refused at'
# The manual shows this screen. Numbers, DNS rates and the heaviest caller may differ.
: "${SHOT:=$tmp/documented}"
sed -e 's/ *$//' -e "s/$at/127.0.0.1/g" "$shot" >"$SHOT"
# Line breaks depend on the length of the version.
normalize() { sed -E -e '/^DNS /d' -e 's/heaviest caller: .*//' -e 's/[0-9]+\.[0-9]+\.[0-9]+(-[^ ,]+)?/VERSION/g' -e 's/[0-9]+/N/g' | tr -s ' \n' '\n'; }
# shellcheck disable=SC2016 # the backticks are Markdown
diff <(sed '1,/^\$ muster top$/d; /^```$/,$d' contrib/docs/use/ui.md | normalize) <(normalize <"$SHOT") || fail 'contrib/docs/use/ui.md shows a different screen; SHOT=FILE saves the current one'

# top uses colours unless NO_COLOR is set, and strips escape sequences from check output.
screen capture-pane -p -e -t top | has -F -e $'\e[31m' -e $'\e[33m' || fail 'no colours'
curl -sf -X PUT "http://$at:8500/v1/agent/check/fail/disk?note=%1b%5d2%3bowned%07full%1b%5b31m" || fail 'cannot fail the check'
shows 'web1/db-1 +disk +warning → critical +\]2;owned full'
screen display-message -p -t top '#{pane_title}' | has_no -x owned || fail 'check output changed the terminal title'
screen new-window -d -n plain "NO_COLOR=1 $MUSTER top -http-addr $at:8500 </dev/null; sleep 600"
await_match 30 'the screen with NO_COLOR' '*web1, server*' screen capture-pane -p -e -t plain
[[ $got != *$'\e[3'* ]] || fail 'colours despite NO_COLOR'
screen kill-window -t plain
curl -sf -X PUT "http://$at:8500/v1/agent/check/warn/disk" || fail 'cannot set the check to warning'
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
shows '^> critical +api-1 +web1 +'"$at"':9001' 'checks of web1/api-1' 'critical +api port .*' 'refused'
press Enter
shows "^api-1 on web1, $at:9001: critical"
press Escape
shows 'checks of web1/api-1'
press Escape
shows '^> api +0 +0 +1'

# A paused screen does not change until it is resumed.
press p
shows PAUSED
run_backend
shows 'PAUSED, [0-9]+ behind' '^> api +0 +0 +1'
press p
shows '  api +1 +0 +0' 'critical → passing'

press '?'
shows 'Any key goes back'
press x
shows '^  api +1'

# Small and large windows.
screen resize-window -t top -x 40 -y 10
shows '^  api +1 +0 +0 +1$' '^muster top  live$' '^4 services$'
lacks ' changes '
screen resize-window -t top -x 120 -y 30
shows ' changes '

# The agent restarts with other services.
stop "$agent"
shows 'not reachable since [0-9:]{8} \([0-9]+ s\): .*refused' '  api +1 +0 +0'
sed -i 's/"cache"/"newcomer"/' "$tmp/agent.json"
run_agent
shows ' live ' 'newcomer +1'
lacks '^..cache'

press q
shows 'ended with 0'
echo 'top passed'
