# shellcheck shell=bash disable=SC2154 # a part of run.sh
# No database is in DNS while it has Debian's defaults. After its recipe, the caller can use it.

open_page use/databases.md
on web1 systemctl start postgresql mariadb redis-server
for host in web1 server2; do run $host 'tee /etc/db.secret'; done

# define_database KIND [HOST]: the guide calls each of them db.
define_database() {
  local host=${2:-web1}
  block "$host" json "\"interval\": \"1s\", \"$1\"" | sed "s/\"db\"/\"$1\"/" |
    on "$host" install -m 644 /dev/stdin "/etc/muster.d/$1.json"
  on "$host" muster reload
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
is "$(address_of web1)" lookup mysql
block web1 sql read_only | on web1 mariadb
is 1 call mariadb -h primary.mysql.service.consul -u muster -pCHECK_SECRET -Ne 'SELECT 1'

redis() { call env REDISCLI_AUTH=APP_SECRET redis-cli -h "$1.consul" "${@:2}"; }
define_database redis
stays_out redis 'connection refused'
on web1 redis-cli config set bind 0.0.0.0
stays_out redis 'protected mode'
for host in web1 server2; do run $host requirepass; done
is PONG redis primary.redis.service ping

# web1 has had the tag, and server2 has never been its replica. So server2 needs the command.
redis web1.node replicaof "$(address_of server2)" 6380 # nothing listens there
define_database redis server2
await_match 30 'why names the command' '*force-primary -id redis*' on server2 muster why primary.redis.service.consul

open_page use/primaries.md
block server2 sh force-primary | sed 's/-id db/-id redis/' | on server2 sh -e
is OK redis primary.redis.service set color blue
is "$(address_of server2)" lookup redis

redis web1.node replicaof "$(address_of server2)" 6379
is blue redis web1.node get color
count_redis() { lookup redis | wc -l; }
is 2 count_redis
sleep 3 # the check of the tag runs once a second, and must see the healthy replica
on server2 systemctl stop redis-server
is "$(address_of web1)" lookup redis
redis web1.node replicaof no one
is 5 redis primary.redis.service append color s
