#!/usr/bin/env bash
# Transfers the zone to real DNS servers, as contrib/docs/integrate/zones.md says. Knot, NSD, BIND and CoreDNS follow three servers
# through 1,000 random changes, a leader change and a restart. Their copies must equal the primary's zone.
# Then Knot and BIND sign their copies, as contrib/docs/reference/integrations.md says.
# Usage: contrib/test/secondaries.sh [MUSTER-BINARY]
. "$(dirname "$0")/lib.sh"
export LC_ALL=C
require knotd:knot nsd:nsd named:bind9 dig:bind9-dnsutils curl:curl jq:jq /usr/lib/python3/dist-packages/dns:python3-dnspython
setup "$@"
net=$(random_net)
coredns=$(conda_program coredns)

# --- The primary: three servers

knot=$net.11 nsd=$net.12 bind=127.0.0.1 core=$net.14
bind_port=$((20000 + RANDOM % 10000)) # BIND listens only on addresses that an interface has
port() { if [ "$1" = "$bind" ]; then echo "$bind_port"; else echo 5300; fi; }
cat >"$tmp/zone.json" <<END
{"dns_config": {"soa": {"expire": 1209600}, "transfer": {"networks": ["127.0.0.1/32"], "key": "secondaries", "signers": ["$knot/32", "$bind/32"],
  "secondaries": ["$knot:5300", "$nsd:5300", "$bind:$bind_port", "$core:5300"]}}, "log_level": "debug"}
END
start_server() { # NUMBER
  start_agent "server$1" "$net.$1" -server -bootstrap-expect 3 -config-file "$tmp/zone.json" -retry-join "$net.1" -retry-join "$net.2"
  server_pid[$1]=$!
}
server_pid=()
for i in 1 2 3; do start_server $i; done
export MUSTER_HTTP_ADDR=$net.1:8500
# leader_of NUMBER: prints the number of the leader that a server knows.
leader_of() { curl -sf "http://$net.$1:8500/v1/status/leader" | tr -d '"' | cut -d: -f1 | cut -d. -f4; }
await_match 30 'a leader' '[123]' leader_of 1
create_key() { "$MUSTER" dns keys create -transfer -for bind secondaries >"$tmp/key"; }
await 30 'a transfer key' create_key
secret=$(sed -n 's/.*secret "\(.*\)";/\1/p' "$tmp/key")

# --- The secondaries: the files of contrib/secondaries, changed to run in $tmp and to allow transfers to dig

for name in knot nsd bind core; do mkdir -m 777 "$tmp/$name"; done
# snippet FILE ADDRESS: prints the file with the addresses and the key of this run.
snippet() { sed -e "s/192\.0\.2\.53/$2/g; s/192\.0\.2\.\([123]\)/$net.\1/g; s|SECRET|$secret|" "contrib/secondaries/$1"; }
snippet knot.conf "$knot" | sed -e "s/@53$/@5300/; s|^server:|&\n    rundir: $tmp/knot\ndatabase:\n    storage: $tmp/knot\nserver:|" \
  -e "s|^  - domain: consul|&\n    storage: $tmp/knot|; s/acl: notify/acl: [notify, copies]/" \
  -e "s/^acl:/&\n  - id: copies\n    address: 127.0.0.0\/8\n    action: transfer/" >"$tmp/knot.conf"
{
  snippet nsd.conf "$nsd" | sed -e "s/@53$/@5300/"
  printf '    provide-xfr: 127.0.0.0/8 NOKEY\nserver:\n    username: "%s"\n    chroot: ""\n    zonesdir: "%s"\n    database: ""\n' "$(id -un)" "$tmp/nsd"
  printf '    pidfile: "%s"\n    xfrdfile: "%s"\n    xfrdir: "%s"\n    zonelistfile: "%s"\nremote-control:\n    control-enable: no\n' \
    "$tmp/nsd/pid" "$tmp/nsd/state" "$tmp/nsd" "$tmp/nsd/zones"
} >"$tmp/nsd.conf"
snippet named.conf "$bind" | sed -e "s/port 53 /port $bind_port /; s/allow-notify.*/&\n    allow-transfer { any; };\n    masterfile-format text;/" \
  -e "s|^options {|controls { };\n&\n    directory \"$tmp/bind\";\n    pid-file \"$tmp/bind/pid\";\n    session-keyfile \"$tmp/bind/session.key\";\n    listen-on-v6 { none; };\n    dnssec-validation no;|" >"$tmp/named.conf"
