#!/usr/bin/env bash
# Queries muster over TLS, HTTPS and QUIC with kdig, curl, and systemd-resolved with DNSOverTLS=yes.
# Usage: contrib/test/encrypted.sh [MUSTER-BINARY]. Needs root.
. "$(dirname "$0")/lib.sh"
export LC_ALL=C
require kdig:knot-dnsutils dig:bind9-dnsutils curl:curl ip:iproute2 openssl:openssl
setup "$@"
. "$repo/contrib/test/lib/resolved.sh"
unpack_resolved
isolate --net --mount || fail 'this machine allows no namespaces'
prepare_resolved

# expect WHAT TEXT COMMAND...: the command's output must contain TEXT.
expect() { await_match 30 "$1" "*$(printf %q "$2")*" "${@:3}"; }

certificates() { # DIR: creates a CA and a certificate for the agent
  mkdir -p "$tmp/$1"
  (cd "$tmp/$1" && "$MUSTER" tls ca create >/dev/null && "$MUSTER" tls cert create -client -additional-ipaddress 192.0.2.1 >/dev/null)
  mv "$tmp/$1"/muster-agent-ca.pem "$tmp/$1/ca.pem"
  mv "$tmp/$1"/dc1-client-consul-0.pem "$tmp/$1/dns.pem"
  mv "$tmp/$1"/dc1-client-consul-0-key.pem "$tmp/$1/dns-key.pem"
}
certificates old
certificates new
mkdir "$tmp/conf"
cp "$tmp/old/dns.pem" "$tmp/old/dns-key.pem" "$tmp/conf"
# Plaintext DNS is off, so every answer is encrypted.
cat >"$tmp/conf/muster.json" <<JSON
{
  "node_name": "ns1", "client_addr": "127.0.0.1", "addresses": {"dns": "192.0.2.1 127.0.0.1"},
  "ports": {"dns": -1, "dns_tls": 853, "dns_https": 443, "dns_quic": 853},
  "tls": {"dns": {"cert_file": "$tmp/conf/dns.pem", "key_file": "$tmp/conf/dns-key.pem"}},
  "services": [{"name": "api", "address": "127.0.0.1", "port": 8500}]
}
JSON
spawn muster "$MUSTER" agent -dev -config-dir "$tmp/conf"

step 'kdig'
dot() { kdig @127.0.0.1 +tls-ca="$tmp/old/ca.pem" +tls-hostname=localhost +timeout=2 +retry=0 "$@"; }
expect 'DNS over TLS' 127.0.0.1 dot +short api.service.consul
expect 'replies to padded queries have 468 octets' 'Received 468 B' dot +padding api.service.consul
expect 'no such name is NXDOMAIN' 'status: NXDOMAIN' dot nothing.service.consul
expect 'DNS over HTTPS by POST' 127.0.0.1 dot +https +short api.service.consul
expect 'DNS over HTTPS by GET' 127.0.0.1 dot +https-get +short api.service.consul
expect 'a certificate for another name is refused' 'Error in the certificate' kdig @127.0.0.1 +tls-ca="$tmp/old/ca.pem" +tls-hostname=other.example +timeout=2 +retry=0 api.service.consul
# kdig 3.2 crashes if a TLS option follows +quic.
doq() { kdig @127.0.0.1 +tls-ca="$tmp/$1/ca.pem" +tls-hostname="$2" +quic +timeout=2 +retry=0 "${@:3}"; }
expect 'DNS over QUIC' 'QUIC session' doq old localhost api.service.consul
expect 'replies to padded queries have 468 octets over QUIC' 'Received 468 B' doq old localhost api.service.consul
expect 'no such name is NXDOMAIN over QUIC' 'status: NXDOMAIN' doq old localhost nothing.service.consul
expect 'a certificate for another name is refused over QUIC' 'ERROR' doq old other.example api.service.consul
expect 'resolver.arpa advertises HTTPS' 'alpn=h2 port=443' dot +short _dns.resolver.arpa SVCB
expect 'resolver.arpa advertises QUIC' 'alpn=doq port=853' dot +short _dns.resolver.arpa SVCB

