# shellcheck shell=bash disable=SC2154 # a part of run.sh
# No database is in DNS while it has Debian's defaults. After its recipe, the caller can use it.

open_page use/databases.md
on web1 systemctl start postgresql mariadb redis-server
for host in web1 server2; do run $host 'tee /etc/db.secret'; done

# define_database KIND: the guide calls each of them db.
define_database() {
  block web1 json "\"interval\": \"1s\", \"$1\"" | sed "s/\"db\"/\"$1\"/" |
    on web1 install -m 644 /dev/stdin "/etc/muster.d/$1.json"
  on web1 muster reload
}

block web1 sql 'CREATE ROLE' | on web1 sudo -u postgres psql
define_database postgres
stays_out postgres 'connection refused'
run web1 listen_addresses
is 1 call env PGPASSWORD=CHECK_SECRET psql -h primary.postgres.service.consul -U muster -d postgres -Atc 'SELECT 1'

block web1 sql 'CREATE USER' | on web1 mariadb
define_database mysql
stays_out mysql 'connection refused'
run web1 bind-address
is 1 call mariadb -h primary.mysql.service.consul -u muster -pCHECK_SECRET -Ne 'SELECT 1'

redis() { call env REDISCLI_AUTH=APP_SECRET redis-cli -h "$1.consul" "${@:2}"; }
define_database redis
stays_out redis 'connection refused'
on web1 redis-cli config set bind 0.0.0.0
stays_out redis 'protected mode'
for host in web1 server2; do run $host requirepass; done
is PONG redis primary.redis.service ping

open_page use/primaries.md
redis web1.node replicaof "$(address_of server2)" 6380 # nothing listens there
for host in web1 server2; do
  block $host json '"role": "primary"' |
    on $host tee /etc/muster.d/redis.json >/dev/null
  on $host muster reload
done
is OK redis primary.redis.service set color blue
is "$(address_of server2)" lookup redis

redis web1.node replicaof "$(address_of server2)" 6379
is blue redis web1.node get color
on server2 systemctl stop redis-server
is "$(address_of web1)" lookup redis
redis web1.node replicaof no one
is 5 redis primary.redis.service append color s
