#!/usr/bin/env bash
# A Patroni cluster (Debian: patroni, postgresql) on muster: three servers, and two database hosts with a client
# agent each. The hosts are configured as contrib/docs/reference/cluster.md recommends.
#
# 1. The agents of both database hosts restart. Then the muster leader freezes and dies while Patroni renews its session.
#    The primary must stay primary.
# 2. A lock with Patroni's lock delay must be free once the delay has passed.
# 3. The primary's host dies. Its lock must last for Patroni's whole TTL. The replica must take the lock on the first try,
#    and must accept writes and appear in DNS as the primary within 6 s.
# 4. Without a quorum, muster must return a status that makes Patroni retry.
. "$(dirname "$0")/setup.sh"
require patroni:patroni /usr/lib/python3/dist-packages/consul:python3-consul /usr/lib/postgresql:postgresql dig:bind9-dnsutils
bin=$(find /usr/lib/postgresql -maxdepth 2 -name bin | sort -V | tail -n 1)
ttl=24 loop=2 within=6 # seconds
as=()
if [ "$(id -u)" = 0 ]; then # PostgreSQL does not run as root
  chown postgres "$tmp"
  as=(setpriv --reuid=postgres --regid=postgres --init-groups)
fi
kill_postgres() { # HOST
  local file=$tmp/db$1/postmaster.pid
  if [ -e "$file" ]; then kill -9 "$(head -n 1 "$file")" 2>/dev/null || true; fi
}
kill_databases() { kill_postgres 11; kill_postgres 12; }
at_exit kill_databases

declare -A muster patroni # pids by host
start_muster() { # HOST FLAG...
  start_agent "host$1" "$net.$1" -retry-join "$net.1" -config-file "$tmp/stay.json" "${@:2}"
  muster[$1]=$!
}
start_patroni() { # HOST
  local me=$net.$1
  cat >"$tmp/$1.yml" <<YML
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
  data_dir: "$tmp/db$1"
  bin_dir: "$bin"
  pgpass: "$tmp/pgpass$1"
  authentication: {superuser: {username: postgres}, replication: {username: postgres}}
  parameters: {unix_socket_directories: "", fsync: "off"}
YML
  spawn "patroni$1" "${as[@]}" patroni "$tmp/$1.yml"
  patroni[$1]=$!
}
seconds() { printf '%d.%01d s' $(($1 / 1000)) $(($1 % 1000 / 100)); }
sql() { PGCONNECT_TIMEOUT=1 "$bin/psql" -qAt -h "$net.$1" -U postgres -d postgres -c "$2"; }
is_role() { [ "$(curl -s "http://$net.$1:8008/patroni" | jq -r '.role+" "+.state' | sed s/^primary/master/)" = "$2 running" ]; }
lock() { curl -s -w ' %{http_code}' "http://$net.12:8500/v1/kv/service/db/leader?raw"; }
holds() { [ "$(lock)" = "$1 200" ]; }
lock_released() { case $(lock) in 'db12 200' | *' 404') ;; *) return 1 ;; esac } # an error does not count
in_dns() { [ "$(dig +short +time=1 +tries=1 "@$net.12" -p 8600 master.db.service.consul)" = "$net.$1" ]; }
writes() { sql "$1" 'INSERT INTO t VALUES (1)'; }
leader() { curl -sf "http://$net.12:8500/v1/status/leader" | jq -r . | cut -d: -f1; }
assert() { # WHAT ARITHMETIC-CONDITION
  check "$1" 1 "$(($2))"
  if (($2)); then echo "ok: $1"; fi
}

for host in 1 2 3; do start_muster $host -server -bootstrap-expect 3; done
for host in 11 12; do start_muster $host; done
has_leader() { [ -n "$(leader)" ]; }
await 30 'muster has a leader' has_leader
start_patroni 11
await 90 'db11 is the primary' is_role 11 master
start_patroni 12
await 90 'db12 is a replica' is_role 12 replica
sql 11 'CREATE TABLE t (n int)'
await 30 'a row arrives' sql 12 'SELECT n FROM t'
await 30 'the primary is in DNS' in_dns 11
echo "a primary and a replica run (${SECONDS}s)"

