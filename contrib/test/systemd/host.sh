# Sourced by the tests of packages, on a host with systemd.
# shellcheck shell=bash
set -euo pipefail
fail() { echo "FAIL: $1"; exit 1; }
name=web.service.consul
port53() { dig @127.0.0.1 +short +tries=1 +time=5 $name; }

# settings TEXT: what site.json holds beside the role, readable for the agent.
settings() {
  echo "{\"server\": true, \"bootstrap_expect\": 1, $1}" >/etc/muster.d/site.json
  chgrp muster /etc/muster.d/site.json
  chmod 0640 /etc/muster.d/site.json
}
service() { echo "\"service\": {\"name\": \"web\", \"address\": \"192.0.2.$1\"}"; }

# steadily COMMAND...: runs it while clients ask, none of which may go without an answer.
steadily() {
  rm -f /tmp/asked
  (while [ ! -e /tmp/done ]; do port53 || echo failed; done >/tmp/asked) &
  local asking=$!
  sleep 0.2
  "$@"
  sleep 0.2
  touch /tmp/done
  wait $asking
  rm /tmp/done
  [ "$(sort -u /tmp/asked)" = "$(port53)" ] || fail "$*: $(sort /tmp/asked | uniq -c)"
  echo "   $(wc -l </tmp/asked) queries, 0 failed: $*"
}
