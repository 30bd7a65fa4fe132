#!/usr/bin/env bash
# nginx (Debian: nginx) looks its 60 backends up at a client agent as it needs them: `resolver`, and a variable in `proxy_pass`.
set -euo pipefail
cd "$(dirname "$0")"
# shellcheck source=backends.sh disable=SC1091,SC2154
. ./backends.sh
packages nginx:nginx-light
mkdir "$dir/nginx"
cat >"$dir/nginx.conf" <<CONF
pid $dir/nginx/pid;
error_log stderr;
events {}
http {
  access_log off;
  client_body_temp_path $dir/nginx; proxy_temp_path $dir/nginx; fastcgi_temp_path $dir/nginx; uwsgi_temp_path $dir/nginx; scgi_temp_path $dir/nginx;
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
nginx -c "$dir/nginx.conf" -g 'daemon off; master_process off;' >"$dir/nginx.log" 2>&1 &
also $!
follows "http://$net.3:8000"
stop_client # nginx keeps no answer beyond its time, so nothing is to be had meanwhile
start_client
keeps "http://$net.3:8000"
echo 'nginx: 60 backends by name, also after the agent has restarted'
