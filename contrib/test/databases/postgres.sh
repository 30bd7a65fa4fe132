# shellcheck shell=bash disable=SC2034,SC2154 # a part of rig.sh
# PostgreSQL.

kind=postgres port=5432 tls_port=5432
is_full='SQLSTATE 53300' no_access='permission denied'
programs=$(printf '%s\n' /usr/lib/postgresql/*/bin | sort -V | tail -n 1)
needed_grant=$(guide_grant PostgreSQL)

sql() { "$programs/psql" -XqAt -h "/run/db-$1" -U admin postgres -c "$2"; }
is_up() { sql "$1" 'SELECT 1'; }

# Three connections are reserved for superusers, so ten are the limit for the check.
spawn_database() {
  install -d -o nobody "/run/db-$1"
  spawn_as nobody "db-$1" "$programs/postgres" -D "db-$1" -k "/run/db-$1" -h "${ip[$1]}" -N 13 -c fsync=off \
    -c ssl=on -c "ssl_cert_file=$tmp/db.pem" -c "ssl_key_file=$tmp/db.key"
}

create_primary() {
  make_directory "$1"
  as_nobody "$programs/initdb" --no-sync --no-locale -U admin -A trust "db-$1" >/dev/null
  printf 'host all admin all trust\nhost all all samenet scram-sha-256\n' >>"db-$1/pg_hba.conf"

  start_database "$1"
  sql "$1" "$(guide sql 'CREATE ROLE') CREATE TABLE notes AS SELECT '' AS note"
}

create_replica() {
  make_directory "$1"
  as_nobody "$programs/pg_basebackup" -h /run/db-a -U admin -c fast -NRD "db-$1"
  start_database "$1"
}

promote() { sql "$1" 'SELECT pg_promote()' >/dev/null; }
stop_replication() { sql "$1" 'SELECT pg_wal_replay_pause()' >/dev/null; }
resume_replication() { sql "$1" 'SELECT pg_wal_replay_resume()' >/dev/null; }
run_long_transaction() { sql "$1" "BEGIN; CREATE TABLE big AS SELECT generate_series(1, 100000); SELECT pg_sleep($2); COMMIT"; }

set_password() { sql a "ALTER ROLE muster PASSWORD '$1'"; }
refuse_check() { sql "$1" 'ALTER ROLE muster NOLOGIN'; }

write_to() { "$programs/psql" -Xq -h "$1" -U admin postgres -c "UPDATE notes SET note = '$2'"; }
read_from() { sql "$1" 'TABLE notes'; }
read_as_check() { PGPASSWORD=$password "$programs/psql" -X -h "$1" -U muster postgres -c 'TABLE notes'; }

open_session() { PGAPPNAME=idle "$programs/psql" -X -h "/run/db-$1" -U admin postgres <&8 & }
count_sessions() { sql "$1" "SELECT count(*) FROM pg_stat_activity WHERE application_name = 'idle'"; }
limit_sessions() { :; } # only a restart changes it
limit_processes() { as_nobody prlimit --pid "${database[$1]}" "--nproc=$2:"; }
