#!/usr/bin/env bash
# Takes a real cluster through outages and harmless events, and saves the scrapes of each state. promtool then plays them
# to the unchanged rules, for as long as such events last. outages.md says which alert each kind of outage should fire.
# Usage: contrib/test/outages/run.sh [MUSTER-BINARY]
. "$(dirname "$0")/../lib.sh"
require redis-server:redis-server promtool:prometheus dig:bind9-dnsutils curl:curl jq:jq ip:iproute2 nft:nftables python3:python3
setup "$@"
isolate --net || true # without namespaces, the random network keeps runs apart
net=$(random_net)

# muster HOST ARGUMENT... and put HOST PATH [BODY] talk to one agent.
muster() { CONSUL_HTTP_ADDR=$net.$1:8500 "$MUSTER" "${@:2}"; }
put() { curl -sSf -X PUT -d "${3:-}" "http://$net.$1:8500/v1/agent/$2" >/dev/null; }
scrape() { curl -sf "http://$net.$1:8500/metrics"; }
# exports HOST PATTERN: succeeds if a series of the host matches.
exports() { scrape "$1" | has -E "^muster_$2\$"; }
leader_exports() { exports 1 "$1" || exports 2 "$1" || exports 3 "$1"; }

# answers NAME HOST...: waits until all servers answer with these hosts.
answers() {
  local server hosts=("${@:2}")
  for server in 1 2 3; do is "${hosts[*]/#/$net.}" dig_at "$net.$server" "$1.service.consul" >/dev/null; done
}

save() {
  local host
  step "$1"
  mkdir -p "$tmp/scrapes/$1"
  for host in 1 2 3 4; do scrape "$host" >"$tmp/scrapes/$1/n$host" || true; done # a dead agent leaves an empty file
}

echo '{"retry_interval": "1s", "leave_on_terminate": false, "service": {"name": "muster", "port": 8500}}' >"$tmp/agent.json"
declare -A pid=()
agent() {
  start_agent "n$1" "$net.$1" -config-file "$tmp/agent.json" -retry-join "$net.1" -retry-join "$net.2" "${@:2}"
  pid[$1]=$!
}
for i in 1 2 3; do agent "$i" -server -bootstrap-expect 3; done
echo '{}' >"$tmp/cache.json"
agent 4 -config-file "$tmp/cache.json"
answers muster 1 2 3 4
await 60 'all servers vote' leader_exports 'autopilot_failure_tolerance 1'

# The server 3 and the client 4 have web and db. Only the client has solo, and its web has a real probe.
spawn web python3 -m http.server --bind "$net.4" --directory contrib/test/outages 8080
web=$!
ttl='"Check": {"TTL": "1h", "Status": "passing"}'
role='"TagRules": [{"Tag": "primary", "Exclusive": true, "Check": {"TTL": "1h"}}]'
put 3 service/register "{\"Name\": \"web\", $ttl}"
put 4 service/register "{\"Name\": \"web\", \"Check\": {\"HTTP\": \"http://$net.4:8080/\", \"Timeout\": \"1m\"}}"
put 4 service/register "{\"Name\": \"solo\", $ttl}"
for i in 3 4; do put "$i" service/register "{\"Name\": \"db\", $ttl, $role}"; done
put 3 check/pass/_service_tag:db:primary
put 4 check/fail/_service_tag:db:primary
answers primary.db 3
answers web 3 4
answers solo 4
save healthy

put 3 check/fail/service:db
put 3 check/fail/_service_tag:db:primary
answers primary.db
answers db 4
save no-primary

put 4 check/pass/_service_tag:db:primary
answers primary.db 4
save promoted
put 3 check/pass/service:db
answers db 3 4

put 4 check/fail/service:solo
answers solo
save crashed
put 4 check/pass/service:solo
answers solo 4

put 3 check/fail/service:web
answers web 4
save one-dead
put 3 check/pass/service:web

await 60 'the check knows how fast web is' exports 4 'probe_results_total.kind="http",status="passing". [0-9]{2,}'
kill -STOP "$web"
answers web 3
save late
kill -CONT "$web"
answers web 3 4

# Redis gets a password that its check does not know.
spawn redis redis-server --bind "$net.4" --protected-mode no --dir "$tmp" --save ''
echo '{"service": {"name": "cache", "port": 6379, "check": {"redis": {}, "interval": "1s"}}}' >"$tmp/cache.json"
put 4 reload
answers cache 4
redis-cli -h "$net.4" config set requirepass secret >/dev/null
await 60 'the check is turned away' exports 4 'checks_turned_away 1'
save turned-away
echo '{}' >"$tmp/cache.json"
put 4 reload
answers cache

# Without a free descriptor, the client cannot probe. It serves the scrape because that connection is already open.
python3 -B contrib/test/outages/without_files.py "${pid[4]}" "$net.4" >"$tmp/unprobed"
answers web 3 4
save unprobed
mv "$tmp/unprobed" "$tmp/scrapes/unprobed/n4"
await 60 'the client probes again' exports 4 'checks_unprobed 0'

# No agent has external_probes.enabled.
curl -sSf -X PUT -o /dev/null "http://$net.1:8500/v1/catalog/register" -d "{\"Node\": \"rds\", \"Address\": \"$net.9\",
  \"Check\": {\"Name\": \"up\", \"Status\": \"passing\", \"Definition\": {\"TCP\": \"$net.9:5432\"}}}"
