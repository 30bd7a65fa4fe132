# shellcheck shell=bash disable=SC2034,SC2154 # part of run.sh
# The validators: delv queries muster directly, unbound and BIND are resolvers. All use the anchors of "muster dnssec ds".

# start_proxy relays UDP queries and flips one bit of each reply: the last of an IPv4 address, or else of a signature.
# DNSKEY replies pass unchanged, so that validation fails because of the change and not for lack of a key.
start_proxy() {
  cat >"$tmp/proxy.py" <<'PYTHON'
import socket, struct, sys
own, server = (sys.argv[1], 8600), (sys.argv[2], 8600)
listener = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
listener.bind(own)

def after_name(message, at):
    while message[at]:
        if message[at] >= 0xC0:
            return at + 2
        at += 1 + message[at]
    return at + 1

while True:
    query, client = listener.recvfrom(4096)
    upstream = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    upstream.settimeout(3)
    upstream.sendto(query, server)
    try:
        reply = bytearray(upstream.recv(65535))
    except socket.timeout:
        continue
    finally:
        upstream.close()
    answers, authority = struct.unpack("!HH", reply[6:10])
    at = after_name(reply, 12)
    qtype, = struct.unpack("!H", reply[at:at + 2])
    at += 4
    last = {}
    for _ in range(answers + authority):
        at = after_name(reply, at)
        rtype, = struct.unpack("!H", reply[at:at + 2])
        at += 10 + struct.unpack("!H", reply[at + 8:at + 10])[0]
        last[rtype] = at - 1
    changed = last.get(1, last.get(46))
    if qtype != 48 and changed:
        reply[changed] ^= 1
    listener.sendto(reply, client)
PYTHON
  spawn proxy python3 "$tmp/proxy.py" "$proxy" "$server"
}

start_validators() {
  start_proxy
  is NOERROR rcode "$proxy" web.service.consul A
  { echo 'trust-anchors {'; "$MUSTER" dnssec ds -for bind; echo '};'; } >"$tmp/anchors.conf"
  start_unbound 5301 "$server" "$("$MUSTER" dnssec ds -for unbound)"
  start_unbound 5302 "$proxy" "$("$MUSTER" dnssec ds -for unbound)"
  start_unbound 5303 "$client" "$("$MUSTER" dnssec ds -for unbound)"
  start_named 5311 "$server"
  start_named 5312 "$proxy"
  local port
  for port in 5301 5303 5311; do check_within 30 "the validator at port $port starts" 'NOERROR secure' validate $port web.service.consul A; done
  for port in 5302 5312; do check_within 30 "the validator at port $port starts" SERVFAIL validate $port web.service.consul A; done
}

# unbound_conf DIRECTORY PORT: prints the beginning of a validating unbound's configuration. It ends within "server:".
unbound_conf() {
  cat <<CONF
remote-control:
  control-enable: no
server:
  directory: "$1"
  chroot: ""
  username: ""
  pidfile: ""
  use-syslog: no
  num-threads: 1
  interface: $resolvers@$2
  module-config: "validator iterator"
CONF
}

# apply_unbound PORT LINES: gives the root directory $tmp/host-PORT an unbound with these lines, and runs "muster resolver apply" on it.
apply_unbound() {
  local root=$tmp/host-$1
  mkdir -p "$root/etc/unbound/unbound.conf.d"
  cat >"$root/etc/unbound/unbound.conf" <<CONF
$(unbound_conf "$root" "$1")
$2
include-toplevel: "$root/etc/unbound/unbound.conf.d/*.conf"
CONF
  "$MUSTER" resolver apply -root "$root" -with unbound -dns-addr "$server:8600" >"$tmp/apply.log" 2>&1 ||
    check 'muster resolver apply' 0 "$?: $(cat "$tmp/apply.log")"
}

start_unbound() { # PORT SERVER ANCHORS
  cat >"$tmp/unbound-$1.conf" <<CONF
$(unbound_conf "$tmp" "$1")
  val-log-level: 2
  do-not-query-localhost: no
  cache-max-negative-ttl: 0
  private-address: 10.0.0.0/8
  private-domain: "consul"
  local-zone: "10.in-addr.arpa" nodefault
$3
stub-zone:
  name: "consul"
  stub-addr: $2@8600
stub-zone:
  name: "10.in-addr.arpa"
  stub-addr: $2@8600
CONF
  spawn "unbound-$1" unbound -d -c "$tmp/unbound-$1.conf"
}

# Tests an unbound that "muster resolver apply" has configured below a root directory.
test_resolver_apply() {
  local root=$tmp/host-5331
  local plan=(-root "$root" -with unbound -dns-addr "$server:8600")
  apply_unbound 5331 'private-address: 10.0.0.0/8'
  spawn unbound-5331 unbound -d -c "$root/etc/unbound/unbound.conf"
  check_within 20 'unbound as muster sets it up' 'NOERROR secure' validate 5331 web.service.consul A
  check 'unbound as muster sets it up: an address' 'NOERROR secure' "$(validate 5331 1.0.22.10.in-addr.arpa PTR)"
  check 'muster resolver check, with corrupted answers' 1 \
    "$("$MUSTER" resolver check "${plan[@]}" -at "$resolvers:5302" web.service.consul | grep -c "5302 validates, and rejects muster's answer: \"muster resolver apply\"")"
}

start_named() { # PORT SERVER: with contrib/bind/consul.conf and reverse.conf, and without options.conf
  mkdir -p "$tmp/named-$1"
  sed "s/127.0.0.1 port 8600/$2 port 8600/" contrib/bind/consul.conf contrib/bind/reverse.conf >"$tmp/named-$1/zones.conf"
  cat >"$tmp/named-$1/named.conf" <<CONF
options {
  directory "$tmp/named-$1";
  listen-on port $1 { $resolvers; };
  listen-on-v6 { none; };
  pid-file none;
  session-keyfile none;
  recursion yes;
  dnssec-validation yes;
};
controls { };
include "$tmp/anchors.conf";
include "$tmp/named-$1/zones.conf";
CONF
  spawn "named-$1" named -g -n 1 -c "$tmp/named-$1/named.conf"
}

# validate PORT NAME TYPE: prints the response code of a resolver, followed by "secure" if it validated the answer.
validate() {
  dig "@$resolvers" -p "$1" +noall +comments +dnssec +time=3 +tries=1 "$2" "$3" |
    awk '/status:/ { match($0, /status: [A-Z]+/); code = substr($0, RSTART + 8, RLENGTH - 8) } /^;; flags:/ { split($0, f, ";"); secure = f[3] ~ / ad/ } END { print code (secure ? " secure" : "") }'
}

# delv_verdict ADDRESS NAME TYPE: prints the result of delv's validation of a name server's answer.
delv_verdict() {
  local zone=consul
  [[ $2 != *.arpa ]] || zone=10.in-addr.arpa
  delv "@$1" -p 8600 -a "$tmp/anchors.conf" "+root=$zone" "$2" "$3" 2>&1 | grep -v 'resolution failed: ncache' |
    grep -oE '^; (negative response, )?fully validated|resolution failed' | sort -ru | sed -n 1p
}
