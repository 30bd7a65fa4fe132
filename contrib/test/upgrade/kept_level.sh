# shellcheck shell=bash disable=SC2154 # uses lib.sh, hosts.sh, load.sh, primary.sh, room.sh and rolling.sh
# Every agent of an enrolled cluster is upgraded under load, and goes back with all that was written.
# That needs max_level only if the new program has a higher level.
#
# The room of a service stands for the features of the new level.

kept_level() {
  start_old_cluster
  start_ledger
  start_load c1 c2 s1 s2 s3

  if level_rises; then
    upgrade_and_keep_level
    take_all_back
    finish_second_upgrade
  else
    upgrade_at_same_level
    take_all_back
  fi

  stop_load
}

upgrade_at_same_level() {
  local host
  step 'all agents are upgraded, and the level stays without max_level'
  for host in s3 s2 s1 c1 c2; do switch $host new; done
  write_everything
  await_load
  is "$old_level" level_at s1
}

upgrade_and_keep_level() {
  local host
  step 'all agents are upgraded, and only s3 has max_level'
  upgrade_with_max_level s3
  for host in s2 s1 c1 c2; do switch $host new; done
  await_load
  expect_kept_level

  step 'the key is removed, and its server stops'
  rm "$tmp/s3.d/level.json"
  await 60 's3 reloads' at s3 reload
  halt_host s3
  lead s2
  write_everything
  expect_kept_level s1 s2 c1
  boot s3 new
  await 90 'the cluster is healthy' at s1 operator autopilot health
  await_load
  expect_kept_level

  expect_no_room_yet
  expect_log_to_rest
}

take_all_back() {
  local host
  step 'all agents go back'
  await 60 'a snapshot is saved' at s1 snapshot save "$work/kept.snap"
  contents >"$work/before"
  for host in c2 c1 s3 s1 s2; do switch $host old; done
  await 60 'the old release has the same contents' has_contents "$work/before"
  await 60 'the old program reads the snapshot' at_old s1 snapshot inspect "$work/kept.snap"
  is "${ip[c1]}" query c2 web.service
  expect_same_primary
  expect_no_alarm c1 c2
}

finish_second_upgrade() {
  local host
  step 'a second upgrade finishes only when the operator says so'
  for host in s3 s2 s1 c1 c2; do switch $host new; done
  expect_kept_level
  configure s2 level "\"max_level\": $new_level"
  await 60 's2 reloads' at s2 reload
  for host in s1 s2 s3; do await_new_level $host; done
  is '' find "$tmp"/s[0-9] -name 'kept-level.*'

  expect_large_service_to_stay
  expect_same_primary
}

upgrade_with_max_level() {
  halt_host "$1"
  configure "$1" level "\"max_level\": $old_level"
  boot "$1" new
  await 90 "the cluster is healthy with $1" at "$1" operator autopilot health
}

# expect_kept_level [HOST...]: the level has not risen, and the hosts say why.
expect_kept_level() {
  local host
  [ $# -gt 0 ] || set -- s1 s2 s3 c1 c2
  for host; do is "$old_level" read_json "$host" /v1/agent/self .Stats.catalog.max_level; done
  is "$old_level" level_at s1
  await_match 60 'doctor names the setting' "*max_level keeps the cluster at level $old_level*" at s1 doctor
}

# write_everything writes each kind of data that operators would miss, with the new release.
write_everything() {
  register_web c1
  register_pool c1 1
  write_json s1 /v1/kv/kept/key value >/dev/null
  write_json s1 /v1/acl/policy '{"Name": "kept", "Rules": "key_prefix \"kept/\" { policy = \"read\" }"}' >/dev/null
  write_json s1 /v1/acl/token '{"Description": "kept", "Policies": [{"Name": "kept"}], "ExpirationTTL": "1h"}' >/dev/null
  request s1 /v1/query -d '{"Name": "kept", "Service": {"Service": "web"}}' >/dev/null
  write_json s1 /v1/holds '{"Selection": {"Node": "c2", "Service": "web"}, "Reason": "kept"}' >/dev/null
  at s1 invite create >/dev/null 2>&1
  is "${ip[c1]}" query c2 web.service
}

# A leader that insisted on a command of the new level would send it again and again.
expect_log_to_rest() {
  pause_load
  await 30 'the log comes to rest' log_rests_for 5
  resume_load
}

# log_rests_for SECONDS
log_rests_for() {
  local before
  before=$(last_log_index) || return
  sleep "$1"
  gives "$before" last_log_index
}
last_log_index() { request s1 /v1/agent/self | jq -er .Stats.raft.last_log_index; }

# contents prints what the servers and a client hold, without the rows that the load or the faults change.
contents() {
  local path
  for path in kv/kept/key acl/policies acl/tokens query holds session/list operator/enrolment/{hosts,invitations}; do
    request s1 "/v1/$path" | jq -S 'walk(if type == "object" then del(.Remaining) else . end)'
  done
  read_json s1 /v1/catalog/service/pool '.[] | [.Node, .ServiceID, .ServiceAddress] | @tsv'
  request c1 /v1/agent/services | jq -S .
  read_json c1 /v1/agent/checks '.[] | select(.ServiceName != "fast") | [.CheckID, .Status] | @tsv'
}
has_contents() { contents | diff "$1" -; }
