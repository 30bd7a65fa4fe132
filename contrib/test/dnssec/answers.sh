# shellcheck shell=bash disable=SC2034,SC2154 # one script with contrib/test/dnssec/run.sh
# Every kind of answer, as each validator sees it.

# CODE NAME TYPE, and what it is.
kinds() {
  cat <<'KINDS'
NOERROR web.service.consul A addresses
NOERROR web.service.consul AAAA no records of the type
NOERROR web.service.consul SRV with additional records
NOERROR v1.web.service.consul A by tag
NOERROR _web._tcp.service.consul SRV of RFC 2782
NOERROR alias.service.consul A an alias within the zone
NOERROR alias.service.consul AAAA an alias to a name without records of the type
NOERROR www.consul A a static alias
NOERROR mail.consul MX a static record
NOERROR ns1.node.consul A a node
NOERROR 0a160001.addr.dc1.consul A an address in the name
NOERROR consul SOA the zone
NOERROR consul NS its name servers
NOERROR consul DNSKEY its keys
NOERROR service.consul A a name with names below it
NXDOMAIN none.service.consul A an unknown service
NXDOMAIN a.b.none.service.consul A a name below one
NXDOMAIN gone.consul A an alias to an unknown name
NOERROR 1.0.22.10.in-addr.arpa PTR an address
NXDOMAIN 9.0.22.10.in-addr.arpa PTR an unknown address
KINDS
}

answers() {
  local code name type what want
  while read -r code name type what; do
    want='; fully validated'
    case $what in 'no records'* | 'a name with names'* | 'an unknown'* | 'a name below'*) want='; negative response, fully validated' ;; esac
    is "unbound: $what" "$code secure" "$(resolver 5301 "$name" "$type")"
    is "unbound by a client agent: $what" "$code secure" "$(resolver 5303 "$name" "$type")"
    is "BIND: $what" "$code secure" "$(resolver 5311 "$name" "$type")"
    [ "$type" != DNSKEY ] || continue
    is "unbound, changed: $what" SERVFAIL "$(resolver 5302 "$name" "$type")"
    is "BIND, changed: $what" SERVFAIL "$(resolver 5312 "$name" "$type")"
    [[ $what != *'alias to'* ]] || continue # delv looks at the alias alone
    is "delv: $what" "$want" "$(validates $server "$name" "$type")"
    is "delv, changed: $what" 'resolution failed' "$(validates $proxy "$name" "$type")"
  done < <(kinds)
  echo "every kind of answer: $passed checks passed"
}

# without_server: a client agent goes on with the signatures that it keeps.
without_server() {
  kill -STOP "$server_pid"
  is 'client agent without a server: a kept answer' 'NOERROR secure' "$(resolver 5303 web.service.consul A)"
  is 'client agent without a server: a new name' SERVFAIL "$(asks_signed $client new.service.consul A)"
  kill -CONT "$server_pid"
  within 20 NXDOMAIN asks_signed $client new.service.consul A || is 'client agent: a new name later' NXDOMAIN "$got"
}
asks_signed() { dig "@$1" -p 8600 +dnssec +noall +comments +time=4 +tries=1 "$2" "$3" | grep -o 'status: [A-Z]*' | cut -d' ' -f2; }
