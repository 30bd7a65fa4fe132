#!/usr/bin/env bash
# Follows the guide's section about the readers' name, with a real primary and its replica. A reader must keep the replica
# through everything that loses no data, and must lose it when its replication stops.
# Usage: [PRODUCTS='postgres mariadb mysql redis valkey'] contrib/test/databases/replicas.sh [MUSTER-BINARY]. Needs root.
. "$(dirname "$0")/../lib.sh"
setup "$@"
read -ra products <<<"${PRODUCTS:-postgres mariadb mysql redis valkey}"
. "$repo/contrib/test/databases/rig.sh"

grace=13 # seconds, which is more than a replica may go without replication
why_on() { at "$1" why replica.db.service.consul; }

# The writers' rule is the guide's, but relies on the default for its role.
file() { guide_file_with_readers | jq "del(.service.tag_rules[0].check.$kind.role)"; }

# The agent crashes, because one that stops takes its instances out of DNS.
restart_agent() {
  crash "${pid[$1]}"
  start_client "$1"
}

step "$product: a replica that is registered first does not get the primary's name"
create_primary a
create_replica b
write_to "${ip[a]}" first
is first read_from b
add_client b < <(file)
is "${ip[b]}" query server db.service
stays 3 '' primary
add_client a < <(file)
is "${ip[a]}" primary

if [ -n "$needed_grant" ]; then
  step 'without its grant, the replica is left out'
  await_match 30 'why names the grant' "*${needed_grant%;}*" why_on b
  is '' replicas
  allow_replicating
fi
is first read_as_reader

step 'readers keep their replica through a long transaction'
spawn transaction run_long_transaction a $grace
transaction=$!
stays $grace first read_as_reader
wait $transaction

step 'they keep it while the primary is dead, also after a restart of its agent'
crash_database a
is '' primary
stays $grace first read_as_reader
restart_agent b
is first read_as_reader
stays $grace first read_as_reader

step 'the primary returns'
start_as_primary a
is "${ip[a]}" primary
write_to "$(primary)" second
is second read_as_reader

step 'a replica whose replication stops leaves, and returns when it replicates again'
stop_replication b
write_to "$(primary)" third
stays 5 "${ip[b]}" replicas
is '' replicas
await_match 30 'why gives the reason' '*takes no writes, but does not replicate*' why_on b
is "${ip[a]}" primary
resume_replication b
is third read_as_reader

step 'one that has left stays out when the primary dies, but can still be promoted'
stop_replication b
is '' replicas
crash_database a
is '' primary
restart_agent b
stays 3 '' replicas
promote b
is "${ip[b]}" primary
write_to "$(primary)" fourth
is fourth read_from b

if [ "$kind" = mysql ]; then
  step 'the former primary boots read-only, and gets no readers'
  crash "${pid[a]}"
  start_database a
  start_client a
  stays $grace '' replicas
  await_match 30 'why gives the reason' '*takes no writes, but does not replicate*' why_on a
fi
echo "$product passed (${SECONDS}s)"
