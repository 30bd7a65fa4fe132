# shellcheck shell=bash disable=SC2154 # a part of run.sh
# A script check of MariaDB, and the manual's warning about tcp checks.

# The server blocks only hosts that have a name, and never loopback.
remote=192.0.2.1
ip address add $remote/32 dev lo
printf '127.0.0.1 localhost\n%s prober\n' $remote >hosts
mount --bind hosts /etc/hosts

mount -t tmpfs -o mode=755 tmpfs /etc/mysql
save_password muster.cnf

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
sql 'ALTER USER muster ACCOUNT LOCK'
fails mysql 'account is locked'
sql 'ALTER USER muster ACCOUNT UNLOCK'

step 'it starts, and its port is already open'
stop "$database"
for _ in $(seq 600); do echo 'DO SLEEP(1);'; done >slow.sql
run_mariadb --init-file="$tmp/slow.sql"
fails mysql 'no answer within'

step 'it serves only reads, as a replica does'
crash "$database"
run_mariadb --read-only --max-connect-errors=5
passes mysql

step 'the check does not get its host blocked'
sql 'SET GLOBAL userstat = 1'
log_in() { mariadb --defaults-file=/etc/mysql/muster.cnf -h $remote -Ne 'SELECT 1'; }
probe_often() {
  service_file | sed "s/${ip[a]}/$remote/" | jq ".service.check += {interval: \"200ms\", timeout: \"$1\"}" | change_services a
}
probe_often 30s
is 1 sql "SELECT total_connections > 30 FROM information_schema.user_statistics WHERE user = 'muster'"
is 1 log_in
passes mysql

step 'neither do probes that time out while the server hangs'
waiting() { ss -Hlx src /run/mysqld/mysqld.sock | awk '{ print ($3 > 10) }'; }
kill -STOP "$database"
probe_often 200ms
is 1 waiting
probe_often 30s
kill -CONT "$database"
passes mysql
is 1 log_in

step 'a tcp check does, as the manual warns'
of_aborted="FROM information_schema.global_status WHERE variable_name = 'aborted_connects'"
aborted=$(sql "SELECT variable_value $of_aborted")
service_file | jq ".service.check = {tcp: \"$remote:3306\", interval: \"200ms\", timeout: \"30s\"}" | change_services a
is 1 sql "SELECT variable_value > $((aborted + 15)) $of_aborted"
refused 'is blocked' log_in
