# shellcheck shell=bash disable=SC2154 # run.sh sources this file
# The agent has run once, without a cluster, while a machine image was built. All hosts start from that image.

add_hosts builder first second clone1 clone2 old-client old-server

step 'an agent runs while the image is built'
start_agent builder "${ip[builder]}"
await 30 'it has drawn an ID' test -s "$tmp/builder/node-id.copy"
await 30 'it runs' curl -fs "${ip[builder]}:8500/v1/agent/self"
stop $!
for host in first second clone1 clone2 old-client old-server; do cp -a "$tmp/builder" "$tmp/$host"; done

step 'each host from the image gets an ID of its own'
init first
start first
ready first
enroll second "$servers" >/dev/null
for host in clone1 clone2; do enroll $host "$clients" >/dev/null; done
for host in second clone1 clone2; do start $host; done
for host in second clone1 clone2; do is "${ip[$host]}" query $host $host.node; done
count_ids() { sort -u "$tmp"/{builder,first,second,clone1,clone2}/node-id | wc -l; }
is 5 count_ids

step 'a member keeps its ID when it enrolls again'
id=$(<"$tmp/clone1/node-id")
stop "${pid[clone1]}"
enroll clone1 "$(at first invite create -node clone1)" >/dev/null
start clone1
ready clone1
is "$id" cat "$tmp/clone1/node-id"

step 'doctor cures hosts that an earlier release has left with the ID of a member'
enroll old-client "$clients" >/dev/null
enroll old-server "$servers" >/dev/null
for host in old-client old-server; do
  cp "$tmp"/clone2/node-id{,.copy} "$tmp/$host"
  start $host
done
cause='*have the same id*machine image*'
await_match 60 'doctor at the client' "${cause}delete node-id from its data directory*" doctor old-client
await_match 60 'doctor at the server' "${cause}move node-id and raft out of its data directory*" doctor old-server

stop "${pid[old-client]}" "${pid[old-server]}"
rm "$tmp/old-client/node-id"
mkdir "$tmp/aside"
mv "$tmp"/old-server/{node-id,raft} "$tmp/aside"
for host in old-client old-server; do start $host; done
for host in old-client old-server clone2; do is "${ip[$host]}" query $host $host.node; done
await_match 60 'the server votes' '*old-server*' voters at first
