# shellcheck shell=bash disable=SC2034,SC2154 # one script with contrib/test/dnssec/run.sh
# What validates: delv asks muster itself, unbound and BIND are asked. Each has the anchors of "muster dnssec ds".

# changing_proxy passes queries on by UDP and changes one octet of each reply: the last of an IPv4 address, or else of a signature.
# Keys pass unchanged: the change is to be noticed, not the lack of a key.
changing_proxy() {
  cat >"$tmp/proxy.py" <<'PYTHON'
import socket, struct, sys
own, server = (sys.argv[1], 8600), (sys.argv[2], 8600)
listening = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
listening.bind(own)

def after_name(message, at):
    while message[at]:
        if message[at] >= 0xC0:
            return at + 2
        at += 1 + message[at]
    return at + 1

while True:
    query, client = listening.recvfrom(4096)
    asking = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    asking.settimeout(3)
    asking.sendto(query, server)
    try:
        reply = bytearray(asking.recv(65535))
    except socket.timeout:
        continue
    finally:
        asking.close()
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
    listening.sendto(reply, client)
PYTHON
  run proxy python3 "$tmp/proxy.py" "$proxy" "$server"
}

start_validators() {
  changing_proxy
  { echo 'trust-anchors {'; "$muster" dnssec ds -for bind; echo '};'; } >"$tmp/anchors.conf"
  unbound_at 5301 $server "$("$muster" dnssec ds -for unbound)"
  unbound_at 5302 $proxy "$("$muster" dnssec ds -for unbound)"
  unbound_at 5303 $client "$("$muster" dnssec ds -for unbound)"
  named_at 5311 $server
  named_at 5312 $proxy
  local port
  for port in 5301 5303 5311; do
    within 20 'NOERROR secure' resolver $port web.service.consul A || { echo "FAIL: the validator at port $port says $got"; failed=$((failed + 1)); }
  done
}

unbound_at() { # unbound_at PORT SERVER ANCHORS
  cat >"$tmp/unbound-$1.conf" <<CONF
server:
  directory: "$tmp"
  chroot: ""
  username: ""
  pidfile: ""
  use-syslog: no
  val-log-level: 2
  num-threads: 1
  interface: $resolvers@$1
  do-not-query-localhost: no
  cache-max-negative-ttl: 0
  private-address: 10.0.0.0/8
  private-domain: "consul"
  local-zone: "10.in-addr.arpa" nodefault
  module-config: "validator iterator"
$3
stub-zone:
  name: "consul"
  stub-addr: $2@8600
stub-zone:
  name: "10.in-addr.arpa"
  stub-addr: $2@8600
remote-control:
  control-enable: no
CONF
  run "unbound-$1" unbound -d -c "$tmp/unbound-$1.conf"
}

# planned_unbound asks the server as "muster resolver apply" has it, below a directory.
planned_unbound() {
  local root=$tmp/host
  local plan=(-root "$root" -with unbound -dns-addr "$server:8600")
  mkdir -p "$root/etc/unbound/unbound.conf.d"
  cat >"$root/etc/unbound/unbound.conf" <<CONF
server:
  directory: "$root"
  chroot: ""
  username: ""
  pidfile: ""
  use-syslog: no
  num-threads: 1
  interface: $resolvers@5331
  private-address: 10.0.0.0/8
  module-config: "validator iterator"
include-toplevel: "$root/etc/unbound/unbound.conf.d/*.conf"
remote-control:
  control-enable: no
CONF
  "$muster" resolver apply "${plan[@]}" >"$tmp/apply.log" 2>&1 || is 'muster resolver apply' 0 "$?: $(cat "$tmp/apply.log")"
  run unbound-5331 unbound -d -c "$root/etc/unbound/unbound.conf"
  within 20 'NOERROR secure' resolver 5331 web.service.consul A || is 'unbound as muster sets it up' 'NOERROR secure' "$got"
  is 'unbound as muster sets it up: an address' 'NOERROR secure' "$(resolver 5331 1.0.22.10.in-addr.arpa PTR)"
  is 'muster resolver check, of changed answers' 1 \
    "$("$muster" resolver check "${plan[@]}" -at $resolvers:5302 web.service.consul | grep -c "5302 validates, and rejects muster's answer: \"muster resolver apply\"")"
}

named_at() { # named_at PORT SERVER: with contrib/bind/consul.conf and reverse.conf, and without options.conf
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
  run "named-$1" named -g -n 1 -c "$tmp/named-$1/named.conf"
}

# resolver PORT NAME TYPE: "RCODE secure", or without the word if the resolver did not validate the answer.
resolver() {
  dig "@$resolvers" -p "$1" +noall +comments +dnssec +time=3 +tries=1 "$2" "$3" |
    awk '/status:/ { match($0, /status: [A-Z]+/); code = substr($0, RSTART + 8, RLENGTH - 8) } /^;; flags:/ { split($0, f, ";"); secure = f[3] ~ / ad/ } END { print code (secure ? " secure" : "") }'
}

# validates ADDRESS NAME TYPE: what delv says of the answer of the name server there.
validates() {
  local zone=consul
  [[ $2 != *.arpa ]] || zone=10.in-addr.arpa
  delv "@$1" -p 8600 -a "$tmp/anchors.conf" "+root=$zone" "$2" "$3" 2>&1 | grep -v 'resolution failed: ncache' |
    grep -oE '^; (negative response, )?fully validated|resolution failed' | sort -ru | sed -n 1p
}
