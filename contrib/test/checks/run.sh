#!/usr/bin/env bash
# Runs the checks of the manual against real programs, in a cluster from `muster init`. Clients probe, and the server is asked.
# The databases have the checks of testdata/script-recipes.md here, and the built-in ones in ../databases.
# Usage: [PARTS='postgres mariadb redis hold web https'] contrib/test/checks/run.sh [MUSTER-BINARY]
#
# The parts mostly wait, so they run side by side. Each has its own cluster, network and /run.
. "$(dirname "$0")/../lib.sh"
require dig:bind9-dnsutils jq:jq curl:curl ip:iproute2 nginx:nginx-light gunicorn:gunicorn redis-server:redis-server \
  pg_ctlcluster:postgresql mariadbd-safe:mariadb-server caddy:caddy openssl:openssl \
  /usr/sbin/pgbouncer:pgbouncer dnsmasq:dnsmasq-base
setup "$@"

read -ra parts <<<"${PARTS:-postgres mariadb redis hold web https}"
if [ ${#parts[@]} -gt 1 ]; then
  running=() status=0
  for part in "${parts[@]}"; do
    PARTS=$part "$script" >"$tmp/$part.out" 2>&1 &
    running+=($!)
  done

  for job in "${running[@]}"; do wait "$job" || status=$?; done
  tail -n +1 "$tmp"/*.out
  exit $status
fi

if ! isolate --net --mount; then
  skip "$PARTS, because this machine allows no namespaces"
  exit
fi
. "$repo/contrib/test/lib/checked_hosts.sh"

# run_nginx SERVERS: starts nginx as one process, whose pid is $nginx.
run_nginx() {
  echo "daemon off; master_process off; events {} http { access_log off; $1 }" >nginx.conf
  spawn nginx nginx -e stderr -c "$tmp/nginx.conf"
  # shellcheck disable=SC2034 # for the parts
  nginx=$!
}

# results prints the status and output of each check of the client a.
results() { api a /v1/agent/checks | jq -r '.[] | "\(.Status): \(.Output)"'; }

# passes SERVICE: the client's instance is in DNS, and has no warning.
passes() {
  await_match 60 "$1 is in DNS" "${ip[a]}" query server "$1.service"
  is a passing "$1"
}
passing() { api server "/v1/health/service/$1?passing" | jq -r '.[].Node.Node'; }

# fails SERVICE OUTPUT: a check is critical with that output, and the name is empty.
fails() {
  await_match 60 "the check says '$2'" "*critical: *$2*" results
  is NXDOMAIN rcode "${ip[server]}" "$1.service.consul"
}

# hangs_and_recovers SERVICE PID
hangs_and_recovers() {
  step 'the server hangs, and recovers'
  kill -STOP "$2"
  fails "$1" 'no answer within'
  kill -CONT "$2"
  passes "$1"
}

ip=([server]=127.0.1.1 [a]=127.0.1.2 [b]=127.0.1.3 [c]=127.0.1.4)
settings='"enable_local_script_checks": true'
init server
start server
ready server

# shellcheck source=/dev/null
. "$repo/contrib/test/checks/$PARTS.sh"