snippet Corefile "$core" | sed -e 's/:53 /:5300 /; s/^    errors/&\n    transfer {\n        to *\n    }/' >"$tmp/Corefile"
start_knot_and_bind() {
  spawn knot knotd -c "$tmp/knot.conf"
  knot_pid=$!
  spawn bind named -g -c "$tmp/named.conf"
  bind_pid=$!
}
start_knot_and_bind
spawn nsd nsd -d -c "$tmp/nsd.conf"
spawn core "$coredns" -conf "$tmp/Corefile"

# $primary is the number of the server that gets the changes and that the copies are compared with.
primary=1
serial() { dig "@$1" -p "${2-$(port "$1")}" +short +tries=1 +time=1 consul SOA | awk '!/^;/ {print $3}'; }
is_current() { local want; want=$(serial "$net.$primary" 8600); [ -n "$want" ] && [ "$(serial "$@")" = "$want" ]; }
zone() { dig "@$1" -p "${2-$(port "$1")}" +tries=1 +time=5 +noall +answer +onesoa axfr consul | tr 'A-Z\t' 'a-z ' | tr -s ' ' | sort; }
for s in "$knot" "$nsd" "$bind" "$core"; do await 30 "the first transfer to $s" is_current "$s"; done

# --- Changes

# changes SEED COUNT: registers, changes and removes instances of 20 services on 30 nodes.
changes() {
  awk -v seed="$1" -v count="$2" -v at="http://$net.$primary:8500/v1/catalog" 'BEGIN {
    srand(seed)
    for (i = 0; i < count; i++) {
      n = int(rand() * 30); s = int(rand() * 20); id = "s" s "-" int(rand() * 3); action = rand()
      if (i) print "next"
      print "request = PUT\nsilent\nfail\noutput = /dev/null"
      if (action < 0.2) { print "url = " at "/deregister\ndata = {\"Node\":\"n" n "\",\"ServiceID\":\"" id "\"}"; continue }
      status = rand() < 0.3 ? "critical" : "passing"
      address = rand() < 0.5 ? "10.1." s "." n : ""
      printf "url = %s/register\ndata = {\"Node\":\"n%d\",\"Address\":\"10.0.0.%d\",\"Service\":{\"Service\":\"s%d\",\"ID\":\"%s\",\"Port\":%d,\"Address\":\"%s\",\"Tags\":[\"t%d\"]},\"Check\":{\"CheckID\":\"%s\",\"Name\":\"c\",\"ServiceID\":\"%s\",\"Status\":\"%s\"}}\n", at, n, n + 1, s, id, 1000 + int(rand() * 5), address, int(rand() * 3), id, id, status
    }
  }' | sed 's/^data = \(.*\)/data = "\1"/; /^data/{s/"/\\"/g; s/^data = \\"/data = "/; s/\\"$/"/}' >"$tmp/changes"
  curl -K "$tmp/changes"
}
has_same_records() {
  zone "$1" >"$tmp/copy" && zone "$net.$primary" 8600 >"$tmp/primary" && diff "$tmp/primary" "$tmp/copy" | sed -n 1,20p
}
# compare WHEN: each secondary must have the last change within the two seconds that the manual promises, and exactly the primary's records.
compare() {
  local s
  for s in "$knot" "$nsd" "$bind" "$core"; do await 2 "$s has the primary's serial $1" is_current "$s"; done
  for s in "$knot" "$nsd" "$bind" "$core"; do
    await 30 "$s has the primary's records $1" has_same_records "$s" # a server's health may change the zone between the two transfers
    [ "$(wc -l <"$tmp/primary")" -gt 100 ] || fail 'the zone is empty'
    echo "ok: $s has the primary's $(wc -l <"$tmp/copy") records $1"
  done
}

