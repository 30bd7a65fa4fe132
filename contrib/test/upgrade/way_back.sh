# shellcheck shell=bash disable=SC2154 # uses lib.sh and hosts.sh
# An enrolled cluster returns to the old release after its level has risen. The steps and their price are those of
# "Roll back by a snapshot" in reference/enrolment.md.

way_back() {
  start_small_old_cluster
  level_rises || return 0 # kept_level has the way back at the same level

  prepare_and_upgrade
  change_after_upgrade

  start_queries ask_for_web
  save_what_is_newer
  found_old_cluster_again
  restore_what_is_newer
  finish_queries "${ip[c1]}"

  expect_local_state
  expect_price
  expect_no_alarm c1
}

ask_for_web() {
  printf '%s\n' "$(query c1 web.service 2>&1)" # an empty answer gets a line too
  sleep 0.1
}

start_small_old_cluster() {
  local host
  init_host s1
  note_old_level s1
  level_rises || return 0

  add_service c1 web
  for host in s2 s3; do enroll_host $host "$(server_invitation s1)"; done
  enroll_host c1 "$(client_invitation s1)"
  is 3 voters_at s1
  is "${ip[c1]}" query s1 web.service
}

voters_at() { read_json "$1" /v1/operator/raft/configuration '[.Servers[] | select(.Voter)] | length'; }
level_of_snapshot() { "$MUSTER" snapshot inspect -format json "$work/$1" | jq .Meta.Level; }
is_locked() { read_json s1 "/v1/kv/$1" '.[0].Session // "" | . != ""'; }
count_tokens() { read_json s1 /v1/acl/tokens "map(select(.Description == \"$1\")) | length"; }

prepare_and_upgrade() {
  local host
  step 'a snapshot is saved, and the level rises'
  at_old s1 kv put deleted 1
  old_session=$(write_json c1 /v1/session/create '{"NodeChecks": []}' | jq -er .ID)
  is true write_json s1 "/v1/kv/released?acquire=$old_session" 1
  old_token=$(write_json s1 /v1/acl/token '{"Description": "revoked"}' | jq -er .AccessorID)
  await 60 'a snapshot is saved' at_old s1 snapshot save "$work/before.snap"

  for host in s3 s2 s1 c1; do switch $host new; done
  await_new_level s1
}

change_after_upgrade() {
  local host
  step 'the cluster is used'
  at s1 kv delete deleted
  is true write_json s1 "/v1/kv/released?release=$old_session" 1
  is true write_json s1 "/v1/kv/newer?acquire=$old_session" 2
  at s1 acl token delete -id "$old_token"
  write_json s1 /v1/acl/token '{"Description": "newer"}' >/dev/null

  add_service c2 late
  enroll_host c2 "$(client_invitation s1)"
  is "${ip[c2]}" query c1 late.service

  step 'servers get registrations over HTTP, and maintenance'
  for host in s1 s2; do
    at $host services register -name "on-$host"
    at $host services register -name "drained-on-$host"
    at $host maint -enable -service "drained-on-$host"
  done
  at s3 maint -enable
}

save_what_is_newer() {
  step 'before any server stops'
  at s1 snapshot save "$work/after.snap"
  is "$old_level" level_of_snapshot before.snap
  is "$new_level" level_of_snapshot after.snap

  at s1 kv export >"$work/keys.json"
  cp "$tmp/s1/gossip/keyring.json" "$work"
}

found_old_cluster_again() {
  local host
  step 'the old program founds the cluster again'
  old_invitation=$(client_invitation s1)
  for host in s1 s2 s3; do
    halt_host $host
    mkdir -m 700 "$tmp/$host.upgraded"
    mv "$tmp/$host"/* "$tmp/$host.upgraded"
    cp -a "$tmp/$host.upgraded/local" "$tmp/$host"
  done

  set_up_host s1 init -snapshot "$work/before.snap" -gossip-key-file "$work/keyring.json" </dev/null
  boot s1 old
  for host in s2 s3; do enroll_host $host "$(server_invitation s1)"; done
  is 3 voters_at s1
  is "$old_level" level_at s1
}

restore_what_is_newer() {
  step 'keys are imported, and a token is revoked again'
  at_old s1 kv import "@$work/keys.json"
  await_match 60 'the client reads the newer key' 2 at c1 kv get newer

  is 1 count_tokens revoked
  at_old s1 acl token delete -id "$old_token"
}

count_maintenance() { read_json c1 "/v1/health/node/$1" 'map(select(.CheckID | test("_maintenance"))) | length'; }

expect_local_state() {
  local host
  step 'the servers have kept their registrations and their maintenance'
  for host in s1 s2; do is "${ip[$host]}" query c1 "on-$host.service"; done
  for host in s1 s2 s3; do is 1 count_maintenance $host; done

  at_old s3 maint -disable
  for host in s1 s2; do at_old $host maint -disable -service "drained-on-$host"; done
}

expect_price() {
  step 'the price'
  is 1 at c1 kv get deleted
  is true is_locked released
  is false is_locked newer
  is 0 count_tokens newer
  is 0 read_json c1 /v1/catalog/service/late length

  ip[c3]=$net.13
  refused invitation enroll c3 "$old_invitation"
  unset 'ip[c3]'

  step 'the newer host enrolls again'
  halt_host c2
  enroll_host c2 "$(at_old s1 invite create -node c2)"
  is "${ip[c2]}" query c1 late.service
}
