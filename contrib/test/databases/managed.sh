#!/usr/bin/env bash
# Follows the guide's section about a managed database, with a real PostgreSQL on a host without an agent. Then an
# application verifies that database's certificate in each of the guide's ways.
# Usage: contrib/test/databases/managed.sh [MUSTER-BINARY]. Needs root.
. "$(dirname "$0")/../lib.sh"
setup "$@"
require dnsmasq:dnsmasq-base
products=(postgres)
. "$repo/contrib/test/databases/rig.sh"

# The last line of the answer is the address behind the alias. The query comes from loopback, as an application's would.
orders() { query "$1" orders.service -b 127.0.0.1 | tail -n 1; }

# connect_as NAME SSLMODE: connects to the database as if NAME had led there.
connect_as() {
  PGPASSWORD=$password "$programs/psql" -XAtc 'SELECT 1' \
    "host=$1 hostaddr=${ip[a]} user=muster dbname=postgres sslmode=$2 sslrootcert=$tmp/db.pem"
}

step "the provider's database, and the network's resolver"
create_primary a
cp db.pem db-ca.pem
echo "${ip[a]} orders.example.com" >>hosts
ip address add 192.0.2.53/32 dev lo
echo 'nameserver 192.0.2.53' >resolv.conf
mount --bind resolv.conf /etc/resolv.conf
spawn dnsmasq dnsmasq --no-daemon --conf-file=/dev/null --no-resolv --bind-interfaces --listen-address=192.0.2.53

step 'three servers check it, and a client resolves its alias'
for host in server2 server3; do
  enroll $host "$servers" >/dev/null
  start $host
  ready $host
done
for host in server server2 server3; do
  guide json '"name": "orders"' >$host.d/orders.json
  at $host reload >/dev/null
done
add_client b <<<'{}'
is "${ip[a]}" orders b
passing() { api server '/v1/health/service/orders?passing' | jq length; }
is 3 passing

step 'an application verifies the certificate'
is 1 connect_as primary.db.service.consul verify-full
refused 'does not match host name' connect_as orders.service.consul verify-full
is 1 connect_as orders.example.com verify-full
is 1 connect_as orders.service.consul verify-ca

step 'the database fails'
crash_database a
is NXDOMAIN response query b orders.service
echo "the managed database passed (${SECONDS}s)"
