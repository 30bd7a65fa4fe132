#!/usr/bin/env bash
# Sends signed dynamic updates with real programs: nsupdate, Kea for a DHCP lease, and lego for a certificate from pebble.
# Each uses both a server and a client agent.
# Usage: contrib/test/updaters.sh [MUSTER-BINARY]. Needs root.
. "$(dirname "$0")/lib.sh"
export LC_ALL=C
require nsupdate:bind9-dnsutils kea-dhcp4:kea-dhcp4-server kea-dhcp-ddns:kea-dhcp-ddns-server udhcpc:udhcpc \
  pebble:pebble lego:lego openssl:openssl curl:curl ip:iproute2
setup "$@"
isolate --net --mount --pid --fork --kill-child --mount-proc || fail 'this machine allows no namespaces'
cd "$tmp"
server=127.20.0.1 client=127.20.0.2

# everywhere WANT NAME TYPE: both agents must give this answer.
everywhere() { is "$1" dig_at $server "$2" "$3"; is "$1" dig_at $client "$2" "$3"; }
# nowhere NAME TYPE: both agents must deny that the name exists.
nowhere() { is NXDOMAIN response dig_at $server "$@"; is NXDOMAIN response dig_at $client "$@"; }
export MUSTER_HTTP_ADDR=$client:8500

cat >agent.hcl <<'END'
dns_config { reverse_networks = ["10.0.0.0/8"] }
service { name = "web"  port = 80 }
END
start_agent s1 $server -server -bootstrap-expect 1 -config-file agent.hcl
start_agent c1 $client -retry-join $server -config-file agent.hcl
everywhere "$server" consul.service.consul A

step 'nsupdate'
send() { printf 'server %s 8600\nzone consul\n%s\nsend\n' "$1" "$2" | nsupdate "${@:3}" 2>&1; }
is 'update failed: NOTIMP' exits 2 send $client 'update add x.lan.consul 60 A 10.0.0.1' # no key exists yet
create_key() { "$MUSTER" dns keys create -name '*.lan' lan >lan.key; }
await 30 'the first key' create_key
is 'update failed: REFUSED' exits 2 send $client 'update add x.lan.consul 60 A 10.0.0.1'
is '' send $server 'update add printer.lan.consul 60 A 10.0.0.7' -k lan.key
everywhere 10.0.0.7 printer.lan.consul A
is '' send $client $'prereq yxrrset printer.lan.consul A\nupdate delete printer.lan.consul\nupdate add scanner.lan.consul 60 TXT "second floor"' -k lan.key
nowhere printer.lan.consul A
everywhere '"second floor"' scanner.lan.consul TXT
is 'update failed: YXDOMAIN' exits 2 send $client $'prereq nxdomain scanner.lan.consul\nupdate delete scanner.lan.consul' -k lan.key
is 'update failed: REFUSED' exits 2 send $client 'update add web.service.consul 60 A 10.0.0.7' -k lan.key
is '' send $client $'update delete scanner.lan.consul\nupdate add scanner.lan.consul 60 TXT "over TCP"' -v -k lan.key
everywhere '"over TCP"' scanner.lan.consul TXT
is 'Deleted 1 records' "$MUSTER" dns records delete -key lan
nowhere scanner.lan.consul TXT
# Without a zone line, nsupdate finds the zone with a signed SOA query.
find_zone_and_send() { printf 'server %s 8600\n%s\nsend\n' "$1" "$2" | nsupdate -k lan.key 2>&1; }
# 50 changes are a batch of external-dns. These take 12 KiB.
send_batch() { send "$1" "$(seq -f "update add batch.$1.lan.consul 60 TXT %0200g" 50)" -k lan.key; }
count_batch() { dig_at "$1" "batch.$1.lan.consul" TXT | grep -c '^"'; }
for at in $server $client; do
  is '' find_zone_and_send "$at" "update add found.$at.lan.consul 60 A 10.0.0.8"
  everywhere 10.0.0.8 "found.$at.lan.consul" A
  is '' send_batch "$at"
  is 50 count_batch "$at"
done

