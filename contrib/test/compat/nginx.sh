#!/usr/bin/env bash
# nginx (Debian: nginx) resolves its 60 backends through a client agent on demand, with `resolver`, and a variable in `proxy_pass`.
. "$(dirname "$0")/backends.sh"
require nginx:nginx-light
mkdir "$tmp/nginx"
cat >"$tmp/nginx.conf" <<CONF
pid $tmp/nginx/pid;
error_log stderr;
events {}
http {
  access_log off;
  client_body_temp_path $tmp/nginx; proxy_temp_path $tmp/nginx; fastcgi_temp_path $tmp/nginx; uwsgi_temp_path $tmp/nginx; scgi_temp_path $tmp/nginx;
  resolver $dns valid=1s ipv6=off;
  resolver_timeout 2s;
  server {
    listen $net.3:8000;
    location / {
      set \$service web.service.consul;
      proxy_pass http://\$service:8080;
    }
  }
}
CONF
spawn nginx nginx -c "$tmp/nginx.conf" -g 'daemon off; master_process off;'
test_follows_catalog "http://$net.3:8000"
stop "$client" # nginx drops expired answers, so it cannot serve meanwhile
start_client
test_keeps_backends "http://$net.3:8000"
echo 'nginx: 60 backends by name, also after the agent has restarted'
