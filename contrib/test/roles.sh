#!/usr/bin/env bash
# Fails a real Redis primary over to its replica, on two clients of a cluster from `muster init`. The hosts have only the
# service files of the manual, and the name of the primary follows, by hand and with Sentinel. Another tag follows a lock.
# Usage: contrib/test/roles.sh [MUSTER-BINARY]
. "$(dirname "$0")/lib.sh"
require dig:bind9-dnsutils jq:jq curl:curl redis-server:redis-server ip:iproute2
setup "$@"
isolate --net || true
. "$repo/contrib/test/lib/hosts.sh"
. "$repo/contrib/test/systemd/manual.sh"

net=$(random_net)
ip=([server]=$net.1 [a]=$net.2 [b]=$net.3)
declare -A redis=()
tell() { redis-cli -h "${ip[$1]}" "${@:2}" >/dev/null; }
# primary_is ADDRESS: both clients answer with it, and with no other.
primary_is() { for host in a b; do await_match 30 "$host answers '$1'" "$1" query $host primary.redis.service; done; }
no_primary() { for host in a b; do is NXDOMAIN response query $host primary.redis.service; done; }
run_redis() {
  spawn "redis-$1" redis-server --bind "${ip[$1]}" --protected-mode no --save '' --repl-diskless-sync-delay 0 \
    --replica-announce-ip "${ip[$1]}" --dir "$tmp" --dbfilename "$1.rdb" --user muster on '>secret' +ping +info "${@:2}"
  redis[$1]=$!
}
# manual_file HOST PAGE TEXT: prints the service file of a guide that has the text, for a host's address.
manual_file() {
  block_with "$repo/contrib/docs/use/$2" json "$3" | sed "s/127.0.0.1/${ip[$1]}/; s|/etc/db.secret|$tmp/db.secret|"
}

# This script tests the rules that apply without single_primary. The stage databases tests those of the key.
service_file() {
  manual_file "$1" databases.md '"port": 6379' | jq '.service.name = "redis" | .service.tag_rules[0].single_primary = false'
}

step 'a primary and a replica'
echo secret >"$tmp/db.secret"
init server
start server
ready server
run_redis a
run_redis b --replicaof "${ip[a]}" 6379
for host in a b; do
  enroll $host "$clients" >/dev/null
  service_file $host >"$tmp/$host.d/redis.json"
  start $host
done
primary_is "${ip[a]}"
is "${ip[a]} ${ip[b]}" query server redis.service
critical() { api b /v1/health/state/critical | jq length; }
is 0 critical
await_match 30 'why explains the replica' "*the tag's check does not pass*" at b why primary.redis.service.consul
await_match 30 'why shows the output of the check' '*the check of the tag "primary" is critical*is a replica*' at b why primary.redis.service.consul
tag_check() { json '.[] | select(.CheckID == "_service_tag:redis:primary").Status' at "$1" checks; }
is critical tag_check b

step 'a file with the address of the first host is copied to the second'
service_file b | jq ".service.check = {tcp: \"${ip[a]}:6379\", interval: \"1s\"}" >"$tmp/b.d/redis.json"
at b reload >/dev/null
await_match 30 'why says so' "*redis on b probes another instance, ${ip[a]}:6379; write {self}*" at b why redis
await_match 30 'doctor says so' "*redis probes ${ip[a]}:6379*{self}*" at b doctor
service_file b >"$tmp/b.d/redis.json"
at b reload >/dev/null

step 'over HTTP, {self} says that it needs a file'
api b /v1/agent/service/register -X PUT -d '{"Name": "copy", "Port": 6379, "Check": {"TCP": "{self}", "Interval": "1s"}}'
await_match 30 'the check says so' "*{self} works only in the agent's config files*" api b /v1/agent/checks
api b /v1/agent/service/deregister/copy -X PUT

step 'the primary dies, and the replica is promoted'
index=$(api b '/v1/health/service/redis?tag=primary' -o /dev/null -w '%header{x-consul-index}')
crash "${redis[a]}"
no_primary
tell b replicaof no one
primary_is "${ip[b]}"
tagged() { api a "/v1/health/service/redis?tag=primary&index=$index" | jq -r '.[].Node.Node'; }
is b tagged

step 'the former primary returns as a primary, and takes nothing'
run_redis a
await_match 30 'why names both' '*redis on b has the exclusive tag "primary", and redis on a claims it too*' at a why primary.redis.service.consul
await_match 30 'the metric names both' '*muster_tag_conflict{holder="b/redis",rival="a/redis",service="redis",tag="primary"} 1*' api server /metrics
await_match 30 'the history has the claim' '*claims the exclusive tag "primary"*' at a history redis
primary_is "${ip[b]}"

# The former primary would keep the tag, so each of these steps would show even a short loss of it.
step 'the primary is busy for longer than the interval'
tell b client pause 2500 all
tell b ping
primary_is "${ip[b]}"

step 'the primary restarts, and then answers with an error'
configure server grace '"session_node_grace": "5m"' # so that a slow machine does not use it up
at server reload >/dev/null
crash "${redis[b]}"
await_match 30 'the former primary waits' '*waits whether redis on b claims it again*' at a why primary.redis.service.consul
no_primary
run_redis b --lua-time-limit 1
primary_is "${ip[b]}"
spawn script redis-cli -h "${ip[b]}" eval 'while true do end' 0
await_match 30 'the check sees the error' '*BUSY*' at b why primary.redis.service.consul
no_primary
tell b script kill
primary_is "${ip[b]}"
rm "$tmp/server.d/grace.json"
at server reload >/dev/null