step 'curl'
expect 'curl resolves a name with --doh-url' '"ns1"' curl -sS --cacert "$tmp/old/ca.pem" --doh-url https://localhost/dns-query http://api.service.consul:8500/v1/agent/self
expect 'the DoH port serves no API' '404 0' curl -sS -o /dev/null -w '%{http_code} %{size_download}' --cacert "$tmp/old/ca.pem" https://localhost/v1/agent/self

step 'muster query'
expect 'over TLS' 'NOERROR' "$MUSTER" query -tls -ca-file "$tmp/old/ca.pem" api.service.consul
expect 'over HTTPS' 'NOERROR' "$MUSTER" query -https -ca-file "$tmp/old/ca.pem" api.service.consul
expect 'over QUIC' '(quic)' "$MUSTER" query -quic -ca-file "$tmp/old/ca.pem" api.service.consul
expect 'an unknown CA is refused' 'unknown authority' "$MUSTER" query -tls api.service.consul

step 'systemd-resolved'
# systemd-resolved uses the system's trust store.
mkdir "$tmp/trusted"
cp "$tmp/old/ca.pem" "$tmp/trusted/ca-certificates.crt"
cp "$tmp/old/ca.pem" "$tmp/trusted/$(openssl x509 -noout -hash -in "$tmp/old/ca.pem").0"
chmod -R a+rX "$tmp/trusted"
mkdir -p /etc/ssl/certs
mount --bind "$tmp/trusted" /etc/ssl/certs
printf '[Resolve]\nDNS=192.0.2.1:853\nDNSOverTLS=yes\nDomains=~consul\n' >/run/systemd/resolved.conf.d/muster.conf
chmod -R a+rX /run/systemd
spawn resolved "$resolved_binary"
expect 'a name with DNSOverTLS=yes' 127.0.0.1 dig @127.0.0.53 +short +tries=1 +time=2 api.service.consul
stop $!
# The same with DNSSEC validation, using the files that "muster resolver apply" writes.
"$MUSTER" dnssec enable >/dev/null
mkdir "$tmp/host"
"$MUSTER" resolver apply -root "$tmp/host" -with resolved -dns-addr 192.0.2.1 -dns-tls-name localhost >"$tmp/apply.log" 2>&1 || fail 'muster resolver apply'
mkdir /run/dnssec-trust-anchors.d
cp "$tmp/host/etc/dnssec-trust-anchors.d/muster.positive" /run/dnssec-trust-anchors.d
cp "$tmp/host/etc/systemd/resolved.conf.d/muster.conf" /run/systemd/resolved.conf.d
printf '[Resolve]\nDNSSEC=yes\n' >/run/systemd/resolved.conf.d/strict.conf
chmod -R a+rX /run/systemd /run/dnssec-trust-anchors.d
spawn resolved-validating "$resolved_binary"
expect 'a signed name with DNSSEC=yes' 'qr rd ra ad' dig @127.0.0.53 +dnssec +tries=1 +time=2 api.service.consul
has_no -i 'trust anchor.*line\|ignoring line' "$tmp/resolved-validating.log" || fail 'systemd-resolved rejects the trust anchors'

step 'new certificates'
cp "$tmp/new/dns.pem" "$tmp/new/dns-key.pem" "$tmp/conf"
"$MUSTER" reload >/dev/null
expect 'a reload replaces the QUIC certificate' 127.0.0.1 doq new localhost +short api.service.consul
expect 'a reload replaces the TLS certificate' 127.0.0.1 kdig @127.0.0.1 +tls-ca="$tmp/new/ca.pem" +tls-hostname=localhost +timeout=2 +retry=0 +short api.service.consul
echo 'encrypted passed'
