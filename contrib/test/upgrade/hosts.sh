# shellcheck shell=bash disable=SC2154 # uses lib.sh
# Hosts that run the old or the new program. The names of servers start with s.

net=$(random_net)
declare -A ip=([s1]=$net.1 [s2]=$net.2 [s3]=$net.3 [c1]=$net.11 [c2]=$net.12) pid=() program=()
work=$tmp/hosts
new_level=$(sed -n 's/^const Level = //p' catalog/lineage.go)

# new_hosts OLD-PROGRAM
new_hosts() {
  local host
  program=([old]=$1 [new]=$MUSTER) token=''
  for host in "${!ip[@]}"; do
    mkdir -p "$work/$host.d"
    configure "$host" local "{\"client_addr\": \"${ip[$host]}\", \"leave_on_terminate\": false}"
    [[ $host != s* ]] || configure "$host" autopilot '{"autopilot": {"server_stabilization_time": "1s"}}'
  done
}

remove_hosts() {
  crash_all
  rm -r "$work" "$tmp"/*.log
}

# configure HOST FILE JSON
configure() { echo "$3" >"$work/$1.d/$2.json"; }

# set_up_host HOST init|enroll
set_up_host() {
  "${program[old]}" "$2" -config-dir "$work/$1.d" -data-dir "$work/$1" -bind "${ip[$1]}" -node "$1" \
    >"$work/$1.out" 2>>"$tmp/$1.log"
}

# server_invitation HOST and client_invitation HOST: from the first server of a datacenter. 8318bdb5 prints no JSON.
server_invitation() { grep -o 'muster1_[^ ]*' "$work/$1.out" | sed -n 1p; }
client_invitation() { grep -o 'muster1_[^ ]*' "$work/$1.out" | sed -n 2p; }

init_host() {
  set_up_host "$1" init
  token=$(<"$work/$1.d/tokens/management.token")
  boot "$1" old
}

# enroll_host HOST INVITATION
enroll_host() {
  MUSTER_INVITATION=$2 await 60 "$1 enrolls" set_up_host "$1" enroll
  boot "$1" old
}

# launch HOST old|new starts an agent. boot also waits until it is ready, and then opens it to the load.
launch() {
  spawn "$1" "${program[$2]}" agent -config-dir "$work/$1.d"
  pid[$1]=$!
}
boot() {
  launch "$@"
  await 90 "$1 is ready with the $2 program" curl -fsS -m 10 "${ip[$1]}:8500/v1/health/ready"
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
  [[ $1 != s* ]] || await 90 "the cluster is healthy with $1" cli new "$1" operator autopilot health
  echo "ok: $1 runs the $2 program"
}

# cli old|new HOST ARGUMENT...
cli() { MUSTER_HTTP_ADDR=${ip[$2]}:8500 MUSTER_HTTP_TOKEN=$token "${program[$1]}" "${@:3}"; }

# request HOST PATH CURL-ARGUMENT...: tries twice, because an election on a busy machine can outlast one attempt.
request() { curl -fsS -m 90 --retry 1 -H "X-Consul-Token: $token" "${ip[$1]}:8500$2" "${@:3}"; }
# read_json HOST PATH FILTER, write_json HOST PATH BODY
read_json() { request "$1" "$2" | jq -r "$3"; }
write_json() { request "$1" "$2" -X PUT -d "$3"; }
index_of() { request "$1" "$2" -o /dev/null -w '%header{x-consul-index}'; }

# addresses HOST NAME
addresses() { dig +short +tries=1 +time=20 -p 8600 "@${ip[$1]}" "$2.consul"; }
count_addresses() { addresses "$@" | grep -c '^[0-9]'; }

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
  is '' find "$work" -name '*.damaged'
}
differences_at() { request "$1" /metrics | sed -n 's/^muster_view_differences_total //p'; }
