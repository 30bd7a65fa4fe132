#!/usr/bin/env bash
# consul-template renders a file from services and keys, through a client agent. Two of them share the work with -dedup.
set -euo pipefail
cd "$(dirname "$0")"
# shellcheck source=client.sh disable=SC1091,SC2154
. ./client.sh
packages curl:curl
gotool github.com/hashicorp/consul-template@v0.41.1 consul-template
# shellcheck disable=SC2016
printf '{{range service "web"}}{{.Address}}:{{.Port}} {{end}}{{key "color"}}' >"$dir/in.ctmpl"
put() { curl -sf -X PUT --data "$2" "http://$http/v1/kv/$1" >/dev/null; }
put color red
register '{"ID": "w1", "Name": "web", "Address": "192.0.2.1", "Port": 80}' >/dev/null
for i in 1 2; do
  "$tool" -consul-addr "http://$http" -kill-signal SIGTERM -dedup -wait 50ms:200ms -template "$dir/in.ctmpl:$dir/out$i" >"$dir/template$i.log" 2>&1 &
  also $!
done
both() { [ "$(cat "$dir/out1")" = "$1" ] && [ "$(cat "$dir/out2")" = "$1" ]; }
until_ok 'the first rendering' 30 both '192.0.2.1:80 red'
put color blue
register '{"ID": "w2", "Name": "web", "Address": "192.0.2.2", "Port": 80}' >/dev/null
until_ok 'changes are rendered' 30 both '192.0.2.1:80 192.0.2.2:80 blue'
restart_client
put color green
until_ok 'after a restart of the agent' 60 both '192.0.2.1:80 192.0.2.2:80 green'
echo 'consul-template: renders services and keys, with -dedup'
