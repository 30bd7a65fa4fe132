# shellcheck shell=bash disable=SC2154 # a part of run.sh
# A script check of PostgreSQL, and the manual's settings for PgBouncer.

programs=$(printf '%s\n' /usr/lib/postgresql/*/bin | sort -V | tail -n 1)
mount -t tmpfs -o mode=755 tmpfs /etc/postgresql # psql would take the port from this machine's clusters
install -d -o postgres /run/postgresql data
runuser -u postgres -- "$programs/initdb" --no-sync --no-locale --auth-local peer --auth-host scram-sha-256 data >initdb.log

run_postgres() {
  spawn_as postgres postgres "$programs/postgres" -D data -c fsync=off -h "${ip[a]}" "$@"
  database=$!
}
pg_isready_code() {
  pg_isready -q
  echo $?
}

step 'a primary'
run_postgres
await 60 'the role is created' runuser -u postgres -- psql -c "$(recipe PostgreSQL sql)"
save_password muster.pgpass
add_client a < <(recipe PostgreSQL json)
passes postgres

hangs_and_recovers postgres "$database"

step 'it refuses every login over the network'
cp data/pg_hba.conf pg_hba.conf
printf 'local all all peer\nhost all all all reject\n' >data/pg_hba.conf
kill -HUP "$database"
fails postgres 'rejects connection'
is 0 pg_isready_code
cp pg_hba.conf data/pg_hba.conf

step 'it starts, and still replays its log'
stop "$database"
install -o postgres /dev/null data/standby.signal
run_postgres -c hot_standby=off
fails postgres 'the database system is not accepting connections'
is 1 pg_isready_code

step 'a standby that serves reads'
stop "$database"
run_postgres
passes postgres
is t runuser -u postgres -- psql -Atc 'SELECT pg_is_in_recovery()'

step 'PgBouncer, with the settings of the manual, connects soon after a gap'
spawn dnsmasq dnsmasq -k -u root --pid-file= -C /dev/null --no-resolv --bind-interfaces --listen-address=127.0.0.53 \
  --server="/consul/${ip[server]}#8600"
echo 'nameserver 127.0.0.53' >resolv.conf
cat >pgbouncer.ini <<INI
[databases]
postgres = host=postgres.service.consul user=muster password=secret
[pgbouncer]
listen_addr = 127.0.0.1
auth_type = any
resolv_conf = $tmp/resolv.conf
$(block_with "$repo/contrib/docs/reference/differences.md" ini dns_max_ttl)
INI
chmod 644 resolv.conf pgbouncer.ini
spawn_as postgres pgbouncer /usr/sbin/pgbouncer pgbouncer.ini
await 30 'PgBouncer listens' has 'process up' pgbouncer.log

at a maint -enable -service postgres
is NXDOMAIN rcode "${ip[server]}" postgres.service.consul
through_pgbouncer() { PGCONNECT_TIMEOUT=2 psql -h 127.0.0.1 -p 6432 -U muster -d postgres -Atc 'SELECT 1'; }
! capture through_pgbouncer || fail 'PgBouncer connects without a name'
has 'dns lookup failed' -i pgbouncer.log || fail "PgBouncer has not looked the name up: $(<pgbouncer.log)"

at a maint -disable -service postgres
await_match 8 'a query works again' 1 through_pgbouncer # PgBouncer's own default waits for 15 s
