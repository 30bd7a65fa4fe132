# shellcheck shell=bash disable=SC2154 # uses lib.sh, hosts.sh, load.sh, fast.sh, primary.sh and room.sh
# An enrolled cluster of three servers and two clients is upgraded under load.

rolling() {
  start_old_cluster
  start_ledger
  start_load c1 c2 s1 s2 s3
  go_back_before_the_level_rises
  upgrade_servers
  start_fast_service # its instances become flaky during the next step
  use_new_level_beside_old_client
  expect_large_service_to_stay
  hang_beside_flaky_instance
  mix_commands_and_agents
  take_waiting_agent_back
  upgrade_last_client
  protect_primary
  take_client_back
  stop_load
  if level_rises; then refuse_old_server; else accept_old_server; fi
}

start_old_cluster() {
  local host
  limit_servers
  init_host s1
  for host in s2 s3; do enroll_host $host "$(server_invitation s1)"; done
  for host in c1 c2; do enroll_host $host "$(client_invitation s1)"; done
  is 's1 s2 s3' voters at s1
  note_old_level s1
  register_web c2
  start_large_service
}

register_web() {
  write_json "$1" /v1/agent/service/register '{"Name": "web", "Check": {"TTL": "1h", "Status": "passing"}}'
}
expect_web() { is "${ip[c1]} ${ip[c2]}" query "$1" web.service; }

# lead HOST: makes a server the leader.
lead() { await 60 "$1 leads" try_to_lead "$1"; }
try_to_lead() {
  [ "$(read_json "$1" /v1/status/leader .)" = "${ip[$1]}:8300" ] ||
    at "$1" operator raft transfer-leader -id "$(<"$tmp/$1/node-id")"
}

go_back_before_the_level_rises() {
  local host
  step 'two servers and a client are upgraded, and go back'
  for host in s2 s3 c1; do switch $host new; done
  lead s2
  register_web c1
  register_pool c1 2 # old and new servers must apply this alike
  register_pool c1 1
  await_load
  is "$old_level" level_at s2
  expect_no_alarm c1 c2
  for host in c1 s3 s2; do switch $host old; done
  await_load
  expect_web c1
  expect_no_alarm c1 c2
}

upgrade_servers() {
  local host
  step 'all servers are upgraded'
  for host in s3 s2 s1; do
    switch $host new
    await_load
  done
  for host in s1 s2 s3; do await_new_level $host; done
  switch c1 new
}

use_new_level_beside_old_client() {
  local host was events path=/v1/health/service/pool watchers=()
  step 'a new address limit wakes watchers, also at an old client'
  register_pool c1 2
  is '2 2' read_json s1 "$path?consistent" '.[].Service.DNS.AddressLimit'
  was=$(index_of s1 "$path?consistent")
  for host in s1 c1 c2; do
    index_of $host "$path?index=$was&wait=10m" >"$work/$host.woken" &
    watchers+=($!)
  done
  register_pool c1 1
  wait "${watchers[@]}"
  for host in s1 c1 c2; do [ "$(<"$work/$host.woken")" -gt "$was" ] || fail "the index at $host has not moved"; done
  is 1 count_addresses c1 pool.service
  events="[.Events[] | select(.Index > $was and .Action == \"changed\").Name] | unique[]"
  is 'pool1 pool2' read_json s1 '/v1/history?service=pool' "$events"
  expect_no_alarm c1 c2
  await 60 'the old program saves a snapshot' at_old c2 snapshot save "$work/old.snap"
}

hang_beside_flaky_instance() {
  local host before
  step 'a hang beside a flaky instance leaves the answers of new agents, and the zone'
  pause_load
  is 'fast1=relapse fast2=relapse' causes at s1
  is '192.0.2.1 192.0.2.2 192.0.2.3' fast_in_zone
  before=$(serial_of_transfer)

  # fast1 only turns from flaky to slow, so nothing but the new order can move the serial.
  hang_fast1
  for host in s1 c1; do is '192.0.2.2 192.0.2.3' query $host fast.service; done
  is '192.0.2.2 192.0.2.3' fast_in_zone
  [ "$(serial_of_transfer)" -gt "$before" ] || fail "the zone has changed, but its serial is still $before"
  is 3 read_json s1 '/v1/health/service/fast?passing' length
  resume_load

  step 'an old client ranks both in the same way'
  expect_no_alarm c1 c2
  is '192.0.2.2 192.0.2.3' query c2 fast.service
  is 192.0.2.3 query c2 first.fast.service
  is 192.0.2.3 query c2 second.fast.service
}

