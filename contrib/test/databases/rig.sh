# shellcheck shell=bash disable=SC2034,SC2154 # uses lib.sh, and shares variables with the caller
# A server from `muster init`, and the functions of one product, in new namespaces. If the caller lists several
# "products", its script runs once for each. HOST's database has its files in $tmp/db-HOST.

if [ ${#products[@]} -gt 1 ]; then
  for product in "${products[@]}"; do PRODUCTS=$product supervise "$script"; done
  exit
fi
product=${products[0]}

require dig:bind9-dnsutils jq:jq curl:curl ip:iproute2 openssl:openssl pgrep:procps \
  redis-server:redis-server pg_ctlcluster:postgresql mariadbd-safe:mariadb-server

# Debian lacks these two.
from_conda() { [ -n "$isolated" ] || micromamba create -q -y --copy -p "$tmp/conda" -c conda-forge "$@" >&2; }
case $product in
  mysql) from_conda mysql-server=9.6 mysql-client=9.6 ;;
  valkey) from_conda valkey-server=9.1 ;;
esac

isolate --net --mount || fail 'this machine allows no namespaces'
. "$repo/contrib/test/lib/checked_hosts.sh"

# MySQL blocks only hosts that have a name, and never loopback.
ip=([server]=192.0.2.1 [a]=192.0.2.2 [b]=192.0.2.3 [server2]=192.0.2.4 [server3]=192.0.2.5 [app]=192.0.2.6)
echo '127.0.0.1 localhost' >hosts
for host in "${!ip[@]}"; do
  ip address add "${ip[$host]}/32" dev lo
  echo "${ip[$host]} host-$host" >>hosts
done
mount --bind hosts /etc/hosts

for name in db other; do
  openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=$name -keyout $name.key -out $name.pem \
    -addext subjectAltName=DNS:db.example.com,DNS:orders.example.com,DNS:primary.db.service.consul 2>/dev/null
done
chown nobody db.key

# A client that reads this pipe stays connected, and says nothing.
mkfifo silence
exec 8<>silence

# stays SECONDS WANT COMMAND...: every output in that time is WANT.
stays() {
  local end=$((SECONDS + $1))
  while [ $SECONDS -lt $end ]; do
    prints "$2" one_line "${@:3}" || fail "${*:3}: got '$got', and it must stay '$2'"
    sleep 0.2
  done
  echo "ok: ${*:3} stays $2"
}

# --- The guide

password=$(openssl rand -hex 16)

# guide LANGUAGE TEXT: prints a block of the guide, with the files and the password of this run.
guide() {
  block_with "$repo/contrib/docs/use/databases.md" "$@" | sed "s|/etc/db|$tmp/db|; s|/etc/ssl|$tmp|; s/CHECK_SECRET/$password/"
}
guide_file() { guide json "\"interval\": \"1s\", \"$kind\""; }
guide_file_with_tls() {
  guide_file | jq --argjson keys "$(guide json tls_server_name | jq '.service.check | del(.postgres)')" "
    .service.port = $tls_port | (.service.check, .service.tag_rules[0].check) |= (. + \$keys | .$kind.tls = true)"
}
guide_file_with_readers() { guide json '"tag": "replica"' | sed "s/postgres/$kind/; s/5432/$port/"; }

# guide_grant DATABASE: prints the statement from the guide's table of grants.
guide_grant() { sed -n "s/^| $1 | .\(GRANT .*\). |$/\1/p" "$repo/contrib/docs/use/databases.md" | grep .; }

guide sh 'tee /etc/db.secret' | sed 's/sudo //' | sh -e

# --- The databases

declare -A database=()
as_nobody() { setpriv --reuid nobody --regid nogroup --clear-groups "$@"; }
make_directory() { install -d -m 700 -o nobody "$tmp/db-$1"; }

start_database() {
  spawn_database "$1"
  database[$1]=$!
  await 120 "the database on $1 starts" is_up "$1"
}

# processes_of HOST: PostgreSQL has one for each job.
processes_of() {
  echo "${database[$1]}"
  pgrep -P "${database[$1]}" || true
}

# signal_database SIGNAL HOST. The process of a probe may be gone already.
signal_database() { processes_of "$2" | xargs kill "-$1" 2>/dev/null || true; }

crash_database() {
  signal_database KILL "$1"
  crash "${database[$1]}"
}

stop_database() {
  kill "${database[$1]}"
  await 60 'the database stops' exits 1 kill -0 "${database[$1]}"
}

# start_as_primary HOST starts a database that was a primary when it stopped, and makes sure that it still is one.
start_as_primary() { start_database "$1"; }

# check_spared HOST runs while a check has a wrong CA. Only MySQL minds that.
check_spared() { :; }

# The role "replicating" needs this grant, if any. allow_replicating gives it.
needed_grant=''
allow_replicating() { [ -z "$needed_grant" ] || sql a "$needed_grant"; }

case $product in
  postgres) . "$repo/contrib/test/databases/postgres.sh" ;;
  mariadb | mysql) . "$repo/contrib/test/databases/mysql.sh" ;;
  redis | valkey) . "$repo/contrib/test/databases/redis.sh" ;;
  *) fail "unknown product $product" ;;
esac

# --- The callers

primary() { query server primary.db.service; }
replicas() { query server replica.db.service; }

# force_on HOST runs the command of the guide, with the host's own token.
force_on() {
  local words
  read -ra words < <(block_with "$repo/contrib/docs/use/primaries.md" sh force-primary | sed 's/sudo muster //')
  as_host "$1" "${words[@]}"
}

# The writer looks the name up for each write, and notes where each one went.
write_forever() {
  local address
  until [ -e finished ]; do
    address=$(primary 2>/dev/null) || address=''
    if [ -n "$address" ] && write_to "$address" "at $address" 2>/dev/null; then echo "$address" >>writes; fi
    sleep 0.1
  done
}
start_writer() {
  touch writes
  write_forever &
  writer=$!
}
stop_writer() {
  touch finished
  wait "$writer"
}
writes_to() { matches -cxF "${ip[$1]}" writes; }
has_more_writes() { [ "$(writes_to "$1")" -gt "$2" ]; }
await_write() { await 30 "the writer reaches $1" has_more_writes "$1" "$(writes_to "$1")"; }

# The name is empty for longer than a rival would wait.
stays_empty() {
  is '' primary
  stays 7 '' primary
}

# read_as_reader prints the data that a reader gets from the first address of the readers' name.
read_as_reader() {
  local address host
  address=$(replicas | sed -n 1p)
  for host in a b; do
    [ "$address" != "${ip[$host]}" ] || read_from $host
  done
}

MUSTER=${SERVER_PROGRAM:-$MUSTER} init server
MUSTER=${SERVER_PROGRAM:-$MUSTER} start server
ready server