await 30 'nobody probes the external check' exports 1 'checks_unobserved.datacenter="dc1". 1'
save unobserved
curl -sSf -X PUT -o /dev/null "http://$net.1:8500/v1/catalog/deregister" -d '{"Node": "rds"}'
for i in 1 2 3 4; do await 30 'the external check is gone' exports "$i" 'checks_unobserved.datacenter="dc1". 0'; done

# The server 3 cannot reach the client's gossip port, and the others still do by UDP. The rules need a namespace of their own.
if [ -n "$isolated" ]; then
  nft -f - <<EOF
table ip outages {
  chain input {
    type filter hook input priority 0
    ip saddr $net.3 ip daddr $net.4 udp dport 8301 drop
    ip daddr $net.4 tcp dport 8301 drop
  }
}
EOF
  await 60 'the server misses the client' exports 3 'dns_hosts_out_of_reach 1'
  is "$net.3" dig_at "$net.3" web.service.consul
  save broken-link
  nft delete table ip outages
  answers web 3 4
  await 60 'the server reaches the client' exports 3 'dns_hosts_out_of_reach 0'
fi

muster 4 drain -stay -wait 0s
put 4 check/fail/service:db
put 4 check/fail/_service_tag:db:primary
answers solo
save drained
await_match 30 'a server says what it covers' '*only n1*maint -all*' muster 1 maint
is n4 json '.[].Node' muster 1 maint -all
is n4 json '.[].Node' muster 1 checks -all -service db -status critical

stop "${pid[4]}"
await 60 'gossip misses the client' exports 1 'gossip_members.pool="lan",status="failed". 1'
curl -sSf "http://$net.1:8500/v1/prometheus/sd?service=muster" | has -F "$net.4:8500" || fail 'the client is no target'
save client-off

agent 4
await 30 'the client is back' put 4 check/pass/service:db
put 4 check/pass/_service_tag:db:primary
answers primary.db 4
answers web 3 4
answers solo 4

muster 1 drain -stay -wait 0s
stop "${pid[1]}"
await 60 'a server is missing' leader_exports 'autopilot_failure_tolerance 0'
await 60 'gossip misses the server' exports 2 'gossip_members.pool="lan",status="failed". 1'
save server-off

crash "${pid[2]}"
await 90 'the catalog is old enough for MusterStale' exports 3 'catalog_behind_seconds (3[1-9]|[4-9][0-9])\..*'
save no-quorum
crash_all
save all-dead

# fires TITLE STORY ALERT...: see replay.py. Each story begins with five healthy minutes.
fires() {
  python3 -B contrib/test/outages/replay.py "$repo/contrib/prometheus/alerts.yml" "$tmp/scrapes" "healthy:300 $2" "${@:3}" \
    >"$tmp/story.yml"
  local result=right
  promtool test rules "$tmp/story.yml" >"$tmp/output" 2>&1 || { result=wrong; cat "$tmp/output"; }
  check "$1" right "$result"
}
repeat() { for _ in $(seq "$1"); do echo "$2"; done; }

step outages
fires 'nobody is promoted' 'no-primary:2400' MusterTagVacant/db
fires 'a crash loop' "$(repeat 10 'crashed:45 healthy:30')" MusterServiceFlapping/solo
fires 'one of two stays dead' 'one-dead:2100' MusterServiceImpaired/web
fires 'one of two is in a crash loop' "$(repeat 30 'one-dead:45 healthy:30')" MusterServiceImpaired/web
fires 'an instance stays slow' 'late:300' MusterServiceLate/web
fires 'an instance is flaky' "$(repeat 7 'late:30 one-dead:15 healthy:15')" MusterServiceLate/web
fires 'a database refuses its check' 'turned-away:360' MusterChecksTurnedAway
fires 'an agent cannot probe' 'unprobed:360' MusterChecksUnprobed
fires 'nobody probes an external service' 'unobserved:360' MusterChecksUnobserved
fires 'a host never returns' 'drained:15 client-off:2400' MusterDown MusterAgentFailed
fires 'the quorum is lost' 'no-quorum:600' MusterNoLeader MusterDown MusterAgentFailed
fires 'the last server dies too' 'no-quorum:60 all-dead:900' MusterNoLeader MusterDown
fires 'the servers return' 'no-quorum:60 all-dead:120 healthy:30' -MusterNoLeader -MusterDown

if [ -n "$isolated" ]; then
  fires 'a link stays broken' 'broken-link:420' MusterHostsOutOfReach
  fires 'a link is broken for a minute' 'broken-link:60 healthy:600'
else
  skip 'a broken link needs a network namespace'
fi

step 'harmless events'
fires 'a rolling deployment' "$(repeat 20 'one-dead:45 healthy:15') healthy:900"
fires 'a restart and its rollback' 'crashed:30 healthy:120 crashed:30 healthy:600'
fires 'a failover' 'no-primary:45 promoted:600 healthy:300'
fires 'a slow minute' 'late:60 healthy:600'
fires 'a minute without probes' 'unprobed:60 healthy:600'
fires 'a reboot of the only probing agent' 'unobserved:180 healthy:600'
fires 'maintenance of the primary' 'drained:2400'
fires "a reboot of the primary's host" 'drained:15 client-off:120 no-primary:30 healthy:300' -MusterDown
fires 'a reboot of a server' 'server-off:120 healthy:300' -MusterDown
summarize
