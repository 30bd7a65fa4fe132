#!/usr/bin/env bash
# HAProxy (Debian: haproxy) finds its servers by A records, with its default payload of 512 bytes. The service grows
# beyond the 29 addresses that fit, and then the client agent restarts in order. HAProxy must keep its servers.
. "$(dirname "$0")/client.sh"
require haproxy:haproxy dig:bind9-dnsutils

# The short "hold other" only makes the test quick: by default, HAProxy keeps its servers through 30 s of bad replies.
# It also drops them when the agent is away for "hold timeout", which stays at 30 s.
cat >"$tmp/haproxy.cfg" <<CFG
defaults
  mode http
  timeout connect 5s
  timeout client 1m
  timeout server 1m
resolvers agent
  nameserver local $dns
  hold other 2s
listen web
  bind $net.3:8000
  server-template web 10 web.service.consul:8080 resolvers agent init-addr none
listen backends
  bind $(seq -s, -f "$net.%g:8080" 101 200)
  http-request return status 200 content-type text/plain lf-string "%[dst]\n"
CFG

# grow FROM TO: registers these instances with the server.
grow() {
  local i
  for i in $(seq "$1" "$2"); do
    jq -n --arg i "$i" --arg address "$net.$((100 + i))" '{ID: "web\($i)", Name: "web", Address: $address, Port: 8080}' |
      curl -sf -X PUT "http://$net.1:8500/v1/agent/service/register" --data @- || fail 'an instance cannot be registered'
  done
  await 30 "a stub resolver gets all $2 addresses" has_addresses "$2"
}
has_addresses() { [ "$(dig +short +noedns -p "${dns#*:}" "@${dns%:*}" web.service.consul | wc -l)" = "$1" ]; }
# A server may get another address meanwhile, so the requests can reach more than ten.
uses_all_servers() { [ "$(timeout 30 curl -sf "http://$net.3:8000/[1-30]" | sort -u | wc -l)" -ge 10 ]; }
# keeps_servers WHEN: HAProxy must use its ten servers for longer than "hold other".
keeps_servers() {
  local _
  for _ in {1..12}; do
    uses_all_servers || fail "HAProxy loses servers $1"
    sleep 0.5
  done
}

grow 1 20
spawn haproxy haproxy -f "$tmp/haproxy.cfg" -db
await 60 'HAProxy fills its servers from 20 instances' uses_all_servers

grow 21 40
keeps_servers 'at 40 instances'
grow 41 100
keeps_servers 'at 100 instances'

stop "$client"
uses_all_servers || fail 'HAProxy loses servers while the agent is down'
start_client
keeps_servers "after the agent's restart"
echo 'haproxy: with its defaults it keeps its servers at 40 and 100 instances, and while the agent restarts'
