# shellcheck shell=bash
# Functions for the scripts that run inside a container with systemd.
. "$(dirname "$0")/../lib.sh"
. "$(dirname "$0")/manual.sh"
make_tmp

# from_manual PAGE TEXT: runs the sh block of the installed manual that contains TEXT.
from_manual() {
  local commands
  commands=$(block_with "/usr/share/doc/muster/$1" sh "$2")
  bash -e -o pipefail -c "$commands"
}

# property UNIT NAME: prints a property of a unit.
property() { systemctl show -P "$2" "$1"; }

port_is_free() { ss -Hlntu src 127.0.0.1:53 | has_no .; }

# shellcheck disable=SC2120 # response passes arguments
query_web() { dig @127.0.0.1 +short +tries=1 +time=5 web.service.consul "$@"; }

# configure JSON-MEMBERS: writes the configuration of a single server, readable by the agent.
configure() {
  echo "{\"server\": true, \"bootstrap_expect\": 1, $1}" >/etc/muster.d/site.json
  chgrp muster /etc/muster.d/site.json
  chmod 0640 /etc/muster.d/site.json
}
service() { echo "\"service\": {\"name\": \"web\", \"address\": \"192.0.2.$1\"}"; }

# without_outage COMMAND...: runs a command while a client sends queries. Every query must be answered.
without_outage() {
  local client
  rm -f "$tmp/done"
  : >"$tmp/answers"
  while [ ! -e "$tmp/done" ]; do query_web | grep . || echo failed; done >>"$tmp/answers" &
  client=$!
  await 30 'queries before the command' has_answers 3
  "$@" >/dev/null
  await 30 'queries after the command' has_answers $(($(wc -l <"$tmp/answers") + 10))
  touch "$tmp/done"
  wait $client
  [ "$(sort -u "$tmp/answers")" = "$(query_web)" ] || fail "$*: $(sort "$tmp/answers" | uniq -c)"
  echo "ok: $(wc -l <"$tmp/answers") queries, 0 failed: $*"
}
has_answers() { [ "$(wc -l <"$tmp/answers")" -ge "$1" ]; }