for host in 11 12; do
  stop "${muster[$host]}"
  start_muster $host
  await 30 "the agent of db$host is back" curl -sf "http://$net.$host:8500/v1/health/ready"
done
sleep $((2 * loop))
demoted=$(matches -ci 'demot' "$tmp/patroni11.log")
assert "the agents of both hosts restart: the primary steps down $demoted times" "demoted == 0"
holds db11 || fail 'the primary has lost its lock in the restart'
await 30 'the primary is in DNS after the restart' in_dns 11

address=$(leader)
victim=${muster[${address##*.}]}
kill -STOP "$victim"
sleep $((loop + 1)) # Patroni sends it a session renewal during this time
crash "$victim"
refused=0
for ((end = SECONDS + 4 * loop; SECONDS < end;)); do
  writes 11 2>/dev/null || refused=$((refused + 1))
  sleep 0.1
done
demoted=$(matches -ci 'demot' "$tmp/patroni11.log")
assert "the muster leader dies while a session is renewed: the primary refuses $refused writes, and steps down $demoted times" \
  "refused == 0 && demoted == 0"
await 60 'db11 is still the primary' is_role 11 master
await 60 'db12 is still a replica' is_role 12 replica

# With Patroni's lock delay of 1 ms, the second session gets the lock as soon as the first is destroyed.
put() { curl -s -X PUT --data "${2:-}" "http://$net.12:8500/v1/$1"; }
session() { put session/create '{"LockDelay": "1ms", "Behavior": "delete", "TTL": "10s"}' | jq -r .ID; }
refused=0
for ((i = 0; i < 20; i++)); do
  one=$(session) two=$(session)
  [ "$(put "kv/try?acquire=$one")" = true ] || fail 'the test lock is not free'
  put "session/destroy/$one" >/dev/null
  [ "$(put "kv/try?acquire=$two")" = true ] || refused=$((refused + 1))
  put "session/destroy/$two" >/dev/null
  sleep 0.2
done
assert "a lock with a delay of 1 ms is refused $refused times of 20" "refused == 0"

holds db11 || fail 'the primary has no lock'
crash "${patroni[11]}" "${muster[11]}"
kill_postgres 11
died=$(now_ms)
await 60 'the lock is released' lock_released
free=$(now_ms)
await 60 'db12 has the lock' holds db12
taken=$(now_ms)
await 60 'db12 accepts writes' writes 12
written=$(now_ms)
await 60 'db12 is in DNS' in_dns 12
named=$(now_ms)
tries=$(matches -c 'Could not take out TTL lock' "$tmp/patroni12.log")
# The last renewal was up to one loop before the death, and half a second allows for a busy machine.
least=$(((ttl - loop) * 1000 - 500))
assert "the lock of the dead primary lasts for $(seconds $((free - died))) (TTL $ttl s)" "free - died >= $least && free - died <= (ttl + 2) * 1000"
assert "the replica takes it $(seconds $((taken - free))) later, after $tries failed tries" "tries == 0"
assert "it writes $(seconds $((written - free))), and is in DNS $(seconds $((named - free))), after the lock's end" \
  "written - free <= $within * 1000 && named - free <= $within * 1000"
# Patroni retries only on status 500. Any other status demotes the primary.
held=$(curl -sf "http://$net.12:8500/v1/kv/service/db/leader" | jq -r '.[0].Session')
address=$(leader)
crash "${muster[${address##*.}]}"
status=$(curl -s -o /dev/null -w '%{http_code}' -X PUT "http://$net.12:8500/v1/session/renew/$held")
assert "without a majority of servers, the renewal of a session gets status $status" "status == 500"
summarize
echo "patroni: failed over in $(seconds $((named - died))) (${SECONDS}s)"