step 'a reload adds a check, which passes only after the grace'
service_file b | jq '.service.checks = [{id: "slow", tcp: "{self}", interval: "1s", success_before_passing: 8}]' >"$tmp/b.d/redis.json"
at b reload >/dev/null
slow_check() { api server /v1/health/checks/redis | jq -r '.[] | select(.CheckID == "slow").Status'; }
await_match 30 'the new check passes' passing slow_check
primary_is "${ip[b]}"

step 'a script reads the service and registers it again'
for host in a b; do
  read_back=$(api $host /v1/agent/service/redis | jq '.Name = .Service | .Meta.edited = "yes"')
  is false jq 'tostring | contains("db.secret")' <<<"$read_back"
  api $host /v1/agent/service/register -X PUT -d "$read_back"
done
edited() { api server /v1/catalog/service/redis | jq '[.[] | select(.ServiceMeta.edited)] | length'; }
is 2 edited
primary_is "${ip[b]}"
tell b replicaof "${ip[a]}" 6379
primary_is "${ip[a]}"

step 'a failed holder loses the tag to an older claim after the grace'
tell b replicaof no one
await_match 30 'both claim the tag' '*redis on b claims it too*' at a why primary.redis.service.consul
api a /v1/agent/check/register -X PUT -d '{"Name": "disk", "ServiceID": "redis", "TTL": "1h"}'
api a /v1/agent/check/fail/disk -X PUT
primary_is "${ip[b]}"
api a /v1/agent/check/deregister/disk -X PUT
for host in a b; do at $host reload >/dev/null; done
is 0 edited
tell a replicaof "${ip[b]}" 6379
conflicts() { api server /metrics | matches -c '^muster_tag_conflict.* 1$'; }
is 0 conflicts

step 'agents restart, and no tag changes'
changes() { api server /v1/catalog/service/redis?consistent | jq -c '[.[] | [.ModifyIndex, .ServiceTags]]'; }
before=$(changes)
probed() { api "$1" /metrics | awk '/^muster_probe_results_total/ { n += $2 } END { exit n < 3 }'; }
for host in a b; do
  crash "${pid[$host]}"
  start $host
done
for host in a b; do await 30 "$host probes again" probed $host; done
is "$before" changes

step 'a planned switchover'
linked() { redis-cli -h "${ip[a]}" info replication | has master_link_status:up; }
await 30 'the replica has the data' linked
tell b replicaof "${ip[a]}" 6379
tell a replicaof no one
primary_is "${ip[a]}"

step 'a tag follows a lock, with a token that may read it'
jobs_service='{"Name": "jobs", "TagRules": [{"Tag": "leader", "Lock": "jobs/leader"}]}'
weak=$(at a acl token create -service-identity jobs -format json | jq -r .SecretID)
await_match 30 'another token is refused' '*key*jobs/leader*' curl -sS -H "X-Consul-Token: $weak" -X PUT -d "$jobs_service" "${ip[a]}:8500/v1/agent/service/register"
for host in a b; do api $host /v1/agent/service/register -X PUT -d "$jobs_service"; done
for host in b a; do
  session=$(api $host /v1/session/create -X PUT -d '{"LockDelay": "0s"}' | jq -r .ID)
  is true api $host "/v1/kv/jobs/leader?acquire=$session" -X PUT
  is "${ip[$host]}" query b leader.jobs.service
  is true api $host "/v1/session/destroy/$session" -X PUT
  is NXDOMAIN response query b leader.jobs.service
done

step 'without servers the tag is lost, and not gained'
is critical tag_check b
crash "${pid[server]}" "${redis[a]}"
is critical tag_check a
tell b replicaof no one
is passing tag_check b
no_primary
is "${ip[b]}" query b redis.service

step 'that failover holds, although the former primary is back before the servers'
run_redis a
is passing tag_check a
start server
primary_is "${ip[b]}"
await_match 30 'both claim the tag' '*redis on b has the exclusive tag "primary", and redis on a claims it too*' at a why primary.redis.service.consul

step 'the rule for Sentinel'
tell a replicaof "${ip[b]}" 6379
await 30 'the replica has the data' linked
sentinel() { redis-cli -h "${ip[$1]}" -p 26379 sentinel "${@:2}"; }
for host in a b; do
  printf '%s\n' "bind ${ip[$host]}" 'protected-mode no' "dir $tmp" "sentinel announce-ip ${ip[$host]}" \
    "sentinel monitor mymaster ${ip[b]} 6379 2" >"$tmp/sentinel-$host.conf"
  spawn "sentinel-$host" redis-server "$tmp/sentinel-$host.conf" --sentinel
  await_match 30 "the Sentinel of $host answers" "${ip[b]}*" sentinel $host get-master-addr-by-name mymaster

  manual_file $host primaries.md SENTINEL |
    jq --arg own "${ip[$host]//./\\.}" '.service.tag_rules[0].check.expect |= (split("10\\.0\\.0\\.11") | join($own))' >"$tmp/$host.d/redis.json"
  at $host reload >/dev/null
done
for host in a b; do
  await_match 30 "the rule of $host asks Sentinel" "*26379*Output: *${ip[b]}*" at $host why primary.redis.service.consul
done
primary_is "${ip[b]}"

step 'Sentinel promotes the replica, and the name moves before the old primary is demoted'
tell b acl setuser default -slaveof -replicaof # so that the time until the demotion does not matter
await_match 60 'Sentinel begins a failover' OK sentinel a failover mymaster
await_match 60 'the Sentinel of the old primary knows' "${ip[a]}*" sentinel b get-master-addr-by-name mymaster
primary_is "${ip[a]}"
await_match 0 'the old primary still takes writes' '*role:master*' redis-cli -h "${ip[b]}" info replication
is 0 conflicts