changes 1 700
compare 'after 700 changes'

await_match 30 'the leader' '[123]' leader_of 1
old=$got
primary=$((old % 3 + 1))
crash "${server_pid[$old]}"
await_match 30 'another leader' "[!$old]" leader_of "$primary"
changes 2 300
compare 'after 1,000 changes and a leader change'

start_server "$old"
await 30 'the restarted server has the same serial' is_current "$net.$old" 8600
primary=$old
changes 3 20
compare 'after a restart'

# --- A service with 500 instances, which BIND accepts only with max-records-per-type 0

# transact JQ-PROGRAM: sends the operations that the program makes.
transact() {
  local batch
  jq -nc "[$1] | _nwise(100)" >"$tmp/batches"
  while read -r batch; do curl -sSf -o /dev/null -X PUT -d "$batch" "http://$net.$primary:8500/v1/txn"; done <"$tmp/batches"
}
transact 'range(500) | {Node: {Verb: "set", Node: {Node: "big\(.)", Address: "10.2.\(. / 250 | floor).\(. % 250)"}}},
  {Service: {Verb: "set", Node: "big\(.)", Service: {ID: "big", Service: "big", Port: 80}}}'
compare 'with a service of 500 instances'
count_at_bind() { dig "@$bind" -p "$bind_port" +tcp +short "$1.service.consul" | wc -l; }
is 500 count_at_bind big

step 'what a zone cannot hold'
export MUSTER_HTTP_ADDR=$net.$primary:8500
register() { # SERVICE [TAG...]
  jq -nc --arg name "$1" '{Node: "extra", Address: "10.3.0.1", Service: {Service: $name, Port: 80, Tags: $ARGS.positional}}' --args "${@:2}" |
    curl -sSf -o /dev/null -X PUT -d @- "http://$net.$primary:8500/v1/catalog/register"
}
resolve() { dig "@$1" -p "$(port "$1")" +short +tries=1 +time=1 "${@:2}"; }
# still_follow SERVICE: a new service must reach every secondary.
still_follow() {
  local s
  register "$1"
  for s in "$knot" "$nsd" "$bind" "$core"; do await_match 90 "$s has $1" 10.3.0.1 resolve "$s" "$1.service.consul"; done
}

# A zone without NS records is invalid, so servers stay in them if all are held.
"$MUSTER" maint -enable -service-name consul -force
still_follow while-the-servers-are-held
"$MUSTER" maint -disable -service-name consul

# With this tag, a name of the service web has just over 255 octets.
rule=traefik.http.routers.web.rule=$(printf 'Host(shop%d.example.com) || ' {0..9})
register web "${rule:0:231}"
still_follow after-a-long-tag

add_short_mx() { # nsupdate refuses to send it
  /usr/bin/python3 - "$net.$primary" "$(sed -n 's/.*secret "\(.*\)";/\1/p' "$tmp/mail.key")" <<'PYTHON'
import sys, dns.query, dns.rcode, dns.rdata, dns.tsig, dns.update
update = dns.update.Update("consul.", keyring=dns.tsig.Key("mail", sys.argv[2], "hmac-sha256"))
update.add("mail", 60, dns.rdata.GenericRdata(dns.rdataclass.IN, dns.rdatatype.MX, b"\0\1"))
print(dns.rcode.to_text(dns.query.tcp(update, sys.argv[1], port=8600, timeout=10).rcode()))
PYTHON
}
"$MUSTER" dns keys create -name mail mail >"$tmp/mail.key"
is FORMERR add_short_mx
still_follow after-a-short-mx

