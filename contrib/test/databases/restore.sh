#!/usr/bin/env bash
# PostgreSQL is in recovery both as a standby that is fed by log shipping and while it restores a backup. The standby must
# be able to take over. The restored backup must stay out of both names until an operator forces it in.
# Usage: contrib/test/databases/restore.sh [MUSTER-BINARY]. Needs root.
. "$(dirname "$0")/../lib.sh"
setup "$@"
products=(postgres)
. "$repo/contrib/test/databases/rig.sh"

why_on() { at "$1" why primary.db.service.consul; }

# This is what the guide advises for log shipping. The account has no grant.
file() { guide_file_with_readers | sed 's/"replicating"/"replica"/'; }

# restore_on HOST SIGNAL-FILE [SETTING]: replaces a host's database by the backup, which then reads the archive.
restore_on() {
  rm -rf "db-$1"
  cp -a db-backup "db-$1"
  as_nobody touch "db-$1/$2"
  printf '%s\n' 'archive_mode = off' "restore_command = 'cp $tmp/db-archive/%f %p'" 'wal_retrieve_retry_interval = 200' \
    "${3:-}" >>"db-$1/postgresql.auto.conf"
  start_database "$1"
}

# restore_to_target HOST: the restore pauses at its target, which is the default. finish_restore HOST ends the pause.
restore_to_target() { restore_on "$1" recovery.signal 'recovery_target = immediate'; }
finish_restore() {
  resume_replication "$1"
  is f sql "$1" 'SELECT pg_is_in_recovery()'
  sql "$1" 'ALTER SYSTEM RESET recovery_target' # or its future replicas would stop there too
}

step 'a primary archives its log, and a standby reads that archive'
create_primary a
make_directory archive
sql a 'ALTER SYSTEM SET archive_mode = on'
sql a "ALTER SYSTEM SET archive_command = 'cp %p $tmp/db-archive/.part && mv $tmp/db-archive/.part $tmp/db-archive/%f'"
stop_database a
start_database a

make_directory backup
as_nobody "$programs/pg_basebackup" -h /run/db-a -U admin -c fast -ND db-backup
restore_on b standby.signal
for host in a b; do add_client $host < <(file); done
is "${ip[a]}" primary

write_to "$(primary)" shipped
sql a 'SELECT pg_switch_wal()' >/dev/null
is shipped read_as_reader
stays 3 "${ip[b]}" replicas # its first answer may have come before its health check had passed, and would not count

step 'the standby takes over'
start_writer
await_write a
crash_database a
promote b
await_write b
is '' replicas # the check of that tag may notice the promotion one probe later
writes_before=$(writes_to a)

step 'the backup is restored to a point in time on the host of the former primary'
restore_to_target a
is "${ip[a]} ${ip[b]}" query server db.service
await_match 30 'why says what the database does' '*restores a backup to a recovery target*' why_on a
stays 3 '' replicas
finish_restore a
await_match 30 'it is kept out' '*Kept out:*db on a may lack writes*' why_on server

step 'the agent of the real primary stops'
stop "${pid[b]}"
stays_empty
start_client b
await_write b
is "$writes_before" writes_to a

step 'the real primary is lost, and the operator chooses the backup'
crash_database b
stays_empty
is "$writes_before" writes_to a
force_on a
await_write a

step 'a backup is restored over a replica, in the way that the guide advises'
rm -rf db-b
create_replica b
is "${ip[b]}" replicas
stays 3 "${ip[b]}" replicas
change_services b <<<'{}'
is "${ip[a]}" query server db.service
stop_database b
restore_to_target b
finish_restore b
change_services b < <(file)
await_match 30 'it is kept out' '*Kept out:*db on b may lack writes*' why_on server

stop_writer
echo "the restore passed (${SECONDS}s)"
