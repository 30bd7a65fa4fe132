#!/usr/bin/env bash
# Restarts a real sshd, nginx and Redis on a client of a cluster from `muster init`. A short restart takes the instance out
# of DNS while it lasts, and harms nothing else. A failure that lasts ends sessions and fails the node.
# The intervals are long, so that no regular probe hits a gap.
# Usage: contrib/test/restarts.sh [MUSTER-BINARY]
. "$(dirname "$0")/lib.sh"
require dig:bind9-dnsutils jq:jq curl:curl sshd:openssh-server nginx:nginx-light redis-server:redis-server ip:iproute2
setup "$@"
isolate --net || true # without namespaces, the random network keeps runs apart
. "$repo/contrib/test/lib/hosts.sh"

net=$(random_net)
host=$net.2
ip=([server]=$net.1 [host]=$host)
admin() { at host "$@"; }
answers() { poll "$1" "$3" query server "$2.service" || fail "$2: got '$got', want '$3' within $1 s"; }
is_out() { poll "$1" NXDOMAIN response query server "$2.service" || fail "$2: got '$got', want NXDOMAIN within $1 s"; }

start_redis() {
  spawn redis redis-server --bind "$host" --port 6379 --save '' --dir "$tmp"
  pid[redis]=$!
}
# start_nginx NAME PORT: it answers 503 while the file $tmp/NAME.starting exists.
start_nginx() {
  cat >"$tmp/$1.conf" <<EOF
daemon off; master_process off; pid $tmp/$1.pid; error_log stderr; events {}
http { access_log off; server { listen $host:$2; if (-f $tmp/$1.starting) { return 503; } return 200; } }
EOF
  spawn "$1" nginx -e stderr -c "$tmp/$1.conf"
  pid[$1]=$!
}
mkdir -p /run/sshd
ssh-keygen -q -t ed25519 -N '' -f "$tmp/host-key"
spawn sshd "$(type -P sshd)" -D -e -f /dev/null -h "$tmp/host-key" -o "ListenAddress=$host:2222" -o PidFile=none -o AllowUsers=nobody
pid[sshd]=$!
start_redis
start_nginx web 8080
start_nginx slow 8081

step 'a server and a client'
init server
start server
ready server
enroll host "$clients" >/dev/null
cat >"$tmp/host.d/services.json" <<EOF
{
  "check": {"name": "sshd", "tcp": "$host:2222", "interval": "1h"},
  "services": [
    {"name": "bystander"},
    {"name": "redis", "check": {"tcp": "$host:6379", "interval": "1h"}},
    {"name": "slow", "check": {"http": "http://$host:8081/", "interval": "1h"}},
    {"name": "web", "check": {"http": "http://$host:8080/", "interval": "1h", "status": "passing", "success_before_passing": 3, "flap_limit": 3}}
  ]
}
EOF
start host
for name in bystander redis slow web; do answers 30 $name "$host"; done
watched() { api host /v1/agent/checks/standing | jq '[.[] | select(.Listener == "watched")] | length'; }
is 4 watched

# This one starts now, and gets ready after the next steps.
stop "${pid[slow]}"
touch "$tmp/slow.starting"
start_nginx slow 8081
slow_since=$SECONDS

# restart NAME COMMAND...: keeps a program down until DNS at the server lacks it, and waits until it is back.
restart() {
  stop "${pid[$1]}"
  is_out 10 "$1"
  "${@:2}"
  answers 10 "$1" "$host"
}

step 'Redis keeps its lock'
session=$(api host /v1/session/create -X PUT -d '{"ServiceChecks": [{"ID": "service:redis"}]}' | jq -r .ID)
is true api host "/v1/kv/redis/primary?acquire=$session" -X PUT
holder() { api host /v1/kv/redis/primary | jq -r '.[0].Session // "nobody"'; }
for _ in 1 2 3 4 5 6 7 8; do restart redis start_redis; done
[ "$(holder)" = "$session" ] || fail 'a short restart ended the session'
back=$(admin history redis -format json | jq -r '[.Events[] | select(.Action == "entered DNS")][-1].Time | sub("\\.[0-9]+"; "")')
left=$(admin history redis -format json | jq -r '[.Events[] | select(.Action == "left DNS")][-1].Time | sub("\\.[0-9]+"; "")')
explain_gap() { for second in "$left" "$back"; do admin why redis -at "$second"; done; }
await_match 0 'why -at tells the gap' '*out for * ms within this second: check "service:redis" critical*' explain_gap

step 'nginx is out only while it is down, until it is in a crash loop'
for _ in 1 2 3 4; do restart web start_nginx web 8080; done
stop "${pid[web]}"
is_out 10 web
start_nginx web 8080
await_match 10 'the fifth restart is flapping' '*flapping: *' admin why web

step 'sshd reloads, and no service leaves'
departures() { admin history bystander -format json | jq '[.Events[] | select(.Action == "left DNS")] | length'; }
# The watch looks every 200 ms, so it sees another moment of each reload.
reload_sshd() {
  kill -HUP "${pid[sshd]}"
  sleep 0.13
  [ "$(grep -c 'Server listening' "$tmp/sshd.log")" -gt 20 ]
}
before=$(departures) # a new check of the node is critical at first
await 60 'twenty reloads' reload_sshd
is "$before" departures

step 'a slow start is noticed soon'
sleep $((slow_since + 33 > SECONDS ? slow_since + 33 - SECONDS : 0))
is_out 0 slow
rm "$tmp/slow.starting"
answers 15 slow "$host"

step 'failures that last'
stop "${pid[redis]}"
is nobody holder
await_match 10 'the history names the check' '*its session ended: check "service:redis" on host is critical*' admin history -key redis/
stop "${pid[sshd]}"
is_out 10 bystander
