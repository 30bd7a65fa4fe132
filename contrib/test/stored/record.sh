#!/usr/bin/env bash
# Records the data of a release for TestDataOfRelease in cmd/internal/agent. README.md describes the result.
# Usage: contrib/test/stored/record.sh VERSION COMMIT. Needs root.
. "$(dirname "$0")/../lib.sh"
[ $# = 2 ] || fail "usage: $0 VERSION COMMIT"
version=$1
commit=$(git -C "$repo" rev-parse --short=8 "$2^{commit}")
out=$repo/cmd/internal/agent/testdata/releases
[ ! -e "$out/$version-enrolled.tar.bz2" ] || fail "$version is recorded already"

require dig:bind9-dnsutils nsupdate:bind9-dnsutils jq:jq curl:curl ip:iproute2 openssl:openssl bzip2:bzip2
make_tmp
MUSTER=$(program_of_release "$commit")

# The data must not belong to this machine. On any other one, an agent would take itself for a clone if both the host
# name and the machine ID differed. A PID namespace makes every later start look like a new boot, even on this machine.
isolate --net --uts --mount --pid --fork --kill-child --mount-proc -- "$@" || fail 'this machine allows no namespaces'
hostname recorder
[ ! -e /etc/machine-id ] || mount --bind /dev/null /etc/machine-id

. contrib/test/lib/hosts.sh
. contrib/test/stored/contents.sh
. contrib/test/stored/answers.sh

ip=([s1]=10.0.0.1 [s2]=10.0.0.2 [s3]=10.0.0.3 [s4]=10.0.0.4 [c1]=10.0.0.11 [c2]=10.0.0.12)
for address in "${ip[@]}"; do ip address add "$address/32" dev lo; done
settings='"leave_on_terminate": false'
level=$(git show "$commit:catalog/lineage.go" | sed -n 's/^const Level = //p')

# An open cluster has one server and one client.
start_open() {
  local host
  hosts=(s1 c1)
  for host in "${hosts[@]}"; do
    configure "$host" local "\"node_name\": \"$host\", \"data_dir\": \"$tmp/$host\", $settings,
      \"bind_addr\": \"${ip[$host]}\", \"client_addr\": \"${ip[$host]}\", \"retry_join\": [\"${ip[s1]}\"]"
  done
  configure s1 server '"server": true, "bootstrap_expect": 1'
  start_hosts
}

# An enrolled cluster has three servers and a client in dc1, and a server and a client in dc2.
start_enrolled() {
  local host
  hosts=(s1 s2 s3 s4 c1 c2)
  for host in s1 s2 s3; do configure $host autopilot '"autopilot": {"server_stabilization_time": "1s"}'; done

  set_up s1 init >"$tmp/s1.out"
  management=$(<"$tmp/s1.d/tokens/management.token")
  start s1
  ready s1
  for host in s2 s3; do add_host $host "$(invitation_from s1 1)"; done
  add_host c1 "$(invitation_from s1 2)"
  is 3 count_voters

  add_host s4 "$(at s1 invite create -datacenter dc2)"
  add_host c2 "$(invitation_from s4 2)"
  await 60 'dc2 copies the tokens of dc1' api s4 /v1/acl/token/self
}

# invitation_from HOST N: prints the invitation for servers (1) or clients (2) that the first server of a datacenter has shown.
invitation_from() { grep -o 'muster1_[^ ]*' "$tmp/$1.out" | sed -n "$2p"; }

# add_host HOST INVITATION
add_host() {
  await 60 "$1 enrolls" enroll "$@"
  cp "$tmp/output" "$tmp/$1.out"
  start "$1"
  ready "$1"
}

count_voters() { api s1 /v1/operator/raft/configuration | jq '[.Servers[] | select(.Voter)] | length'; }
has_host() { [[ " ${hosts[*]} " == *" $1 "* ]]; }
is_enrolled() { [ -n "$management" ]; }

start_hosts() {
  local host
  for host in "${hosts[@]}"; do start "$host"; done
  for host in "${hosts[@]}"; do
    ready "$host"
    await 60 "$host has a leader" api "$host" '/v1/catalog/nodes?consistent'
    is "${ip[$host]}" query s1 "$host.node.$(datacenter_of "$host")"
  done
  is "$level" level_at s1
}
level_at() { api "$1" /v1/agent/self | jq -r .Stats.catalog.level; }

datacenter_of() {
  case $1 in
    s4 | c2) echo dc2 ;;
    *) echo dc1 ;;
  esac
}

# stop_hosts stops the clients first, as for a cold upgrade.
stop_hosts() {
  local host
  for host in c2 c1 s4 s3 s2 s1; do
    if has_host $host; then stop "${pid[$host]}"; fi
  done
}

# compact_log lets s1 put all that is written so far into a snapshot of raft. The other servers keep their whole log.
compact_log() {
  stop_hosts
  configure s1 compact '"raft_snapshot_threshold": 1, "raft_snapshot_interval": "1s", "raft_trailing_logs": 20'
  start_hosts
  await 60 's1 has a snapshot' compgen -G "$tmp/s1/raft/snapshots/*[0-9]"

  stop_hosts
  rm "$tmp/s1.d/compact.json"
  start_hosts
}

# record_cluster open|enrolled
record_cluster() {
  local host kept=$tmp/kept
  step "$version, $1"
  management=''
  "start_$1"

  write_once
  write_round early
  sleep 1
  early_end=$(date -u +%FT%TZ)
  sleep 1
  compact_log
  write_round late

  mkdir "$kept"
  await_quiet
  describe_cluster >"$kept/cluster.json"
  stop_hosts
  for host in "${hosts[@]}"; do cp -a --sparse=always "$tmp/$host" "$tmp/$host.d" "$kept"; done

  # Saving a snapshot may compact the log, so it comes after the directories are copied.
  start_hosts
  await_quiet
  api s1 /v1/snapshot -o "$kept/saved.snap"
  stop_hosts

  tar -C "$kept" --sparse --sort=name --owner=0 --group=0 --numeric-owner -c . | bzip2 >"$out/$version-$1.tar.bz2"
  rm -r "$kept" "$tmp"/[sc][0-9]*
  du -h "$out/$version-$1.tar.bz2"
}

for cluster in open enrolled; do record_cluster "$cluster"; done
