# shellcheck shell=bash disable=SC2154 # run.sh sources this file
# A network file system stops answering. Only the checks and handlers that need it may fail.

add_hosts files app
nfs=$tmp/mnt/nfs sshfs=$tmp/mnt/sshfs
mkdir -p "$nfs" "$sshfs" "$tmp"/nfs-{lower,upper,work} "$tmp/bin"

# write_script FILE LINE...
write_script() {
  printf '%s\n' "${@:2}" >"$1"
  chmod +x "$1"
}
# add_script_service NAME PROGRAM
add_script_service() {
  configure app "$1" '"service": {"name": "'"$1"'", "check": {"args": ["'"$2"'"], "interval": "1s", "timeout": "3s"}}'
}
check_of() { api app /v1/agent/checks | jq -r --arg id "service:$1" '.[$id] | .Status + ": " + .Output'; }

step 'scripts on a mount pass, and files that are no programs do not'
spawn nfs fuse-overlayfs -f -o "lowerdir=$tmp/nfs-lower,upperdir=$tmp/nfs-upper,workdir=$tmp/nfs-work,timeout=0" "$nfs"
nfs_server=$!
await 30 'the file system is mounted' mountpoint "$nfs"

cp /bin/sh "$nfs/shell"
write_script "$nfs/check" '#!/bin/sh'
write_script "$nfs/handler" '#!/bin/sh' "echo ran >>'$tmp/handled'"
write_script "$tmp/bin/remote-shell" "#!$nfs/shell"
write_script "$tmp/bin/by-name" '#!/bin/sh'
write_script "$tmp/bin/no-shebang" 'exit 0'
install -m 755 /dev/null "$tmp/bin/empty"

init files
start files
ready files
enroll app "$clients" >/dev/null
configure app scripts '"enable_local_script_checks": true,
  "watches": [{"type": "service", "service": "script", "args": ["'"$nfs/handler"'"]}]'
add_script_service script "$nfs/check"
add_script_service interpreter "$tmp/bin/remote-shell"
add_script_service path by-name
add_script_service nearby "$tmp/bin/by-name"
add_script_service no-shebang "$tmp/bin/no-shebang"
add_script_service empty "$tmp/bin/empty"
add_script_service unkillable "$sshfs/check"
PATH=$nfs:$tmp/bin:$PATH GOGC=1 start app # it collects garbage all the time

for name in script interpreter path nearby; do is "${ip[app]}" query files $name.service; done
for name in empty no-shebang; do await_match 30 "$name is critical" 'critical:*exec format error*' check_of $name; done
await 30 'the handler has run' test -s "$tmp/handled"

step 'the mount hangs, and only the checks that need it fail'
healthy_at_both() { echo "$(query app nearby.service) $(query files nearby.service)"; }
start_queries healthy_at_both
kill -STOP $nfs_server
for name in script interpreter path; do
  await_match 30 "$name is critical" 'critical:*before the program had started*' check_of $name
  is NXDOMAIN response query files $name.service
done

step 'a process that outlives SIGKILL is not joined by others'
spawn sshfs python3 "$repo/contrib/test/accidents/silent_mount.py" "$sshfs"
sshfs_server=$!
await_match 30 'the check is not run again' 'critical:*an earlier run*has not ended*' check_of unkillable
finish_queries "${ip[app]} ${ip[app]}"

step 'the agent stops in time while both mounts hang, and starts again'
kill "${pid[app]}"
wait "${pid[app]}" || fail 'the agent has not stopped cleanly' # it gives up after ten seconds
PATH=$nfs:$tmp/bin:$PATH start app
is "${ip[app]}" query app nearby.service

step 'the checks run again once the mounts answer'
kill -CONT $nfs_server
crash $sshfs_server
for name in script interpreter path; do is "${ip[app]}" query files $name.service; done
await_match 30 'the check runs again' 'critical:*not connected*' check_of unkillable
