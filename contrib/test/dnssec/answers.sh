# shellcheck shell=bash disable=SC2034,SC2154 # part of run.sh
# Every kind of answer, as each validator sees it.

# cases prints RCODE NAME TYPE DESCRIPTION.
cases() {
  cat <<'CASES'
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
CASES
}

test_answers() {
  local code name type what want
  while read -r code name type what; do
    want='; fully validated'
    case $what in 'no records'* | 'a name with names'* | 'an unknown'* | 'a name below'*) want='; negative response, fully validated' ;; esac
    check "unbound: $what" "$code secure" "$(validate 5301 "$name" "$type")"
    check "unbound by a client agent: $what" "$code secure" "$(validate 5303 "$name" "$type")"
    check "BIND: $what" "$code secure" "$(validate 5311 "$name" "$type")"
    [ "$type" != DNSKEY ] || continue
    check "unbound, corrupted: $what" SERVFAIL "$(validate 5302 "$name" "$type")"
    check "BIND, corrupted: $what" SERVFAIL "$(validate 5312 "$name" "$type")"
    [[ $what != *'alias to'* ]] || continue # delv validates only the alias
    check "delv: $what" "$want" "$(delv_verdict "$server" "$name" "$type")"
    check "delv, corrupted: $what" 'resolution failed' "$(delv_verdict "$proxy" "$name" "$type")"
  done < <(cases)
  echo "every kind of answer: $passed checks passed"
}

# A client agent decides the records, also with DO. The server signs them unless only the client has them.
test_client_settings() {
  check 'client agent: only_passing' 10.22.1.1 "$(dig "@$client" -p 8600 +short +dnssec db.service.consul A | grep -v '^A ')"
  check 'client agent: only_passing validates' 'NOERROR secure' "$(validate 5303 db.service.consul A)"
  check 'client agent: its own record' 10.22.9.9 "$(dig "@$client" -p 8600 +short +dnssec own.consul A)"
  check 'client agent: doctor names its own record' own.consul "$("$MUSTER" doctor -http-addr "$client:8500" | grep -o own.consul)"
}

# A client agent without a server answers everything: with its saved signatures, or else unsigned.
test_without_server() {
  kill -STOP "$server_pid"
  check 'client agent without a server: a cached answer' 'NOERROR secure' "$(validate 5303 web.service.consul A)"
  check 'client agent without a server: a new name' NXDOMAIN "$(rcode "$client" +dnssec new.service.consul A)"
  kill -CONT "$server_pid"
  check_within 20 'client agent: a new name later' 1 signatures "$client" new.service.consul
  kill "$client_pid"
  wait "$client_pid"
  kill -STOP "$server_pid"
  start_client
  check 'client agent, restarted without a server' '; fully validated' "$(delv_verdict "$client" web.service.consul A)"
  kill -CONT "$server_pid"
  is 1 signatures "$client" newest.service.consul
}

# signatures ADDRESS NAME: prints how many signatures the SOA record of a negative answer has.
signatures() { dig "@$1" -p 8600 +noall +authority +dnssec "$2" | grep -c 'RRSIG.SOA'; }
