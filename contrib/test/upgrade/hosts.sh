# shellcheck shell=bash disable=SC2034,SC2154 # uses lib.sh and lib/hosts.sh, and sets their variables
# Hosts that run the old or the new program. The names of servers start with s.

net=$(random_net)
declare -A ip=([s1]=$net.1 [s2]=$net.2 [s3]=$net.3 [c1]=$net.11 [c2]=$net.12)
settings='"leave_on_terminate": false'
dig_seconds=20
declare -A program=([new]=$MUSTER)
work=$tmp/scenario
new_level=$(sed -n 's/^const Level = //p' catalog/lineage.go)

# new_hosts OLD-PROGRAM
new_hosts() {
  local host
  program[old]=$1 management=''
  mkdir "$work"
  for host in s1 s2 s3; do configure $host autopilot '"autopilot": {"server_stabilization_time": "1s"}'; done
  configure s1 transfer '"dns_config": {"transfer": {"networks": ["127.0.0.0/8"]}}'
}

remove_hosts() {
  crash_all
  rm -r "$work" "$tmp"/[sc][0-9]*
}

# set_up_host HOST init|enroll
set_up_host() { MUSTER=${program[old]} set_up "$@" >"$work/$1.out" 2>>"$tmp/$1.log"; }

# server_invitation HOST and client_invitation HOST: from the first server of a datacenter.
server_invitation() { grep -o 'muster1_[^ ]*' "$work/$1.out" | sed -n 1p; }
client_invitation() { grep -o 'muster1_[^ ]*' "$work/$1.out" | sed -n 2p; }

init_host() {
  set_up_host "$1" init
  management=$(<"$tmp/$1.d/tokens/management.token")
  boot "$1" old
}

# note_old_level HOST: sets old_level. A new cluster has the level 0 until its first leader raises it.
note_old_level() {
  await_match 60 'the old cluster has a level' '[1-9]*' level_at "$1"
  old_level=$got
}

# level_rises: succeeds if the new program has a higher level than the old one.
level_rises() { [ "$old_level" -lt "$new_level" ]; }

# enroll_host HOST INVITATION
enroll_host() {
  MUSTER_INVITATION=$2 await 60 "$1 enrolls" set_up_host "$1" enroll
  boot "$1" old
}

# launch HOST old|new starts an agent. boot also waits until it is ready, and then opens it to the load.
launch() { MUSTER=${program[$2]} start "$1"; }
boot() {
  launch "$@"
  ready "$1"
  echo "${pid[$1]}" >"$work/$1.up"
}

halt_host() {
  : >"$work/$1.up"
  stop "${pid[$1]}"
}

# switch HOST old|new: follows the steps of the manual.
switch() {
  halt_host "$1"
  boot "$@"
  [[ $1 != s* ]] || await 90 "the cluster is healthy with $1" at "$1" operator autopilot health
  echo "ok: $1 runs the $2 program"
}

at_old() { MUSTER=${program[old]} at "$@"; }

# request HOST PATH CURL-ARGUMENT...: tries twice, because an election on a busy machine can outlast one attempt.
request() { api "$@" -m 90 --retry 1; }
# read_json HOST PATH FILTER, write_json HOST PATH BODY
read_json() { request "$1" "$2" | jq -r "$3"; }
write_json() { request "$1" "$2" -X PUT -d "$3"; }
index_of() { request "$1" "$2" -o /dev/null -w '%header{x-consul-index}'; }

count_addresses() { query "$@" | grep -c '^[0-9]'; }

level_at() { read_json "$1" /v1/agent/self .Stats.catalog.level; }
await_new_level() { is "$new_level" level_at "$1"; }

# register_pool HOST LIMIT: registers two instances of the service pool, with an address limit.
register_pool() {
  local n
  for n in 1 2; do
    write_json "$1" /v1/agent/service/register \
      "{\"Name\": \"pool\", \"ID\": \"pool$n\", \"Address\": \"192.0.2.$n\", \"DNS\": {\"AddressLimit\": $2}}"
  done
}

# expect_no_alarm HOST...: no copy has differed since the agent started, and no file was given up.
expect_no_alarm() {
  local host
  sleep 1.5 # digests come with the heartbeats, twice a second
  for host; do is 0 differences_at "$host"; done
  is '' find "$tmp"/[sc][0-9] -name '*.damaged'
}
differences_at() { request "$1" /metrics | sed -n 's/^muster_view_differences_total //p'; }