# fast_in_zone transfers the zone, and prints the addresses of the service fast. serial_of_transfer prints its serial.
fast_in_zone() {
  dig "@${ip[s1]}" -p 8600 +noall +answer +onesoa axfr consul >"$work/zone"
  awk '$1 == "fast.service.consul." && $4 == "A" { print $5 }' "$work/zone"
}
serial_of_transfer() { awk '$4 == "SOA" { print $7 }' "$work/zone"; }

mix_commands_and_agents() {
  step 'old commands work at new agents, and new commands at old agents'
  is 'fast2 fast3' answered at_old s1
  is 'service:fast1 service:fast2' late_checks at_old c1
  drain_and_return at_old c1 fast3

  is 'fast2 fast3' answered at c2
  is passing json '.[].Status' at c2 checks -service web
  drain_and_return at c2 web
  expect_web s1
}

take_waiting_agent_back() {
  step 'an agent goes back while one instance is flaky, and another waits after a drain'
  await 60 'the old command notices that its drain has ended' notices_early_end at_old
  is true maintenance_of c1 fast1 .DrainOver
  is fast1 waiting at s1
  is 'fast1=slow fast2=relapse' causes at s1

  switch c1 old
  await 60 'the new command notices that its drain has ended' notices_early_end at

  heal_fast_service
  is '' causes at s1
  is '' waiting at s1
  is 1s read_json c1 /v1/agent/checks '."service:fast1".Interval'

  switch c1 new
  stop_fast_service
}

upgrade_last_client() {
  step 'the last client is upgraded, and raises no alarm'
  switch c2 new
  is 1 count_addresses c2 pool.service
  expect_web c2
  expect_no_alarm c2
}

protect_primary() {
  step 'the primary has kept its tag, and single_primary is added host by host'
  expect_same_primary
  add_single_primary c1
  await_match 30 'why names the instance without the key' '*but not on ledger on c2' unprotected s1
  add_single_primary c2
  is '' unprotected c2
  expect_same_primary
}

take_client_back() {
  local db='"service": {"name": "db", "tag_rules": [{"tag": "primary", "exclusive": true}]}' host
  step 'a client goes back: it keeps its services, and the claim of a removed rule ends'
  for host in c1 c2; do
    configure $host db "$db"
    await 60 "$host reloads" at $host reload
    is "${ip[c1]}" query s1 primary.db.service
  done
  is 1 count_rivals
  register_pool c2 3
  add_service c2 db
  switch c2 old
  is 0 count_rivals
  is '' unprotected s1
  expect_same_primary
  is "${ip[c1]} ${ip[c2]}" query c2 db.service
  is 3 read_json c2 /v1/agent/service/pool1 .DNS.AddressLimit
  expect_web c2
  expect_no_alarm c1 c2
}

count_rivals() { request s1 /metrics | awk '/^muster_tag_conflict/ { n += $NF } END { print n }'; }

replace_log_by_snapshot() {
  await 60 'a snapshot is saved' at s1 snapshot save "$work/new.snap"
  await 60 'it is restored' at s1 snapshot restore "$work/new.snap"
  await 60 's3 has the snapshot' compgen -G "$tmp/s3/raft/snapshots/*[0-9]"
}

accept_old_server() {
  step 'an old server of the same level loads a snapshot of the new program, and leads'
  replace_log_by_snapshot
  switch s3 old
  lead s3
  is "$new_level" level_at s3
  expect_web s3

  register_pool c1 2
  is '2 2 3 3' read_json s3 '/v1/health/service/pool?consistent' '.[].Service.DNS.AddressLimit'
  expect_no_alarm s3 c1 c2
}

refuse_old_server() {
  step 'an old server takes no part, even if a snapshot has replaced the log'
  replace_log_by_snapshot
  halt_host s3
  launch s3 old
  expect_no_new_data_at s3
  switch s3 new
  expect_no_alarm s3

  step 'an old server without data is no name server'
  halt_host s3
  rm -r "$tmp/s3/raft"
  launch s3 old
  is 's1 s2' read_json s1 /v1/catalog/service/consul '.[].Node'
  is "${ip[s1]} ${ip[s2]}" query c1 consul.service
  is "${ip[s1]} ${ip[s2]}" query c1 ns
  expect_no_new_data_at s3
  switch s3 new
  is "${ip[s1]} ${ip[s2]} ${ip[s3]}" query c1 ns
  expect_web s3
}

expect_no_new_data_at() {
  if poll 3 "$new_level" level_at "$1"; then fail "the old program at $1 has loaded data of the new level"; fi
}
