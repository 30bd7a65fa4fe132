# shellcheck shell=bash disable=SC2154 # a part of run.sh
# The manual's check for MariaDB, on the database's host and from another one.

# The server blocks only hosts that have a name, and never loopback.
remote=192.0.2.1
ip address add $remote/32 dev lo
printf '127.0.0.1 localhost\n%s prober\n' $remote >hosts
mount --bind hosts /etc/hosts

options=(--no-defaults --user=mysql --datadir=/run/mysqld/data --innodb-log-file-size=4M)
install -d -o mysql /run/mysqld
mariadb-install-db "${options[@]}" --skip-test-db >install.log 2>&1

run_mariadb() {
  spawn mariadb mariadbd "${options[@]}" --socket=/run/mysqld/mysqld.sock "$@"
  database=$!
}
sql() { mariadb --no-defaults -u root -Ne "$1"; }
service_file() { recipe 'MySQL and MariaDB' json; }

step 'a primary'
run_mariadb
await 60 'the user is created' sql "$(recipe 'MySQL and MariaDB' sql)"
add_client a < <(service_file)
passes mysql

hangs_and_recovers mysql "$database"

step 'it refuses the login'
sql 'ALTER USER muster@localhost ACCOUNT LOCK'
fails mysql 'account is locked'
sql 'ALTER USER muster@localhost ACCOUNT UNLOCK'

step 'it starts, and its port is already open'
stop "$database"
for _ in $(seq 600); do echo 'DO SLEEP(1);'; done >slow.sql
run_mariadb --init-file="$tmp/slow.sql"
fails mysql 'no answer within'

step 'it serves only reads, as a replica does'
crash "$database"
run_mariadb --read-only --max-connect-errors=5
passes mysql

step 'a check from another host does not get that host blocked'
sql "CREATE USER remote IDENTIFIED BY 'secret'; SET GLOBAL userstat = 1"
printf '[client]\nhost=%s\nuser=remote\npassword=secret\n' $remote >remote.cnf
service_file | sed "s|-u muster|--defaults-file=$tmp/remote.cnf|" |
  jq '.service.check += {interval: "200ms", timeout: "30s"}' | change_services a
is 1 sql "SELECT total_connections > 15 FROM information_schema.user_statistics WHERE user = 'remote'"
is 1 mariadb --defaults-file=remote.cnf -Ne 'SELECT 1'
passes mysql

step 'a tcp check does, as the manual warns'
service_file | jq ".service.check = {tcp: \"$remote:3306\", interval: \"200ms\", timeout: \"30s\"}" | change_services a
is 1 sql "SELECT variable_value > 15 FROM information_schema.global_status WHERE variable_name = 'aborted_connects'"
refused 'is blocked' mariadb --defaults-file=remote.cnf -Ne 'SELECT 1'
