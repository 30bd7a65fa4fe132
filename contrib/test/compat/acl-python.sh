#!/usr/bin/env bash
# python-consul (Debian: python3-consul) with a token that may do some things and not others.
. "$(dirname "$0")/acl-server.sh"
require /usr/lib/python3/dist-packages/consul:python3-consul
TOKEN=$(token python 'key_prefix "app/" { policy = "write" } key_prefix "app/fixed" { policy = "read" } service "web" { policy = "write" }
  node_prefix "" { policy = "read" } session_prefix "" { policy = "write" }')
manage PUT kv/other/key secret >/dev/null
manage PUT kv/app/fixed v >/dev/null
export TOKEN CONSUL_HTTP_ADDR=$http
/usr/bin/python3 python/acl.py || fail 'python-consul'
