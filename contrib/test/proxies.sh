#!/usr/bin/env bash
# Runs nginx and HAProxy with the configurations of contrib/docs/use/proxies.md, and tests what that page says.
# Usage: contrib/test/proxies.sh [MUSTER-BINARY]
. "$(dirname "$0")/lib.sh"
require nginx:nginx-light haproxy:haproxy dnsmasq:dnsmasq-base dig:bind9-dnsutils curl:curl ip:iproute2
setup "$@"
. "$repo/contrib/test/lib/resolved.sh"
. "$repo/contrib/test/systemd/manual.sh"
unpack_resolved
isolate --net --mount || fail 'this machine allows no namespaces'

# The configurations run unchanged, so the directories that they write to are replaced.
prepare_resolved
mount -t tmpfs none /var/log/nginx
mount -t tmpfs none /var/lib/nginx
ip route add local 10.0.1.0/24 dev lo

block_with contrib/docs/use/proxies.md nginx proxy_pass >"$tmp/nginx.conf"
block_with contrib/docs/use/proxies.md haproxy server-template >"$tmp/haproxy.cfg"

api=http://127.0.0.1:8500/v1/agent/service
put() { curl -sSf -X PUT "$api/$1"; }

# register FROM TO [PORT]: registers instances of web at 10.0.1.FROM to 10.0.1.TO.
register() {
  local i port=${3:-8080} arguments=()
  for i in $(seq "$1" "$2"); do
    arguments+=(--next -sSf -X PUT "$api/register")
    arguments+=(-d "{\"ID\": \"web-$i-$port\", \"Name\": \"web\", \"Address\": \"10.0.1.$i\", \"Port\": $port}")
  done
  curl --fail-early "${arguments[@]:1}"
}

# statuses PORT and instances PORT send requests to a proxy. They print its status codes, and how many instances answer.
statuses() { curl -s -m 5 -o /dev/null -w '%{http_code}\n' "http://127.0.0.1:$1/[1-${requests:-100}]" | sort -u; }
instances() { curl -sf -m 5 "http://127.0.0.1:$1/[1-400]" | sort -u | wc -l; }

uses() { curl -sf -m 5 'http://127.0.0.1/[1-400]' | has -x "$1"; }

# answers_on_open_connection sends 200 requests on the descriptor $caller, and prints the instance that answers each.
answers_on_open_connection() {
  local line
  for _ in $(seq 200); do
    printf 'GET / HTTP/1.1\r\nHost: web\r\n\r\n' >&"$caller"
    line=''
    until [[ $line == 10.0.1.* ]]; do read -r -t 10 -u "$caller" line || fail 'HAProxy does not answer on the open connection'; done
    echo "$line"
  done
}

start_muster() {
  start_agent muster 127.0.0.1 -server -bootstrap-expect 1
  agent=$!
  is 127.0.0.1 dig_at 127.0.0.1 consul.service.consul
}

# follows_catalog tests the proxy on port 80. It begins and ends with 40 instances.
follows_catalog() {
  is 40 instances 80
  put 'maintenance/web-1-8080?enable=true'
  is 39 instances 80

  # Nothing listens at the new address. The proxy knows it by the time that it uses web-1 again.
  register 250 250
  put 'maintenance/web-1-8080?enable=false'
  is 40 instances 80
  [ "$(statuses 80)" = 200 ] || fail 'requests fail while one instance refuses connections'
  put deregister/web-250-8080
}

# start_variant PORT SED-ARGUMENT...: runs HAProxy on another port, with an edited configuration.
start_variant() {
  sed -e "s/bind :80/bind :$1/" "${@:2}" "$tmp/haproxy.cfg" >"$tmp/$1.cfg"
  spawn "haproxy-$1" haproxy -db -f "$tmp/$1.cfg"
}

# start_with_default_size PORT NAMESERVER: asks for A records. It gives up after 1 s of bad replies instead of 30 s.
start_with_default_size() {
  start_variant "$1" -e "s/127.0.0.1:8600/$2/" -e 's/accepted_payload_size.*/hold other 1s/' \
    -e 's/_web._tcp.service.consul/web.service.consul:8080/' -e 's/resolve-opts allow-dup-ip//'
}

cat >"$tmp/instances.cfg" <<CFG
global
  maxconn 1000
frontend instances
  mode http
  timeout client 1m
  bind :8081,$(seq -s, -f '10.0.1.%g:8080' 1 150)
  http-request return status 200 content-type text/plain lf-string "%[dst]:%[dst_port]\n"
CFG
spawn instances haproxy -db -f "$tmp/instances.cfg"
start_muster

step 'HAProxy with its default size, at 29 and 40 instances'
echo 'nameserver 127.0.0.53' >"$tmp/resolv.conf"
mount --bind "$tmp/resolv.conf" /etc/resolv.conf
cp contrib/systemd-resolved/consul.conf /run/systemd/resolved.conf.d
chmod -R a+rX /run/systemd
spawn systemd-resolved "$resolved_binary"
spawn dnsmasq dnsmasq -k -C contrib/dnsmasq/consul.conf --no-resolv --bind-interfaces --listen-address 127.0.0.1
register 1 29

direct=81 behind_dnsmasq=82 behind_resolved=83
start_with_default_size $direct 127.0.0.1:8600
start_with_default_size $behind_dnsmasq 127.0.0.1:53
start_with_default_size $behind_resolved 127.0.0.53:53
for port in $direct $behind_dnsmasq $behind_resolved; do is 29 instances "$port"; done

register 30 40
is 503 statuses $behind_resolved
is 29 instances $direct
# Whether dnsmasq truncates the reply itself depends on its cache, so only the upper limit is certain.
at_most_29() {
  local count
  count=$(instances "$1") && [ "$count" -le 29 ]
}
await 30 'HAProxy behind dnsmasq uses at most 29 instances' at_most_29 $behind_dnsmasq

step nginx
spawn nginx nginx -c "$tmp/nginx.conf" -g 'daemon off;'
nginx=$!
follows_catalog
stop "$agent"
requests=1 is 502 statuses 80
start_muster
is 40 instances 80
stop "$nginx"

step HAProxy
spawn haproxy haproxy -db -f "$tmp/haproxy.cfg"
follows_catalog
register 1 1 8081
is 41 instances 80

step 'HAProxy fills its 100 servers'
register 41 99
is 100 instances 80

step 'a new instance takes the slot of a drained one, while a caller keeps its connection open'
exec {caller}<>/dev/tcp/127.0.0.1/80
answers_on_open_connection | has -x 10.0.1.2:8080 || fail 'the open connection does not reach all instances'
put 'maintenance/web-2-8080?enable=true'
is 99 instances 80
register 2 2 8081
await 30 'the new instance has the slot' uses 10.0.1.2:8081
answers_on_open_connection >"$tmp/answers"
has_no -x 10.0.1.2:8080 "$tmp/answers" || fail 'the drained instance still gets requests'
has -x 10.0.1.2:8081 "$tmp/answers" || fail 'the new instance gets no requests'
exec {caller}>&-
put deregister/web-2-8081
put 'maintenance/web-2-8080?enable=false'

step 'HAProxy gets more instances over TCP'
register 100 149
start_variant 84 -e 's/agent 127/agent tcp@127/' -e 's/8192/65535/' -e 's/web 100/web 200/'
is 150 instances 84

step 'HAProxy keeps its servers without the agent'
stop "$agent"
sleep 5 # longer than "hold nx"
[ "$(statuses 80)" = 200 ] || fail 'requests fail while the agent is down'
echo 'proxies test passed'
