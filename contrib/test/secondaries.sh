#!/usr/bin/env bash
# Copies the zone to real DNS servers, as contrib/docs/dns.md says: Knot, NSD, BIND and CoreDNS follow a cluster of three through
# 1,000 random changes, a change of the leader and a restart, and must then equal the primary. Usage: contrib/test/secondaries.sh MUSTER-BINARY
set -euo pipefail
export LC_ALL=C
cd "$(dirname "$0")/../.."
muster=$(realpath "$1")
net=127.$((1 + RANDOM % 250)).$((RANDOM % 256)) # other runs on this machine have others
dir=$(mktemp -d)
chmod 755 "$dir"
pids=()
finish() {
  kill "${pids[@]}" 2>/dev/null || true
  wait
  rm -rf "$dir"
}
trap finish EXIT

fail() { echo "FAIL: $1"; tail -n 15 "$dir"/*.log; exit 1; }
# await SECONDS WHAT COMMAND...: the command has to succeed within that time.
await() {
  local most=$1 what=$2 began=${EPOCHREALTIME/./}; shift 2
  until "$@" >/dev/null 2>&1; do
    [ $((${EPOCHREALTIME/./} - began)) -lt $((most * 1000000)) ] || fail "$what: not within ${most}s"
    sleep 0.05
  done
  echo "ok: $what ($(((${EPOCHREALTIME/./} - began) / 1000)) ms)"
}

install_packages() {
  local pair need=() policy=''
  for pair in knotd:knot nsd:nsd named:bind9 dig:bind9-dnsutils curl:curl jq:jq; do
    command -v "${pair%%:*}" >/dev/null || need+=("${pair##*:}")
  done
  [ ${#need[@]} -eq 0 ] && return
  if [ ! -e /usr/sbin/policy-rc.d ]; then # the packages would start their daemons on this host
    policy=/usr/sbin/policy-rc.d
    printf '#!/bin/sh\nexit 101\n' >$policy
    chmod +x $policy
  fi
  { apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${need[@]}"; } >&2 || { rm -f "$policy"; return 1; }
  rm -f "$policy"
}
install_packages
coredns=$(command -v coredns || true)
if [ -z "$coredns" ]; then # Debian has no package of it
  micromamba create -y -q -p "$dir/coredns" -c conda-forge coredns >/dev/null
  coredns=$dir/coredns/bin/coredns
fi

# --- the primary: three servers

knot=$net.11 nsd=$net.12 bind=127.0.0.1 core=$net.14
bind_port=$((20000 + RANDOM % 10000)) # BIND listens only on addresses that an interface has
port() { [ "$1" = "$bind" ] && echo "$bind_port" || echo 5300; }
cat >"$dir/zone.json" <<END
{"dns_config": {"soa": {"expire": 1209600}, "transfer": {"networks": ["127.0.0.1/32"], "key": "secondaries",
  "secondaries": ["$knot:5300", "$nsd:5300", "$bind:$bind_port", "$core:5300"]}}, "log_level": "debug"}
END
server() { # server NUMBER
  "$muster" agent -server -bootstrap-expect 3 -node "server$1" -bind "$net.$1" -client "$net.$1" -data-dir "$dir/server$1" \
    -config-file "$dir/zone.json" -retry-join "$net.1" -retry-join "$net.2" >>"$dir/server$1.log" 2>&1 &
  pids+=($!)
  server_pid[$1]=$!
}
server_pid=()
for i in 1 2 3; do server $i; done
export MUSTER_HTTP_ADDR=$net.1:8500
leads() { curl -sf "http://$net.$1:8500/v1/status/leader" | grep "$net" >/dev/null; }
await 20 'a leader' leads 1
key() { "$muster" dns keys create -transfer -for bind secondaries >"$dir/key"; }
await 20 'a key' key
secret=$(sed -n 's/.*secret "\(.*\)";/\1/p' "$dir/key")

# --- the secondaries, with the snippets of contrib/secondaries and what they need to run in a directory and to be compared

for name in knot nsd bind core; do mkdir -m 777 "$dir/$name"; done
# snippet FILE ADDRESS: at the addresses of this run, with its key
snippet() { sed -e "s/192\.0\.2\.53/$2/g; s/192\.0\.2\.\([123]\)/$net.\1/g; s|SECRET|$secret|" "contrib/secondaries/$1"; }
snippet knot.conf "$knot" | sed -e "s/@53$/@5300/; s|^server:|&\n    rundir: $dir/knot\ndatabase:\n    storage: $dir/knot\nserver:|" \
  -e "s|^  - domain: consul|&\n    storage: $dir/knot|; s/acl: notify/acl: [notify, copies]/" \
  -e "s/^acl:/&\n  - id: copies\n    address: 127.0.0.0\/8\n    action: transfer/" >"$dir/knot.conf"
{
  snippet nsd.conf "$nsd" | sed -e "s/@53$/@5300/"
  printf '    provide-xfr: 127.0.0.0/8 NOKEY\nserver:\n    username: "%s"\n    chroot: ""\n    zonesdir: "%s"\n    database: ""\n' "$(id -un)" "$dir/nsd"
  printf '    pidfile: "%s"\n    xfrdfile: "%s"\n    xfrdir: "%s"\n    zonelistfile: "%s"\nremote-control:\n    control-enable: no\n' \
    "$dir/nsd/pid" "$dir/nsd/state" "$dir/nsd" "$dir/nsd/zones"
} >"$dir/nsd.conf"
snippet named.conf "$bind" | sed -e "s/port 53 /port $bind_port /; s/allow-notify.*/&\n    allow-transfer { any; };\n    masterfile-format text;/" \
  -e "s|^options {|controls { };\n&\n    directory \"$dir/bind\";\n    pid-file \"$dir/bind/pid\";\n    session-keyfile \"$dir/bind/session.key\";\n    listen-on-v6 { none; };\n    dnssec-validation no;|" >"$dir/named.conf"
snippet Corefile "$core" | sed -e 's/:53 /:5300 /; s/^    errors/&\n    transfer {\n        to *\n    }/' >"$dir/Corefile"
knotd -c "$dir/knot.conf" >"$dir/knot.log" 2>&1 & pids+=($!)
nsd -d -c "$dir/nsd.conf" >"$dir/nsd.log" 2>&1 & pids+=($!)
named -g -c "$dir/named.conf" >"$dir/bind.log" 2>&1 & pids+=($!)
"$coredns" -conf "$dir/Corefile" >"$dir/core.log" 2>&1 & pids+=($!)

soa() { dig "@$1" -p "${2-$(port "$1")}" +short +tries=1 +time=1 consul SOA | cut -d' ' -f3; }
current() { local want; want=$(soa "$net.$leader" 8600); [ -n "$want" ] && [ "$(soa "$1")" = "$want" ]; }
zone() { dig "@$1" -p "${2-$(port "$1")}" +tries=1 +time=5 +noall +answer +onesoa axfr consul | tr 'A-Z\t' 'a-z ' | tr -s ' ' | sort; }
leader=1
for s in "$knot" "$nsd" "$bind" "$core"; do await 20 "a first copy at $s" current "$s"; done

# --- changes

# changes SEED COUNT: registers, changes and removes instances of 20 services on 30 nodes.
changes() {
  awk -v seed="$1" -v count="$2" -v at="http://$net.$leader:8500/v1/catalog" 'BEGIN {
    srand(seed)
    for (i = 0; i < count; i++) {
      n = int(rand() * 30); s = int(rand() * 20); id = "s" s "-" int(rand() * 3); dice = rand()
      if (i) print "next"
      print "request = PUT\nsilent\nfail\noutput = /dev/null"
      if (dice < 0.2) { print "url = " at "/deregister\ndata = {\"Node\":\"n" n "\",\"ServiceID\":\"" id "\"}"; continue }
      status = rand() < 0.3 ? "critical" : "passing"
      address = rand() < 0.5 ? "10.1." s "." n : ""
      printf "url = %s/register\ndata = {\"Node\":\"n%d\",\"Address\":\"10.0.0.%d\",\"Service\":{\"Service\":\"s%d\",\"ID\":\"%s\",\"Port\":%d,\"Address\":\"%s\",\"Tags\":[\"t%d\"]},\"Check\":{\"CheckID\":\"%s\",\"Name\":\"c\",\"ServiceID\":\"%s\",\"Status\":\"%s\"}}\n", at, n, n + 1, s, id, 1000 + int(rand() * 5), address, int(rand() * 3), id, id, status
    }
  }' | sed 's/^data = \(.*\)/data = "\1"/; /^data/{s/"/\\"/g; s/^data = \\"/data = "/; s/\\"$/"/}' >"$dir/changes"
  curl -K "$dir/changes"
}
# equal: after the last change each secondary has it within two seconds, and holds the very records of the primary.
equal() {
  local s
  for s in "$knot" "$nsd" "$bind" "$core"; do await 2 "$s has the serial $(soa "$net.$leader" 8600) $1" current "$s"; done
  for s in "$knot" "$nsd" "$bind" "$core"; do
    zone "$s" >"$dir/copy"
    zone "$net.$leader" 8600 >"$dir/primary"
    [ "$(wc -l <"$dir/primary")" -gt 100 ] || fail 'the zone is empty'
    diff "$dir/primary" "$dir/copy" >"$dir/diff" || { head -20 "$dir/diff"; fail "$s differs from the primary $1"; }
    echo "ok: $s has the $(wc -l <"$dir/copy") records of the primary $1"
  done
}

changes 1 700
equal 'after 700 changes'

leader_of() { curl -sf "http://$net.$1:8500/v1/status/leader" | tr -d '"' | cut -d: -f1 | cut -d. -f4; }
old=$(leader_of 1)
leader=$((old % 3 + 1))
kill -9 "${server_pid[$old]}"
other() { local now; now=$(leader_of "$leader"); [ -n "$now" ] && [ "$now" != "$old" ]; }
await 20 'another leader' other
changes 2 300
equal 'after 1,000 changes and a change of the leader'

server "$old"
caught_up() { [ "$(soa "$net.$old" 8600)" = "$(soa "$net.$leader" 8600)" ]; }
await 20 'the restarted server has the same serial' caught_up
leader=$old
changes 3 20
equal 'after a restart, seen from the restarted server'

# --- a service with 500 instances, which BIND takes with max-records-per-type 0

jq -nc '[range(500) | {Node: {Verb: "set", Node: {Node: "big\(.)", Address: "10.2.\(. / 250 | floor).\(. % 250)"}}},
  {Service: {Verb: "set", Node: "big\(.)", Service: {ID: "big", Service: "big", Port: 80}}}] | _nwise(100)' >"$dir/big"
while read -r batch; do curl -sf -X PUT -d "$batch" "http://$net.$leader:8500/v1/txn" >/dev/null; done <"$dir/big"
equal 'with a service of 500 instances'
[ "$(dig "@$bind" -p "$bind_port" +tcp +short big.service.consul | wc -l)" = 500 ] || fail 'BIND does not answer 500 instances'
