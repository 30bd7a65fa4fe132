# shellcheck shell=bash disable=SC2154 # uses lib.sh, hosts.sh, load.sh, primary.sh and rolling.sh
# Every agent of an enrolled cluster is upgraded under load, and goes back with all that was written.
# That needs max_level only if the new program has a higher level.
#
# run.sh does not run this until the tree has a higher level than the last release. single_primary stands for the
# feature of the new level here, so replace it with a feature of that level.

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

  expect_new_feature_off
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
  expect_same_primary # the old agents have read the registrations with single_primary, and their journals
  expect_no_alarm c1 c2
}

finish_second_upgrade() {
  local host
  step 'a second upgrade finishes only when the operator says so'
  for host in s3 s2 s1 c1 c2; do switch $host new; done
  expect_kept_level
  await_match 30 'the key is back, and not active' '*not active yet*' unprotected c1
  configure s2 level "\"max_level\": $new_level"
  await 60 's2 reloads' at s2 reload
  for host in s1 s2 s3; do await_new_level $host; done
  is '' find "$tmp"/s[0-9] -name 'kept-level.*'

  for host in c1 c2; do await 150 "single_primary becomes active on $host by itself" gives '' unprotected $host; done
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

# Below level 10, the servers drop single_primary. An agent that insisted on the key would send it again and again.
expect_new_feature_off() {
  local host command
  step 'single_primary is not active, the commands say so, and no write repeats'
  for host in c1 c2; do add_single_primary $host; done
  for command in reload doctor 'why ledger'; do
    # shellcheck disable=SC2086 # a command has several words
    await_match 30 "$command says so" '*single_primary is not active yet*max_level keeps the cluster*' at c1 $command
  done
  refused 'single_primary is not active' at c2 services force-primary -id ledger
  expect_same_primary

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
