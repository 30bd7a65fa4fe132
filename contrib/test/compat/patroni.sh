#!/usr/bin/env bash
# A Patroni cluster (Debian: patroni, postgresql) on muster: three servers, and two database hosts with a client
# agent each. The hosts are configured as contrib/docs/operations.md recommends.
#
# 1. The muster leader freezes, and dies while Patroni renews its session: the primary stays primary.
# 2. A lock with Patroni's lock delay is free when that has passed.
# 3. The primary's host dies: its lock lasts for Patroni's whole TTL. The replica takes it at the first try, and is
#    the primary that writes, and that DNS names, within 6 s.
# 4. Most servers are dead: the status is one that has Patroni try again.
set -euo pipefail
cd "$(dirname "$0")"
# shellcheck source=tools.sh disable=SC1091,SC2154
. ./tools.sh
packages patroni:patroni /usr/lib/python3/dist-packages/consul:python3-consul /usr/lib/postgresql:postgresql curl:curl jq:jq dig:bind9-dnsutils
bin=$(find /usr/lib/postgresql -maxdepth 2 -name bin | sort -V | tail -n 1)
ttl=24 loop=2 within=6 # seconds
as=()
if [ "$(id -u)" = 0 ]; then # PostgreSQL does not run as root
  chown postgres "$dir"
  as=(setpriv --reuid=postgres --regid=postgres --init-groups)
fi
kill_postgres() { # HOST
  local file=$dir/db$1/postmaster.pid
  if [ -e "$file" ]; then kill -9 "$(head -n 1 "$file")" 2>/dev/null || true; fi
}
trap 'kill_postgres 11; kill_postgres 12; finish' EXIT

declare -A muster patroni # process ids by host
start_muster() { # HOST FLAG...
  local host=$1; shift
  "$MUSTER" agent -node "host$host" -bind "$net.$host" -client "$net.$host" -data-dir "$dir/muster$host" \
    -retry-join "$net.1" -config-file "$dir/agent.json" "$@" >"$dir/muster$host.log" 2>&1 &
  muster[$host]=$!
  also $!
}
start_patroni() { # HOST
  local me=$net.$1
  cat >"$dir/$1.yml" <<YML
scope: db
name: db$1
restapi: {listen: "$me:8008", connect_address: "$me:8008"}
consul: {host: "$me:8500", register_service: true}
bootstrap:
  dcs: {ttl: $ttl, loop_wait: $loop, retry_timeout: 10, failsafe_mode: true, maximum_lag_on_failover: 1048576}
  initdb: [{encoding: UTF8}, data-checksums]
  pg_hba: ["host all all 127.0.0.0/8 trust", "host replication all 127.0.0.0/8 trust"]
postgresql:
  listen: "$me:5432"
  connect_address: "$me:5432"
  data_dir: "$dir/db$1"
  bin_dir: "$bin"
  pgpass: "$dir/pgpass$1"
  authentication: {superuser: {username: postgres}, replication: {username: postgres}}
  parameters: {unix_socket_directories: "", fsync: "off"}
YML
  "${as[@]}" patroni "$dir/$1.yml" >"$dir/patroni$1.log" 2>&1 &
  patroni[$1]=$!
  also $!
}
slay() { kill -9 "$@"; wait "$@" 2>/dev/null || true; }
ms() { date +%s%3N; }
seconds() { printf '%d.%01d s' $(($1 / 1000)) $(($1 % 1000 / 100)); }
sql() { PGCONNECT_TIMEOUT=1 "$bin/psql" -qAt -h "$net.$1" -U postgres -d postgres -c "$2"; }
is_role() { [ "$(curl -s "http://$net.$1:8008/patroni" | jq -r '.role+" "+.state' | sed s/^primary/master/)" = "$2 running" ]; }
lock() { curl -s -w ' %{http_code}' "http://$net.12:8500/v1/kv/service/db/leader?raw"; }
holds() { [ "$(lock)" = "$1 200" ]; }
has_ended() { case $(lock) in 'db12 200' | *' 404') ;; *) return 1 ;; esac } # an error does not say that it has
in_dns() { [ "$(dig +short +time=1 +tries=1 "@$net.12" -p 8600 master.db.service.consul)" = "$net.$1" ]; }
writes() { sql "$1" 'INSERT INTO t VALUES (1)'; }
leader() { curl -sf "http://$net.12:8500/v1/status/leader" | jq -r . | cut -d: -f1; }
wrong=0
check() { # WHAT, and a condition for [[ ]] in numbers
  if (($2)); then echo "ok    $1"; else echo "WRONG $1"; wrong=1; fi
}

