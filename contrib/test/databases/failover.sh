#!/usr/bin/env bash
# A real primary crashes, its replica is promoted, and the former primary boots with its old configuration. Whatever then
# happens to the new primary, a writer that follows the name must never reach the former one. The cluster has three servers.
# Usage: [PRODUCTS='postgres mariadb redis'] contrib/test/databases/failover.sh [MUSTER-BINARY]. Needs root.
. "$(dirname "$0")/../lib.sh"
setup "$@"
read -ra products <<<"${PRODUCTS:-postgres mariadb redis}"
. "$repo/contrib/test/databases/rig.sh"

why_on() { at "$1" why primary.db.service.consul; }

step "$product: three servers, a primary and its replica"
for host in server2 server3; do
  enroll $host "$servers" >/dev/null
  start $host
  ready $host
done
is 'server server2 server3' voters at server
create_primary a
allow_replicating
create_replica b
for host in a b; do add_client $host < <(guide_file_with_readers); done
is "${ip[a]}" primary
is "${ip[b]}" replicas
stays 3 "${ip[b]}" replicas # its first answer may have come before its health check had passed, and would not count

start_writer
await_write a

step 'the primary crashes, and the replica is promoted'
crash_database a
await_match 30 'why shows the failing check on another host' '*db on a: check "service:db"*is critical*' why_on server
promote b
await_write b
writes_before=$(writes_to a)
is '' replicas

step 'the former primary boots as a primary'
start_as_primary a
await_match 30 'why says what to do' '*Kept out:*db on a may lack writes*rebuild it as a replica*' why_on server
is '' replicas
refused 'db on b is healthy and has the tag' force_on a

step 'its service file is removed and restored, while a registration keeps the rules without their checks'
api a /v1/agent/service/register -X PUT -d "{\"Name\": \"db\", \"Port\": $port}"
change_services a <<<'{}'
await_match 30 'the servers hear that the check is gone' "*db*a*the tag's check does not pass*" why_on server
change_services a < <(guide_file_with_readers)
await_match 30 'it is still kept out' '*Kept out:*db on a may lack writes*' why_on server

step 'the agent of the new primary stops, and leaves the cluster'
configure b leave '"leave_on_terminate": true'
at b reload >/dev/null
stop "${pid[b]}"
stays_empty
await_match 30 'why names the way out' '*run this on a: muster services force-primary -id db*' why_on server
at a maint -enable -service db >/dev/null
await_match 30 'why does not offer it during maintenance' '*Kept out:*While it is in maintenance*' why_on server
refused 'is in maintenance' force_on a
at a maint -disable -service db >/dev/null
start_client b
await_write b

step 'the new primary enters maintenance'
at b maint -enable -service db >/dev/null
stays_empty
at b maint -disable -service db >/dev/null
await_write b

step 'its service is removed, while the command fails for lack of servers'
kill -STOP "${pid[server]}" "${pid[server2]}" "${pid[server3]}"
refused 'the tag has not moved' force_on a
change_services b <<<'{}'
kill -CONT "${pid[server]}" "${pid[server2]}" "${pid[server3]}"
stays_empty
change_services b < <(guide_file_with_readers)
await_write b

step 'the new primary crashes'
crash_database b
stays_empty
is "$writes_before" writes_to a

step 'the operator gives up on it'
await_match 0 'the command warns' '*now has the tag "primary"*writes may be lost*' force_on a
await_write a
await_match 30 'the history has the author' '*by force-primary*host a*' at server history db

start_as_primary b
await_match 30 'the replaced primary is kept out' '*Kept out:*db on b may lack writes*' why_on server
is "${ip[a]}" primary

stop_writer
echo "$product passed (${SECONDS}s)"
