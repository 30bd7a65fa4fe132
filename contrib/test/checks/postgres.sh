# shellcheck shell=bash disable=SC2154 # a part of run.sh
# The manual's check for PostgreSQL.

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
