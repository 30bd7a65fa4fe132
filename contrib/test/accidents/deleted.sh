# shellcheck shell=bash disable=SC2154 # run.sh sources this file
# A cleanup job deletes the files of the only server. The operator follows doctor and fix/recovery.md, and loses nothing.

add_hosts only user

step 'the whole data directory of a running server is deleted'
init only
start only
ready only
enroll user "$clients" >/dev/null
add_service user web
start user
is "${ip[user]}" query only web.service

rm -r "${tmp:?}/only"
at only kv put after-the-deletion kept
await_match 30 'doctor advises a snapshot' '*FAIL raft: *wal-meta.db was deleted*muster snapshot save*' doctor only

step 'the snapshot has everything, and the cluster is rebuilt from it'
at only snapshot save "$tmp/backup.snap"
stop "${pid[only]}"
rm -rf "${tmp:?}/only"
set_up only init -snapshot "$tmp/backup.snap" -gossip-key-file "$tmp/user/gossip/keyring.json" </dev/null >/dev/null
start only
ready only
is kept at user kv get after-the-deletion
is "${ip[user]}" query only web.service
