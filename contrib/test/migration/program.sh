#!/usr/bin/env bash
# Registers a service over HTTP, and keeps its TTL check passing. Usage: program.sh SERVICE
# It registers only once with each address, even across reboots, so the service is gone if an agent forgets it.
set -u
service=$1
registered=$STATE_DIRECTORY/$CONSUL_HTTP_ADDR

put() { curl -sSf -m 5 -X PUT -H "X-Consul-Token: $CONSUL_HTTP_TOKEN" -d "$2" "http://$CONSUL_HTTP_ADDR/v1/agent/$1"; }

while true; do
  if [ -e "$registered" ]; then
    put "check/pass/service:$service" ''
  elif put service/register "{\"Name\": \"$service\", \"Port\": 8080, \"Check\": {\"TTL\": \"60s\"}}"; then
    touch "$registered"
    continue
  fi
  sleep 2
done
