#!/usr/bin/env bash
# HAProxy (Debian: haproxy) takes its 60 servers from a client agent's DNS: `server-template` and `resolvers` as in
# HashiCorp's tutorial, over UDP.
. "$(dirname "$0")/backends.sh"
require haproxy:haproxy
cat >"$tmp/haproxy.cfg" <<CFG
defaults
  mode http
  timeout connect 5s
  timeout client 1m
  timeout server 1m
frontend http_front
  bind $net.3:8000
  default_backend http_back
backend http_back
  balance roundrobin
  server-template mywebapp 60 _web._tcp.service.consul resolvers consul resolve-opts allow-dup-ip resolve-prefer ipv4 check
resolvers consul
  nameserver consul $dns
  accepted_payload_size 8192
  hold valid 5s
CFG
spawn haproxy haproxy -f "$tmp/haproxy.cfg" -db
test_follows_catalog "http://$net.3:8000"
stop "$client"
uses_backends "http://$net.3:8000" 60 || fail 'instances are lost while the client agent is down'
start_client
test_keeps_backends "http://$net.3:8000"
echo 'haproxy: server-template fills 60 servers, and keeps them while the agent restarts'
