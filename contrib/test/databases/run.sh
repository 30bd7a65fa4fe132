#!/usr/bin/env bash
# Follows the guide "Databases" with a real primary and its replica, on two clients of a cluster from `muster init`.
# The stage guides runs its commands under the packaged units.
# Usage: [PRODUCTS='postgres mariadb mysql redis valkey'] contrib/test/databases/run.sh [MUSTER-BINARY]. Needs root.
. "$(dirname "$0")/../lib.sh"
setup "$@"
read -ra products <<<"${PRODUCTS:-postgres mariadb mysql redis valkey}"

# One product runs below a server of the last release.
if [ "${products[*]}" = redis ] && [ -z "$isolated" ]; then
  SERVER_PROGRAM=$(program_of_release $last_release)
  export SERVER_PROGRAM
fi
. "$repo/contrib/test/databases/rig.sh"

both="${ip[a]} ${ip[b]}"
readers() { query server db.service; }
check_on() { json '.[] | select(.CheckID == "service:db") | "\(.Status): \(.Unprobed.Why // .Output)"' at "$1" checks; }
tag_check_on() { json '.[] | select(.CheckID == "_service_tag:db:primary").Output' at "$1" checks; }
gauge() { api "$1" /metrics | sed -n "s/^muster_checks_$2 //p"; }

# fill_up takes all connections of the server on a. free_up gives them back.
fill_up() {
  sessions=()
  for _ in $(seq 10); do
    open_session a
    sessions+=($!)
  done
  is 10 count_sessions a
  limit_sessions a 10
  is 2 gauge a turned_away
}
free_up() {
  crash "${sessions[@]}"
  await 30 'the limit is lifted' limit_sessions a 100
  is 0 gauge a turned_away
}

step "$product: a primary and its replica have the same file"
create_primary a
create_replica b
for host in a b; do add_client $host < <(guide_file); done
is "$both" readers
is "${ip[a]}" primary
write_to "$(primary)" first
is first read_from b
refused "$no_access" read_as_check "${ip[a]}"

step 'a full primary keeps its name, and readers move'
fill_up
is "${ip[b]}" readers
stays 6 "${ip[a]}" primary
await_match 30 'checks has the message' "*turned away since*$is_full*" at a checks
await_match 30 'why has it' "*turns it away*$is_full*" at a why db
await_match 30 'why has it on another host' "*turns it away*$is_full*" at b why db
await_match 30 'doctor has it' "*a database turns away*$is_full*" at a doctor
is 0 gauge a unprobed
free_up
is "$both" readers

if [ "$product" = postgres ]; then
  step 'so does a primary that cannot fork'
  limit_processes a 1
  await_match 30 'checks has the cause' '*turned away since*cannot fork*' at a checks
  stays 6 "${ip[a]}" primary
  limit_processes a "$(ulimit -Su)"
  is "$both" readers
fi

step 'a password that changes before its file empties no name'
set_password "$password-2"
for host in a b; do is 2 gauge $host turned_away; done
is "$both" readers
stays 4 "${ip[a]}" primary

step 'neither does a file that the agent cannot read'
chown root db.secret
await_match 30 'the check names the file' '*passing: *password_file*permission denied*' check_on a
await_match 30 'validate warns' "*password_file*the agent's user muster cannot read it*" "$MUSTER" validate a.d
at a reload >/dev/null
stays 2 "$both" readers

step 'a death is noticed meanwhile, and a refused login lets no check pass'
crash_database b
is "${ip[a]}" readers
start_database b
await_match 30 'the check is turned away' 'critical: *password_file*' check_on b
stays 2 "${ip[a]}" readers
echo "$password-2" >db.secret
chown muster db.secret
is "$both" readers

step 'a frozen replica leaves, and returns'
signal_database STOP b
is "${ip[a]}" readers
signal_database CONT b
is "$both" readers

step 'a registration cannot lead the password elsewhere'
api b /v1/agent/service/register -X PUT -d "{\"Name\": \"db\", \"Port\": $port, \"Tags\": [\"extra\"]}"
is "${ip[b]}" query server extra.db.service
has_no -r db.secret b/local/services
api b /v1/agent/service/register -X PUT -d '{"Name": "db", "Port": 9}'
await_match 30 'the check does not follow' 'critical: not run*moved its service*' check_on b
refused "works only in the agent's config files" at b services register b.d/services.json
at b reload >/dev/null
is "$both" readers

step 'TLS, with a wrong CA and then with the right one'
cp other.pem db-ca.pem
change_services b < <(guide_file_with_tls)
await_match 30 'the check names the cause' 'critical: *certificate*' check_on b
is "${ip[a]}" readers
check_spared b
cp db.pem db-ca.pem
await_match 5 'the check passes without a reload' 'passing: *answers' check_on b
is "$both" readers
await_match 30 'the check of the tag sees a replica again' '*is a replica, not a primary' tag_check_on b
stays 2 "$both" readers # by then the servers know it too

step 'a failover away from a full primary moves the name'
fill_up
promote b
await_match 10 'the replica has the name' "${ip[b]}" primary
write_to "$(primary)" second
is second read_from b

step 'the former primary takes nothing back'
free_up
await_match 30 'it claims the tag' '*db on a claims it too*' at a why primary.db.service.consul
refuse_check b
is 2 gauge b turned_away
stays 7 "${ip[b]}" primary

step 'the checks block no shutdown'
stop_database a
is "${ip[b]}" readers

step 'without servers, a primary that turns its check away gives up the name'
kill -STOP "${pid[server]}"
is NXDOMAIN response query b primary.db.service
kill -CONT "${pid[server]}"

step 'the password is nowhere'
at a debug -duration 1s -interval 1s -output "$tmp/debug" >/dev/null
tar -xOf debug.tar.gz >shown.txt
for path in agent/self agent/checks/standing agent/services health/service/db; do api a /v1/$path >>shown.txt; done
has_no -rlF -D skip "$password" shown.txt {a,b,server}{,.log}
echo "$product passed (${SECONDS}s)"
