#!/usr/bin/env bash
# consul-template renders a file from services and keys, through a client agent. Two of them share the work with -dedup.
. "$(dirname "$0")/client.sh"
go_install github.com/hashicorp/consul-template@v0.41.1
printf '{{range service "web"}}{{.Address}}:{{.Port}} {{end}}{{key "color"}}' >"$tmp/in.ctmpl"
put() { curl -sf -X PUT --data "$2" "http://$http/v1/kv/$1" >/dev/null; }
put color red
register '{"ID": "w1", "Name": "web", "Address": "192.0.2.1", "Port": 80}' >/dev/null
for i in 1 2; do
  spawn "template$i" "$tmp/bin/consul-template" -consul-addr "http://$http" -kill-signal SIGTERM -dedup -wait 50ms:200ms -template "$tmp/in.ctmpl:$tmp/out$i"
done
both_rendered() { [ "$(cat "$tmp/out1")" = "$1" ] && [ "$(cat "$tmp/out2")" = "$1" ]; }
await 30 'the first rendering' both_rendered '192.0.2.1:80 red'
put color blue
register '{"ID": "w2", "Name": "web", "Address": "192.0.2.2", "Port": 80}' >/dev/null
await 30 'changes are rendered' both_rendered '192.0.2.1:80 192.0.2.2:80 blue'

rendered_at=$(stat -c %y "$tmp"/out[12])
restart_client
sleep 3 # its first retries
[ "$(stat -c %y "$tmp"/out[12])" = "$rendered_at" ] || fail 'a restart of the agent has changed the files'
put color green
await 60 'changes are rendered after a restart of the agent' both_rendered '192.0.2.1:80 192.0.2.2:80 green'

crash_and_restart_client
put color white
await 60 'changes are rendered after a crash of the agent' both_rendered '192.0.2.1:80 192.0.2.2:80 white'
echo 'consul-template: renders services and keys, with -dedup'
