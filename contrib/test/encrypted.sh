#!/usr/bin/env bash
# Asks muster over TLS, HTTPS and QUIC with the programs that people use: kdig, curl, and a systemd-resolved with
# DNSOverTLS=yes. Usage: contrib/test/encrypted.sh MUSTER-BINARY
#
# Needs root. Runs in namespaces of its own, where the network is a loopback and nothing else.
set -euo pipefail
export LC_ALL=C
inside=''
if [ "${1-}" = --inside ]; then inside=yes tmp=$2; shift 2; fi
muster=$(realpath "$1")
cd "$(dirname "$0")/../.."

if [ -z "$inside" ]; then
  tmp=$(mktemp -d)
  trap 'rm -rf "$tmp"' EXIT
  need=()
  for pair in kdig:knot-dnsutils dig:bind9-dnsutils curl:curl ip:iproute2 openssl:openssl; do
    command -v "${pair%%:*}" >/dev/null || need+=("${pair##*:}")
  done
  dpkg -s libsystemd-shared >/dev/null 2>&1 || need+=(libsystemd-shared)
  if [ ${#need[@]} -gt 0 ]; then
    apt-get update -qq
    DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${need[@]}" >&2
  fi
  # systemd-resolved is unpacked, not installed: its package would take over /etc/resolv.conf.
  if [ ! -e /lib/systemd/systemd-resolved ]; then
    fetch() { (cd "$tmp" && apt-get download -qq -o APT::Sandbox::User=root systemd-resolved >&2); }
    fetch || { apt-get update -qq && fetch; }
    dpkg -x "$tmp"/systemd-resolved_*.deb "$tmp/resolved"
  fi
  chmod 755 "$tmp"
  unshare -n -m "$0" --inside "$tmp" "$muster"
  exit
fi

pids=()
finish() {
  for pid in ${pids[@]+"${pids[@]}"}; do kill "$pid" 2>/dev/null || true; done
  for pid in ${pids[@]+"${pids[@]}"}; do wait "$pid" 2>/dev/null || true; done
}
trap finish EXIT
trap 'exit 1' INT TERM
fail() {
  echo "FAIL: $1"
  for log in "$tmp"/*.log; do printf -- '--- %s\n' "${log##*/}"; tail -n 20 "$log"; done
  exit 1
}
# is WHAT WANT COMMAND...: the command's output must have WANT in it within 15 s.
is() {
  local what=$1 want=$2 got='' deadline=$((SECONDS + 15)); shift 2
  while :; do
    got=$("$@" 2>&1 || true)
    [[ "$got" == *"$want"* ]] && { echo "ok: $what"; return; }
    [ $SECONDS -lt $deadline ] || fail "$what: '$got' has no '$want'"
    sleep 0.1
  done
}

ip link set lo up
ip link add up0 type veth peer name up1 # systemd-resolved works only beside a link with an address
ip addr add 192.0.2.1/24 dev up0
ip link set up0 up
ip link set up1 up

certificates() { # certificates DIR: a CA, and a certificate for the agent
  mkdir -p "$tmp/$1"
  (cd "$tmp/$1" && "$muster" tls ca create >/dev/null && "$muster" tls cert create -client -additional-ipaddress 192.0.2.1 >/dev/null)
  mv "$tmp/$1"/muster-agent-ca.pem "$tmp/$1/ca.pem"
  mv "$tmp/$1"/dc1-client-consul-0.pem "$tmp/$1/dns.pem"
  mv "$tmp/$1"/dc1-client-consul-0-key.pem "$tmp/$1/dns-key.pem"
}
certificates old
certificates new
mkdir "$tmp/conf"
cp "$tmp/old/dns.pem" "$tmp/old/dns-key.pem" "$tmp/conf"
# No plain DNS at all: what answers here has come over TLS.
cat >"$tmp/conf/muster.json" <<JSON
{
  "node_name": "ns1", "client_addr": "127.0.0.1", "addresses": {"dns": "192.0.2.1 127.0.0.1"},
  "ports": {"dns": -1, "dns_tls": 853, "dns_https": 443, "dns_quic": 853},
  "tls": {"dns": {"cert_file": "$tmp/conf/dns.pem", "key_file": "$tmp/conf/dns-key.pem"}},
  "services": [{"name": "api", "address": "127.0.0.1", "port": 8500}]
}
JSON
"$muster" agent -dev -config-dir "$tmp/conf" >"$tmp/muster.log" 2>&1 &
pids+=($!)

echo '-- kdig'
dot() { kdig @127.0.0.1 +tls-ca="$tmp/old/ca.pem" +tls-hostname=localhost +timeout=2 +retry=0 "$@"; }
is 'DNS over TLS' 127.0.0.1 dot +short api.service.consul
is 'replies to padded queries have 468 octets' 'Received 468 B' dot +padding api.service.consul
is 'no such name is NXDOMAIN' 'status: NXDOMAIN' dot nothing.service.consul
is 'DNS over HTTPS by POST' 127.0.0.1 dot +https +short api.service.consul
is 'DNS over HTTPS by GET' 127.0.0.1 dot +https-get +short api.service.consul
is 'a certificate for another name is refused' 'Error in the certificate' kdig @127.0.0.1 +tls-ca="$tmp/old/ca.pem" +tls-hostname=other.example +timeout=2 +retry=0 api.service.consul
# kdig 3.2 crashes if an option of TLS comes after +quic.
doq() { kdig @127.0.0.1 +tls-ca="$tmp/$1/ca.pem" +tls-hostname="$2" +quic +timeout=2 +retry=0 "${@:3}"; }
is 'DNS over QUIC' 'QUIC session' doq old localhost api.service.consul
is 'its replies to padded queries have 468 octets' 'Received 468 B' doq old localhost api.service.consul
is 'no such name is NXDOMAIN over QUIC' 'status: NXDOMAIN' doq old localhost nothing.service.consul
is 'a certificate for another name is refused over QUIC' 'ERROR' doq old other.example api.service.consul
is 'resolver.arpa names HTTPS' 'alpn=h2 port=443' dot +short _dns.resolver.arpa SVCB
is 'and QUIC' 'alpn=doq port=853' dot +short _dns.resolver.arpa SVCB

echo '-- curl'
is 'a page by a name from --doh-url' '"ns1"' curl -sS --cacert "$tmp/old/ca.pem" --doh-url https://localhost/dns-query http://api.service.consul:8500/v1/agent/self
is 'the DoH port serves no API' '404 0' curl -sS -o /dev/null -w '%{http_code} %{size_download}' --cacert "$tmp/old/ca.pem" https://localhost/v1/agent/self

echo '-- muster query'
is 'over TLS' 'NOERROR' "$muster" query -tls -ca-file "$tmp/old/ca.pem" api.service.consul
is 'over HTTPS' 'NOERROR' "$muster" query -https -ca-file "$tmp/old/ca.pem" api.service.consul
is 'over QUIC' '(quic)' "$muster" query -quic -ca-file "$tmp/old/ca.pem" api.service.consul
is 'an unknown CA is refused' 'unknown authority' "$muster" query -tls api.service.consul

echo '-- systemd-resolved'
binary=/lib/systemd/systemd-resolved
[ -e $binary ] || binary=$tmp/resolved$binary
cp /etc/passwd /etc/group "$tmp"
id systemd-resolve >/dev/null 2>&1 || {
  echo 'systemd-resolve:x:990:990::/:/usr/sbin/nologin' >>"$tmp/passwd"
  echo 'systemd-resolve:x:990:' >>"$tmp/group"
  mount --bind "$tmp/passwd" /etc/passwd
  mount --bind "$tmp/group" /etc/group
}
# It trusts whom the system trusts: the CA joins those.
mkdir "$tmp/trusted"
cp "$tmp/old/ca.pem" "$tmp/trusted/ca-certificates.crt"
cp "$tmp/old/ca.pem" "$tmp/trusted/$(openssl x509 -noout -hash -in "$tmp/old/ca.pem").0"
chmod -R a+rX "$tmp/trusted"
mkdir -p /etc/ssl/certs
mount --bind "$tmp/trusted" /etc/ssl/certs
mount -t tmpfs none /run
mkdir -p /run/systemd/resolve /run/systemd/resolved.conf.d
chown systemd-resolve: /run/systemd/resolve
printf '[Resolve]\nDNS=192.0.2.1:853\nDNSOverTLS=yes\nDomains=~consul\n' >/run/systemd/resolved.conf.d/muster.conf
chmod -R a+rX /run/systemd
"$binary" >"$tmp/resolved.log" 2>&1 &
pids+=($!)
is 'a name by DNSOverTLS=yes' 127.0.0.1 dig @127.0.0.53 +short +tries=1 +time=2 api.service.consul
kill "${pids[-1]}"
wait "${pids[-1]}" || true
unset 'pids[-1]'
# The same, validating, with the files of "muster resolver apply" for an agent that signs.
"$muster" dnssec enable >/dev/null
mkdir "$tmp/host"
"$muster" resolver apply -root "$tmp/host" -with resolved -dns-addr 192.0.2.1 -dns-tls-name localhost >"$tmp/apply.log" 2>&1 || fail 'muster resolver apply'
mkdir /run/dnssec-trust-anchors.d
cp "$tmp/host/etc/dnssec-trust-anchors.d/muster.positive" /run/dnssec-trust-anchors.d
cp "$tmp/host/etc/systemd/resolved.conf.d/muster.conf" /run/systemd/resolved.conf.d
printf '[Resolve]\nDNSSEC=yes\n' >/run/systemd/resolved.conf.d/strict.conf
chmod -R a+rX /run/systemd /run/dnssec-trust-anchors.d
"$binary" >"$tmp/resolved.log" 2>&1 &
pids+=($!)
is 'a signed name by DNSSEC=yes' 'qr rd ra ad' dig @127.0.0.53 +dnssec +tries=1 +time=2 api.service.consul
! grep -i 'trust anchor.*line\|ignoring line' "$tmp/resolved.log" || fail 'systemd-resolved reads the trust anchors'

echo '-- new certificates'
cp "$tmp/new/dns.pem" "$tmp/new/dns-key.pem" "$tmp/conf"
"$muster" reload >/dev/null
is 'are shown over QUIC after a reload' 127.0.0.1 doq new localhost +short api.service.consul
is 'are shown after a reload' 127.0.0.1 kdig @127.0.0.1 +tls-ca="$tmp/new/ca.pem" +tls-hostname=localhost +timeout=2 +retry=0 +short api.service.consul
echo 'encrypted passed'