step 'a DHCP lease from Kea'
"$MUSTER" dns keys create -for kea -name '*.dhcp' -name 10.99.0.0/24 -lifetime 1h dhcp >kea.key
mkdir -p /run/netns
mount -t tmpfs none /run/netns # keeps the namespace's name off the host
ip netns add guest
ip link add dhcp0 type veth peer name eth0 netns guest
ip address add 10.99.0.1/24 dev dhcp0
ip link set dhcp0 up
ip -n guest link set eth0 up
target() { printf '"key-name": "dhcp", "dns-servers": [ { "ip-address": "%s", "port": 8600 } ]' "$1"; }
cat >ddns.json <<END
{ "DhcpDdns": { "ip-address": "127.0.0.1", "port": 53001, $(cat kea.key),
  "forward-ddns": { "ddns-domains": [ { "name": "consul.", $(target $client) } ] },
  "reverse-ddns": { "ddns-domains": [ { "name": "10.in-addr.arpa.", $(target $server) } ] } } }
END
cat >dhcp4.json <<'END'
{ "Dhcp4": { "interfaces-config": { "interfaces": [ "dhcp0" ] }, "lease-database": { "type": "memfile", "persist": false },
  "dhcp-ddns": { "enable-updates": true }, "ddns-qualifying-suffix": "dhcp.consul.", "ddns-override-client-update": true,
  "ddns-override-no-update": true,
  "subnet4": [ { "id": 1, "subnet": "10.99.0.0/24", "pools": [ { "pool": "10.99.0.20 - 10.99.0.20" } ] } ] } }
END
export KEA_PIDFILE_DIR=$PWD KEA_LOCKFILE_DIR=$PWD
spawn ddns kea-dhcp-ddns -c ddns.json
# The DHCP server sends its update request once, over UDP, so the receiver must listen first.
await_match 30 'kea-dhcp-ddns listens' '*:53001*' ss -Hlnu
spawn dhcp4 kea-dhcp4 -c dhcp4.json
ip netns exec guest timeout 30 udhcpc -i eth0 -n -q -t 20 -T 1 -s /bin/true -x hostname:laptop >guest.log 2>&1 || fail 'no lease'
everywhere 10.99.0.20 laptop.dhcp.consul A
everywhere laptop.dhcp.consul. 20.0.99.10.in-addr.arpa PTR
"$MUSTER" why laptop.dhcp.consul A | grep 'by key dhcp at' || fail 'muster why does not name the key that wrote the record'

step 'certificates from pebble with lego'
"$MUSTER" dns keys create -for lego -name '_acme-challenge.*' acme >acme.env
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1 -subj /CN=pebble -addext subjectAltName=IP:127.0.0.1 \
  -keyout pebble.key -out pebble.pem 2>/dev/null
cat >pebble.json <<'END'
{ "pebble": { "listenAddress": "127.0.0.1:14000", "managementListenAddress": "127.0.0.1:15000",
  "certificate": "pebble.pem", "privateKey": "pebble.key", "httpPort": 5002, "tlsPort": 5001 } }
END
spawn pebble env PEBBLE_VA_NOSLEEP=1 PEBBLE_WFE_NONCEREJECT=0 pebble -config pebble.json -dnsserver $server:8600
is 200 curl -s -o /dev/null -w '%{http_code}' --cacert pebble.pem https://127.0.0.1:14000/dir
set -a
# shellcheck source=/dev/null
. ./acme.env
set +a
export LEGO_CA_CERTIFICATES=$PWD/pebble.pem
for at in $server $client; do
  RFC2136_NAMESERVER=$at:8600 lego --path "lego-$at" --server https://127.0.0.1:14000/dir --accept-tos --email ops@example.com \
    --dns rfc2136 --dns.disable-cp --dns.resolvers "$at:8600" --domains web.service.consul run >"lego-$at.log" 2>&1 || fail "no certificate through $at"
  openssl x509 -in "lego-$at/certificates/web.service.consul.crt" -noout -ext subjectAltName | has 'DNS:web.service.consul' || fail 'the certificate is for another name'
  echo "ok: a certificate for web.service.consul through $at"
done
nowhere _acme-challenge.web.service.consul TXT # lego cleans up
echo 'updaters passed'
