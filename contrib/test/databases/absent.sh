#!/usr/bin/env bash
# An application's host misses a failover, first because it has lost power, and then because it is cut off. When it
# returns, the application writes to the first address that it gets. That must never be the former primary's.
# The server is that of the last release.
# Usage: contrib/test/databases/absent.sh [MUSTER-BINARY]. Needs root.
. "$(dirname "$0")/../lib.sh"
setup "$@"
products=(redis)
require nft:nftables nsenter:util-linux
[ -n "$isolated" ] || SERVER_PROGRAM=$(program_of_release $last_release)
export SERVER_PROGRAM
. "$repo/contrib/test/databases/rig.sh"

name_at_app() { dig_seconds=10 query app primary.db.service; }
status_at_app() { rcode "${ip[app]}" primary.db.service.consul; }

# The application asks until it gets an address, and then writes there.
has_address() { address=$(name_at_app) && [ -n "$address" ]; }
write_at_once() {
  retry 90 has_address || fail 'the application gets no address'
  write_to "$address" "$1"
}

# connect_app moves the application's address into a network namespace, so that its traffic can be told from the others'.
connect_app() {
  ip netns add app
  ip link add to-app type veth peer name cable netns app
  ip link set to-app up
  ip address delete "${ip[app]}/32" dev lo
  ip route add "${ip[app]}" dev to-app src "${ip[server]}"

  ip -n app link set lo up
  ip -n app link set cable up
  ip -n app address add "${ip[app]}/24" dev cable
}
start_app() {
  spawn app nsenter --net=/run/netns/app "$MUSTER" agent -config-dir "$tmp/app.d"
  pid[app]=$!
}

# drop_at_app [CONDITION] drops the traffic between the application's host and the cluster, or only the packets that meet
# a condition of nftables.
drop_at_app() {
  nft -f - <<RULES
flush ruleset
table ip cable {
  chain input {
    type filter hook input priority 0
    ip saddr ${ip[app]} th dport { 8300, 8301 } ${1:-} drop
    ip saddr ${ip[app]} th sport { 8300, 8301 } ${1:-} drop
  }
  chain output {
    type filter hook output priority 0
    ip daddr ${ip[app]} th dport { 8300, 8301 } ${1:-} drop
    ip daddr ${ip[app]} th sport { 8300, 8301 } ${1:-} drop
  }
}
RULES
}
repair_network() { nft flush ruleset; }

# boot_app starts the agent with a new boot ID. The other agents have read theirs already.
boot_app() {
  cat /proc/sys/kernel/random/uuid >boot_id
  mount --bind boot_id /proc/sys/kernel/random/boot_id

  : >app.log
  start_app
  await 60 'the agent starts' has 'wait for a current catalog\|protocol=dns' app.log
}

step 'a primary, its replica and an application'
create_primary a
create_replica b
for host in a b; do add_client $host < <(guide_file); done
enroll app "$clients" >/dev/null
connect_app
start_app
is "${ip[a]}" name_at_app
is "${ip[a]} ${ip[b]}" query app db.service
stays 3 "${ip[a]}" primary # by then the replica has been seen as one

step 'the application and the primary go down, and the replica is promoted'
stop "${pid[app]}"
crash_database a
promote b
is "${ip[b]}" primary

step 'both boot, and the network comes up a second later'
start_as_primary a
drop_at_app
boot_app
write_at_once 'after the boot' &
application=$!
sleep 1
repair_network
wait $application
is 'after the boot' read_from b

step "the former primary becomes a replica, and the application's host gets a limit on the age of its answers"
tell a replicaof "${ip[b]}" $port >/dev/null
is 'after the boot' read_from a
await_match 30 'it is seen as a replica' '*is a replica, not a primary*' at a why primary.db.service.consul
configure app stale '"dns_config": {"stale_after": "2s", "max_stale": "3s"}'
at app reload >/dev/null
is "${ip[b]}" name_at_app

step 'that host is cut off, and misses many changes and a failover'
drop_at_app
padding=$(printf '%0500d' 0)
for n in $(seq 100); do
  api server /v1/catalog/register -X PUT -o /dev/null \
    -d "{\"Node\": \"other\", \"Address\": \"192.0.2.99\", \"Service\": {\"Service\": \"s$n\", \"Meta\": {\"k\": \"$padding\"}}}"
done
crash_database b
promote a
is "${ip[a]}" primary
start_as_primary b
is SERVFAIL status_at_app

# Losing the large packets stretches the moment between the server's first heartbeat and the changes.
step 'it reaches the server again, but the changes are slow to come'
write_at_once 'after the outage' &
application=$!
drop_at_app 'meta length > 6000'
stays 10 SERVFAIL status_at_app
repair_network
wait $application
is 'after the outage' read_from a
echo "the absent host passed (${SECONDS}s)"