# The SRV records of 2,000 instances exceed 64 KiB. They become healthy at once, because NSD is slow to follow a growing set.
set_huge() { transact '{Check: {Verb: "set", Check: {Node: "huge", CheckID: "c", Name: "c", Status: "'"$1"'"}}}'; }
transact '{Node: {Verb: "set", Node: {Node: "huge", Address: "10.4.0.1"}}}'
set_huge critical
transact 'range(2000) | {Service: {Verb: "set", Node: "huge",
  Service: {ID: "huge\(.)", Service: "huge", Address: "10.5.\(. / 250 | floor).\(. % 250)", Port: 80}}}'
set_huge passing
still_follow after-2000-instances
is 2000 count_at_bind huge

step 'the first server stops answering'
primary=2 MUSTER_HTTP_ADDR=$net.2:8500
# BIND would need long to sign the large zone in the next step.
transact '"huge", "big\(range(500))", "n\(range(30))" | {Node: {Verb: "delete", Node: {Node: .}}}'
for s in "$knot" "$nsd" "$bind"; do await 30 "$s has the small zone" is_current "$s"; done
kill -STOP "${server_pid[1]}"
await_match 30 'a leader among the others' '[23]' leader_of 2
await 30 'a registration' register late
# The bounds are wide, but below what NSD and BIND need with their defaults.
for s in "$knot" "$nsd" "$bind"; do await_match 28 "$s asks another server" 10.3.0.1 resolve "$s" late.service.consul; done
kill -CONT "${server_pid[1]}"

step 'secondaries that sign'
await_match 30 'dnssec enable names the secondaries that do not sign' "*cut off*: $nsd:5300, $core:5300. *" "$MUSTER" dnssec enable
"$MUSTER" dnssec enable -force
# recipe NUMBER: prints a code block of the manual's section.
recipe() { awk -v want="$1" '/^## / { here = /Secondaries that sign/ } here && /^```/ { fences++; next } here && fences == 2 * want - 1' contrib/docs/reference/integrations.md; }
sed -i '/type secondary;/r '<(recipe 1) "$tmp/named.conf"
sed -i -e '/^zone:/d; /^  - domain: consul/{r '<(recipe 3) -e 'd}' "$tmp/knot.conf"
muster() { "$MUSTER" "$@"; }
keymgr() { command keymgr -c "$tmp/knot.conf" "$@" 2>>"$tmp/keymgr.log"; }
install_keys() {
  local for_bind for_knot
  for_bind=$(recipe 2) for_knot=$(recipe 4)
  stop "$knot_pid" "$bind_pid"
  (cd "$tmp/bind" && eval "$for_bind")
  eval "$for_knot" >/dev/null
  start_knot_and_bind
}
verdict() { delv "@$1" -p "$(port "$1")" -a "$tmp/anchor" +root=consul "$2"; }
key_set() { dig "@$1" -p "${2-$(port "$1")}" +short +tries=1 +time=1 consul DNSKEY | sort; }
count_signatures() { resolve "$@" +dnssec | grep -c '^A 13 '; }
# validate SERVICE: both secondaries must sign with all of muster's keys and have no others. Each trust anchor alone must do.
validate() {
  local anchor s
  "$MUSTER" dnssec ds -for bind >"$tmp/anchors"
  while read -r anchor; do
    echo "trust-anchors { $anchor };" >"$tmp/anchor"
    for s in "$knot" "$bind"; do
      await_match 30 "$s signs $1" '; fully validated*10.3.0.1*' verdict "$s" "$1.service.consul"
      await_match 30 "$s signs a denial" '*; negative response, fully validated*' verdict "$s" none.service.consul
      is "$(wc -l <"$tmp/anchors")" count_signatures "$s" "$1.service.consul"
      [ "$(key_set "$s")" = "$(key_set "$net.$primary" 8600)" ] || fail "$s has other keys than muster: $(key_set "$s")"
    done
  done <"$tmp/anchors"
}
install_keys
validate late
register signed
validate signed
"$MUSTER" dnssec roll
sed -i 's/dnssec-policy default/dnssec-policy rollover/' "$tmp/named.conf"
recipe 5 >>"$tmp/named.conf"
install_keys
validate signed
echo 'secondaries passed'
