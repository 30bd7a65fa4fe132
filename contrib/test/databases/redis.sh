# shellcheck shell=bash disable=SC2034,SC2154 # a part of rig.sh
# Redis and Valkey.

kind=redis port=6379 tls_port=6380
is_full='max number of clients' no_access=NOPERM

daemon=redis-server
[ "$product" = redis ] || daemon=$tmp/conda/bin/valkey-server

export REDISCLI_AUTH=APP_SECRET
tell() { redis-cli -e -h "${ip[$1]}" "${@:2}"; }
is_up() { tell "$1" ping; }

spawn_database() { spawn_as nobody "db-$1" "$daemon" "$tmp/db-$1/redis.conf"; }

# create_server HOST [LINE]
create_server() {
  make_directory "$1"
  install -o nobody /dev/stdin "db-$1/redis.conf" <<CONF
$(guide sh requirepass | sed "/^sudo/d; /^EOF/d; s/127.0.0.1 ADDRESS/${ip[$1]}/")
dir $tmp/db-$1
repl-diskless-sync-delay 0
tls-port $tls_port
tls-cert-file $tmp/db.pem
tls-key-file $tmp/db.key
tls-auth-clients no
${2:-}
CONF
  start_database "$1"
}
create_primary() { create_server "$1"; }
create_replica() { create_server "$1" "replicaof ${ip[a]} $port"; }

promote() {
  tell "$1" replicaof no one >/dev/null
  tell "$1" config rewrite >/dev/null
}

# Redis cannot pause its replication, so the replica gets a wrong password and loses its link.
stop_replication() {
  tell "$1" config set masterauth wrong >/dev/null
  tell "$1" client kill type master >/dev/null
}
resume_replication() { tell "$1" config set masterauth "$REDISCLI_AUTH" >/dev/null; }
run_long_transaction() { { echo multi; echo set big 1; sleep "$2"; echo exec; } | tell "$1"; }

refuse_check() { tell "$1" acl setuser muster off >/dev/null; }

set_password() {
  local host
  for host in a b; do
    tell $host acl setuser muster resetpass ">$1" >/dev/null
    tell $host config rewrite >/dev/null
  done
}

write_to() { redis-cli -e -h "$1" set note "$2" >/dev/null; }
read_from() { tell "$1" get note; }
read_as_check() { REDISCLI_AUTH=$password redis-cli -e -h "$1" --user muster get note; }

open_session() { spawn sessions redis-cli -h "${ip[$1]}" blpop nothing 0; }
count_sessions() { tell "$1" client list | matches -c cmd=blpop; }
limit_sessions() { tell "$1" config set maxclients "$2" >/dev/null; }