echo '{"leave_on_terminate": false}' >"$dir/agent.json"
for host in 1 2 3; do start_muster $host -server -bootstrap-expect 3; done
for host in 11 12; do start_muster $host; done
has_leader() { [ -n "$(leader)" ]; }
until_ok 'muster has a leader' 30 has_leader
start_patroni 11
until_ok 'the first leads' 90 is_role 11 master
start_patroni 12
until_ok 'the second replicates' 90 is_role 12 replica
sql 11 'CREATE TABLE t (n int)'
until_ok 'a row arrives' 30 sql 12 'SELECT n FROM t'
until_ok 'the primary is in DNS' 30 in_dns 11
echo "a primary and a replica run (${SECONDS}s)"

address=$(leader)
victim=${muster[${address##*.}]}
kill -STOP "$victim"
sleep $((loop + 1)) # in which Patroni asks it to renew the session
slay "$victim"
refused=0
for ((end = SECONDS + 4 * loop; SECONDS < end;)); do
  writes 11 2>/dev/null || refused=$((refused + 1))
  sleep 0.1
done
demoted=$(grep -ci 'demot' "$dir/patroni11.log" || true)
check "the muster leader dies while a session is renewed: the primary refuses $refused writes, and steps down $demoted times" \
  "refused == 0 && demoted == 0"
until_ok 'the first leads again' 60 is_role 11 master
until_ok 'the second follows again' 60 is_role 12 replica

# Sessions with the lock delay of Patroni's, 1 ms: the second one gets the lock in the moment that the first one ends.
put() { curl -s -X PUT --data "${2:-}" "http://$net.12:8500/v1/$1"; }
session() { put session/create '{"LockDelay": "1ms", "Behavior": "delete", "TTL": "10s"}' | jq -r .ID; }
refused=0
for ((i = 0; i < 20; i++)); do
  one=$(session) two=$(session)
  [ "$(put "kv/try?acquire=$one")" = true ] || fail 'the lock to try is not free'
  put "session/destroy/$one" >/dev/null
  [ "$(put "kv/try?acquire=$two")" = true ] || refused=$((refused + 1))
  put "session/destroy/$two" >/dev/null
  sleep 0.2
done
check "a lock with a delay of 1 ms is refused $refused times of 20" "refused == 0"

holds db11 || fail 'the primary has no lock'
slay "${patroni[11]}" "${muster[11]}"
kill_postgres 11
died=$(ms)
until_ok 'the lock ends' 60 has_ended
free=$(ms)
until_ok 'the second has the lock' 60 holds db12
taken=$(ms)
until_ok 'the second writes' 60 writes 12
written=$(ms)
until_ok 'the second is in DNS' 60 in_dns 12
named=$(ms)
tries=$(grep -c 'Could not take out TTL lock' "$dir/patroni12.log" || true)
# The last renewal was up to one loop before the death, and half a second is for a busy machine.
least=$(((ttl - loop) * 1000 - 500))
check "the lock of the dead primary lasts for $(seconds $((free - died))) (TTL $ttl s)" "free - died >= least && free - died <= (ttl + 2) * 1000"
check "the replica takes it $(seconds $((taken - free))) later, after $tries failed tries" "tries == 0"
check "it writes $(seconds $((written - free))), and is in DNS $(seconds $((named - free))), after the lock's end" \
  "written - free <= within * 1000 && named - free <= within * 1000"
# Patroni tries again only after status 500. After any other it gives the primary up.
held=$(curl -sf "http://$net.12:8500/v1/kv/service/db/leader" | jq -r '.[0].Session')
address=$(leader)
slay "${muster[${address##*.}]}"
status=$(curl -s -o /dev/null -w '%{http_code}' -X PUT "http://$net.12:8500/v1/session/renew/$held")
check "without a majority of servers, the renewal of a session gets status $status" "status == 500"
[ $wrong = 0 ] || fail "Patroni on muster (${SECONDS}s)"
echo "patroni: failed over in $(seconds $((named - died))) (${SECONDS}s)"
