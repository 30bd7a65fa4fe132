# shellcheck shell=bash disable=SC2034,SC2154 # a part of rig.sh
# MariaDB and MySQL.

kind=mysql port=3306 tls_port=3306
is_full='Too many connections' no_access='denied'

options=(--no-defaults --innodb-buffer-pool-size=16M --innodb-flush-log-at-trx-commit=2)
if [ "$product" = mariadb ]; then
  client=mariadb daemon=/usr/sbin/mariadbd
  options+=(--innodb-log-file-size=8M)
  initialize() { as_nobody mariadb-install-db "$@" --skip-test-db; }
  follow="CHANGE MASTER TO master_host = '${ip[a]}', master_user = 'app', master_use_gtid = slave_pos, master_connect_retry = 1"
else
  client=$tmp/conda/bin/mysql daemon=$tmp/conda/bin/mysqld
  options+=(--innodb-redo-log-capacity=8M --mysqlx=off)
  initialize() { as_nobody "$daemon" "$@" --initialize-insecure; }
  follow="CHANGE REPLICATION SOURCE TO source_host = '${ip[a]}', source_user = 'app', source_ssl = 1,
    source_connect_retry = 1, source_retry_count = 1000"
  needed_grant=$(guide_grant MySQL)
fi

sql() { "$client" --no-defaults -S "/run/db-$1/socket" -u root -Ne "$2"; }
is_up() { sql "$1" 'DO 1'; }

spawn_database() {
  install -d -o nobody "/run/db-$1"
  spawn_as nobody "db-$1" "$daemon" "${options[@]}" "--datadir=$tmp/db-$1" "--socket=/run/db-$1/socket" \
    "--bind-address=${ip[$1]}" "--server-id=${ip[$1]##*.}" --log-bin=binlog "--read-only=${read_only:-on}" \
    "--ssl-cert=$tmp/db.pem" "--ssl-key=$tmp/db.key" --max-connect-errors=20
}

create_server() {
  make_directory "$1"
  initialize "${options[@]}" "--datadir=$tmp/db-$1" >"db-$1.log" 2>&1
  start_database "$1"
}

create_primary() {
  create_server "$1"
  sql "$1" "$(guide sql read_only) $(guide sql 'CREATE USER')
    CREATE DATABASE app; CREATE TABLE app.notes (note TEXT); INSERT INTO app.notes VALUES ('');
    CREATE USER app; GRANT UPDATE, REPLICATION SLAVE ON *.* TO app"
}

create_replica() {
  create_server "$1"
  sql "$1" "$follow; START REPLICA"
}

# A host whose configuration lacks the guide's read_only. It does not follow its old primary either.
start_as_primary() { read_only=off start_database "$1"; }

promote() { sql "$1" "STOP REPLICA; RESET REPLICA ALL; $(guide sql read_only)"; }
stop_replication() { sql "$1" 'STOP REPLICA SQL_THREAD'; }
resume_replication() { sql "$1" 'START REPLICA'; }
run_long_transaction() { sql "$1" "CREATE TABLE app.big (n INT); BEGIN; INSERT INTO app.big VALUES (1); DO SLEEP($2); COMMIT"; }

set_password() { sql a "ALTER USER muster IDENTIFIED BY '$1'"; }
refuse_check() { sql "$1" 'ALTER USER muster ACCOUNT LOCK'; }

write_to() { "$client" --no-defaults -h "$1" -u app -e "UPDATE app.notes SET note = '$2'"; }
read_from() { sql "$1" 'SELECT note FROM app.notes'; }
read_as_check() { MYSQL_PWD=$password "$client" --no-defaults -h "$1" -u muster -e 'SELECT note FROM app.notes'; }

open_session() { "$client" --no-defaults -S "/run/db-$1/socket" -u root app <&8 & }
count_sessions() { sql "$1" "SELECT COUNT(*) FROM information_schema.processlist WHERE db = 'app'"; }
limit_sessions() { sql "$1" "SET GLOBAL max_connections = $2"; }

# Without their pauses, the probes would reach max_connect_errors in each of these steps.
check_spared() {
  stays 17 "${ip[a]}" readers
  refused 'command denied' env "MYSQL_PWD=$(<db.secret)" "$client" --no-defaults -h "${ip[$1]}" -u muster -e 'SELECT note FROM app.notes'

  step 'probes that time out in a hang do not get the host blocked either'
  change_services "$1" < <(guide_file)
  await_match 30 'the check passes' 'passing: *' check_on "$1"
  signal_database STOP "$1"
  change_services "$1" < <(guide_file | jq '.service.check += {interval: "100ms", timeout: "100ms"}')
  is "${ip[a]}" readers
  stays 6 "${ip[a]}" readers
  signal_database CONT "$1"
  change_services "$1" < <(guide_file)
  is "$both" readers

  change_services "$1" < <(guide_file_with_tls)
  await_match 30 'the check pauses again' 'critical: *the next one waits*' check_on "$1"
}
