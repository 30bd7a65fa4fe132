#!/usr/bin/env bash
# Follows use/without-agent.md and "External services" of use/services.md with real resolvers. A host without an agent
# judges by what glibc finds.
# Usage: contrib/test/agentless/run.sh [MUSTER-BINARY]. Needs root.
# shellcheck disable=SC2154 # site.sh sets them
. "$(dirname "$0")/../lib.sh"
require redis-server:redis-server
setup "$@"
. "$repo/contrib/test/agentless/site.sh"

# finds SERVICE ADDRESSES: waits until each resolver gives these addresses.
finds() {
  local resolver
  for resolver in "${resolvers[@]}"; do is "$2" lookup "$resolver" "$1"; done
}

services_guide=$repo/contrib/docs/use/services.md

# follow HOST TEXT: runs the command with this text from the guide to services.
follow() { block_with "$services_guide" sh "$2" | sed 's/^sudo muster//' | xargs ip netns exec "$1" "$MUSTER"; }

restart() {
  stop "${pid[$1]}"
  start "$1"
}

# findings HOST CHECK: prints what doctor says under one name. Other checks may fail on a test machine.
findings() { { muster "$1" doctor -format json || true; } | jq -r ".[] | select(.Check == \"$2\") | .Level + \" \" + .Text"; }

step 'central resolvers'
start_cluster
start_resolvers
finds web 10.0.0.11
for resolver in "${resolvers[@]}"; do
  is 10.0.0.11 dig +short +tcp "@${ip[$resolver]}" "$(name_at "$resolver" web)"
  is NOERROR response dig "@${ip[$resolver]}" "$(name_at "$resolver" web)" AAAA
  is NXDOMAIN response dig "@${ip[$resolver]}" "$(name_at "$resolver" missing)"
done
exits 7 curl -s 10.0.0.1:8500 # HTTP stays closed

step "the guide's delegation has the name servers and addresses that muster lists"
delegated=$(block_with "$guide" '' 'IN NS' | awk '$3 == "A" {print $1 ".example.com.=" $4}' | sort | xargs)
listed() { dig +noall +additional @10.0.0.1 internal.example.com NS | awk '{print $1 "=" $5}'; }
is "$delegated" listed

step 'a delegation of one datacenter fails'
new_host partial 110
start_parent partial $'dc1.internal NS server1\nserver1 A 10.0.0.1'
is 10.0.0.11 dig +short @10.0.0.110 web.service.dc1.internal.example.com
is SERVFAIL response dig @10.0.0.110 web.service.dc1.internal.example.com AAAA

step 'two machines, of which one hangs'
mkdir "$tmp/site"
touch "$tmp/site/health"
for n in 21 22; do
  new_host "machine$n" "$n"
  spawn "machine$n" ip netns exec "machine$n" python3 -m http.server --directory "$tmp/site" 8080
  pid[machine$n]=$!
done
both='10.0.0.21 10.0.0.22'
guide=$services_guide give_servers reports reports-a
is 6 json '[.Names[0].Considered[] | select(.Status == "passing")] | length' muster web1 why reports
is "$both" dig +short @10.0.0.1 reports.service.consul
finds reports "$both"

kill -STOP "${pid[machine21]}"
finds reports 10.0.0.22
kill -CONT "${pid[machine21]}"
finds reports "$both"

step 'a database on one of them'
spawn redis ip netns exec machine21 redis-server --protected-mode no --save '' --dir "$tmp"
redis=$!
for host in "${servers[@]}"; do
  save "$host" cache <<<'{"service": {"name": "cache", "address": "10.0.0.21", "port": 6379, "check": {"redis": {}}}}'
  muster "$host" reload
done
finds cache 10.0.0.21
crash $redis
is NXDOMAIN response dig @10.0.0.1 cache.service.consul

step 'maintenance takes out one copy, and a hold all'
await_match 30 'maint warns' '*10.0.0.21:8080 stays in DNS through server1, server3*' muster server2 maint -enable -service reports-a
finds reports "$both"
muster server2 maint -disable -service reports-a
exits 1 muster server2 drain -service reports-a -wait 1ms 2>&1 | has 'only this copy' || fail 'drain overlooks the copies'
muster server2 drain -end -service reports-a
follow server2 -enable
finds reports 10.0.0.22
follow server2 -disable
finds reports "$both"

step 'the names outlive a server'
unplug server3
is server3 members failed muster server1
finds reports "$both"
plug server3
is "${servers[*]} web1" members alive muster server1

step 'with max_stale, the resolvers pass over a server that is cut off'
give_servers stale max_stale
cut_off server3
is SERVFAIL response dig @10.0.0.3 web.service.consul
move_web 10.1.0.1
for resolver in unbound bind delegation; do is 10.1.0.1 lookup "$resolver" web; done # dnsmasq still has all-servers
reconnect server3

step 'a check in the catalog that nobody probes'
on server1 curl -fsS -o /dev/null -X PUT -H "X-Consul-Token: $(</etc/netns/server1/muster.d/tokens/management.token)" \
  127.0.0.1:8500/v1/catalog/register -d '{"Node": "rds", "Address": "10.0.0.22", "Service": {"Service": "orders"},
  "Check": {"Name": "up", "ServiceID": "orders", "Status": "passing", "Definition": {"TCP": "10.0.0.22:8080", "Interval": "1s"}}}'
nobody='*no agent probes*external_probes.enabled*'
await_match 30 'why says so' "$nobody" muster web1 why orders
await_match 30 'doctor says so' "warn$nobody" findings web1 external

new_host prober 12
block_with "$services_guide" json external_probes | save prober probes
join prober Client
await_match 30 'an agent probes' '*prober sees it passing*' muster web1 why -verbose orders
is '' findings web1 external
muster web1 why orders | has_no 'no agent probes'

muster prober leave
await_match 30 'the last probing agent is gone' "warn$nobody" findings web1 external
finds orders 10.0.0.22

step 'doctor finds an agent with client_addr'
save web1 client <<<'{"client_addr": "ADDRESS"}'
restart web1
await_match 60 'it answers' 'ok web1*answers at http://10.0.0.11:8500*' findings web1 agent
await_match 30 'it has its ports' "ok *all the agent's" findings web1 ports
await_match 30 'other commands name the flag' '*-http-addr*' muster web1 members
await_match 30 'so does resolver, which goes on with defaults' '*-http-addr*' muster web1 resolver plan

stop "${pid[web1]}"
spawn stranger ip netns exec web1 python3 -m http.server --bind 10.0.0.11 --directory "$tmp/site" 8500
await_match 30 "another listener does not get the host's token" 'FAIL*nothing was sent*' findings web1 agent
MUSTER_HTTP_TOKEN=secret await_match 30 'nor a named one' 'FAIL*nothing was sent*' findings web1 agent
has_no GET "$tmp/stranger.log"
echo "machines without an agent passed (${SECONDS}s)"
