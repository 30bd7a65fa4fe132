#!/usr/bin/env bash
# Measures how soon a failing database is out of DNS, and what its check costs, next to a script or tcp check. A client
# probes, and the server is asked. Each time is the median and the maximum of the rounds.
# Usage: [PRODUCTS='postgres mariadb redis'] [ROUNDS=5] contrib/bench/databases.sh [MUSTER-BINARY]. Needs root.
. "$(dirname "$0")/../test/lib.sh"
require python3:python3
setup "$@"
read -ra products <<<"${PRODUCTS:-postgres mariadb redis}"
. "$repo/contrib/test/databases/rig.sh"

rounds=${ROUNDS:-5}
cpu_seconds=50

# The two checks watch the same server, as two services. Each has a partner, so that a slow instance can leave.
declare -A heading=([postgres]=PostgreSQL [mariadb]='MySQL and MariaDB' [redis]=Redis)
password=secret
echo $password >db.secret
guide_file | jq '.service | del(.tag_rules) | .name = "native"' >native.json
recipe "${heading[$product]}" json | jq '.service | .name = "recipe"' >recipe.json
services() { jq -s '{services: .}' "$@" </dev/null; }

for directory in /etc/postgresql /etc/mysql; do mount -t tmpfs -o mode=755 tmpfs $directory; done
save_password muster.pgpass
save_password muster.cnf
echo 'socket = /run/db-a/socket' >>/etc/mysql/muster.cnf

create_primary a
settings='"enable_local_script_checks": true'
add_client a < <(services)
for name in native recipe; do at server services register -name $name >/dev/null; done

is_in() { [[ $(query server "$1.service") == *"${ip[a]}"* ]]; }

# cpu FILE...: prints the milliseconds of CPU a second that the agent, the database and their children use.
cpu() {
  local before
  change_services a < <(services "$@")
  sleep 3

  before=$(ticks)
  sleep $cpu_seconds
  jq -n "($(ticks) - $before) * 1000 / $(getconf CLK_TCK) / $cpu_seconds"
}
ticks() { awk '{ sum += $14 + $15 + $16 + $17 } END { print sum }' "/proc/${pid[a]}/stat" "/proc/${database[a]}/stat"; }

# measure FAULT SIGNAL: appends the milliseconds until each instance is out to the file NAME-FAULT.
measure() {
  local name pids
  for name in native recipe; do await 60 "$name is in DNS" is_in $name; done
  sleep "$((3 + RANDOM % 5)).$((RANDOM % 10))" # any moment between two probes

  pids=$(processes_of a)
  [ "$2" != TERM ] || pids=${database[a]}
  python3 -B "$repo/contrib/bench/until_out.py" "${ip[server]}" "${ip[a]}" "$1" "$2" native recipe <<<"$pids"
}

cpu >/dev/null # the first seconds of both programs cost more
idle=$(cpu)
for name in native recipe; do jq -n "$(cpu $name.json) - $idle" >$name-cpu; done

change_services a < <(services native.json recipe.json)
for _ in $(seq "$rounds"); do
  measure frozen STOP
  signal_database CONT a

  measure killed KILL
  crash_database a
  start_database a

  open_session a # PostgreSQL keeps its port open until this one ends
  session=$!
  measure stopping TERM
  crash $session
  stop "${database[a]}"
  start_database a
done

row() { printf '%-28s %-16s %s\n' "$@"; }
seconds() { sort -n "$1" | awk '{ all[NR] = $1 / 1000 } END { printf "%.2f (%.2f)", all[int((NR + 1) / 2)], all[NR] }'; }

row "$product" 'database check' 'script or tcp check'
for fault in killed frozen stopping; do row "  $fault: seconds until out" "$(seconds native-$fault)" "$(seconds recipe-$fault)"; done
row '  ms of CPU a second' "$(printf %.1f "$(<native-cpu)")" "$(printf %.1f "$(<recipe-cpu)")"
