# shellcheck shell=bash disable=SC2034,SC2154 # part of run.sh
# What every resolver must get right.

checks() { # with dig
  expect 'api A: the healthy instances' "NOERROR $api" answer api.service.consul
  expect 'api A over TCP' "NOERROR $api" answer +tcp api.service.consul
  expect 'api A without EDNS' "NOERROR $api" answer +noedns api.service.consul
  expect 'mixed case' "NOERROR $api" answer aPi.SeRvIcE.cOnSuL
  expect 'tag' "NOERROR $api" answer v1.api.service.consul
  expect 'datacenter' "NOERROR $api" answer api.service.dc1.consul
  expect 'RFC 2782 SRV' 'NOERROR 1 1 8080 0a4d000b.addr.dc1.consul. 1 1 8080 0a4d000c.addr.dc1.consul.' answer _api._tcp.service.consul SRV
  expect 'large SRV set is complete' "NOERROR $big_srv" answer big.service.consul SRV
  expect 'large SRV set without EDNS' "NOERROR $big_srv" answer +noedns big.service.consul SRV
  expect 'large A set is complete' "NOERROR $big" answer big.service.consul
  expect 'SRV target' 'NOERROR 10.77.1.60' answer 0a4d013c.addr.dc1.consul
  expect 'node A' 'NOERROR 10.77.0.5' answer rack1.node.consul
  expect 'PTR of an instance' 'NOERROR api.service.dc1.consul.' answer -x 10.77.0.11
  expect 'PTR of a node' 'NOERROR rack1.node.dc1.consul.' answer -x 10.77.0.5
  aliases ''
  negatives ''
  failover answer
}
# aliases SUFFIX: checks an instance whose address is a host name. A name with a CNAME has no other records (RFC 2181
# section 10.1). A resolver that has seen the CNAME, for example through QNAME minimisation, sends no SRV query.
# Consul's clients expect both at NAME.service, so only the names of RFC 2782 work everywhere.
aliases() {
  local expect_srv=(expect)
  [ "$who" = muster ] || expect_srv=(expect_known_fault 'muster returns a CNAME and a SRV for one name')
  expect "alias A$1" 'NOERROR 198.51.100.7' answer alias.service.consul
  "${expect_srv[@]}" "alias SRV$1" 'NOERROR 1 1 5432 db.example.net.' answer alias.service.consul SRV
  expect "alias RFC 2782 SRV$1" 'NOERROR 1 1 5432 db.example.net.' answer _alias._tcp.service.consul SRV
  expect "alias AAAA$1" 'NOERROR' answer alias.service.consul AAAA
}
negatives() { # SUFFIX: a missing name or type must not hide its neighbours
  expect "empty name is NXDOMAIN$1" 'NXDOMAIN' answer empty.service.consul
  expect "tag of an empty name is NXDOMAIN$1" 'NXDOMAIN' answer v1.empty.service.consul
  expect "IPv4-only: AAAA is NODATA$1" 'NOERROR' answer v4only.service.consul AAAA
  expect "IPv4-only: A after AAAA$1" 'NOERROR 10.77.2.1 10.77.2.2' answer v4only.service.consul
  expect "IPv4-only: AAAA after A$1" 'NOERROR' answer v4only.service.consul AAAA
  expect "unknown name is NXDOMAIN$1" 'NXDOMAIN' answer nothing.service.consul
  expect "name below an unknown one$1" 'NXDOMAIN' answer a.b.nothing.service.consul
  expect "sibling of an unknown name$1" "NOERROR $api" answer api.service.consul
  expect "unknown tag is NXDOMAIN$1" 'NXDOMAIN' answer v9.api.service.consul
  expect "name above an unknown tag$1" "NOERROR $api" answer api.service.consul
  expect "known tag beside it$1" "NOERROR $api" answer v1.api.service.consul
  local above
  for above in consul service.consul node.consul dc1.consul addr.dc1.consul _tcp.service.consul; do
    expect "$above exists$1" 'NOERROR' answer "$above" TXT
  done
  expect "SRV target below empty names$1" 'NOERROR 10.77.1.7' answer 0a4d0107.addr.dc1.consul
  expect "RFC 2782 below empty names$1" 'NOERROR 1 1 80 0a4d0201.addr.dc1.consul. 1 1 80 0a4d0202.addr.dc1.consul.' answer _v4only._tcp.service.consul SRV
  expect "unknown node is NXDOMAIN$1" 'NXDOMAIN' answer rack9.node.consul
  expect "sibling of an unknown node$1" 'NOERROR 10.77.0.5' answer rack1.node.consul
  expect "unknown address is NXDOMAIN$1" 'NXDOMAIN' answer -x 10.77.200.1
  expect "77.10.in-addr.arpa exists$1" 'NOERROR' answer 77.10.in-addr.arpa PTR
  expect "sibling of an unknown address$1" 'NOERROR api.service.dc1.consul.' answer -x 10.77.0.12
}
failover() { # COMMAND...: a change in muster's answers must pass through the resolver
  local ok='NOERROR ' none='NXDOMAIN'
  [ "$1" = answer ] || ok='' none='not found'
  stop "$backend_pid"
  await_agents 'NOERROR 10.77.0.11' api.service.consul
  expect_change 'api after its backend stopped' "${ok}10.77.0.11" "$@" api.service.consul
  start_backend
  await_agents "NOERROR $api" api.service.consul
  expect_change 'api after its backend restarted' "$ok$api" "$@" api.service.consul
  heartbeat pass
  await_agents 'NOERROR 10.77.3.1' empty.service.consul
  expect_change 'service gains a healthy instance' "${ok}10.77.3.1" "$@" empty.service.consul
  heartbeat fail
  await_agents 'NXDOMAIN' empty.service.consul
  expect_change 'service loses its last healthy instance' "$none" "$@" empty.service.consul
}
getent_checks() { # with getaddrinfo
  expect 'api' "$api" lookup ahosts api.service.consul
  expect 'api, IPv4' "$api" lookup ahostsv4 api.service.consul
  expect 'search list' "$api" lookup ahosts api
  expect 'mixed case' "$api" lookup ahosts aPi.SeRvIcE.cOnSuL
  expect 'large A set is complete' "$big" lookup ahosts big.service.consul
  expect 'name outside the zone' '198.51.100.7' lookup ahosts db.example.net
  expect 'node' '10.77.0.5' lookup ahosts rack1.node.consul
  expect 'PTR of an instance' 'api.service.dc1.consul' lookup hosts 10.77.0.11
  expect 'PTR of a node' 'rack1.node.dc1.consul' lookup hosts 10.77.0.5
  getent_aliases ''
  getent_negatives ''
  failover lookup ahosts
}
getent_aliases() { expect "alias$1" '198.51.100.7' lookup ahosts alias.service.consul; }
getent_negatives() {
  expect "empty name$1" 'not found' lookup ahosts empty.service.consul
  expect "IPv4-only, mapped for IPv6$1" '::ffff:10.77.2.1 ::ffff:10.77.2.2' lookup ahostsv6 v4only.service.consul
  expect "IPv4-only, both families$1" '10.77.2.1 10.77.2.2' lookup ahosts v4only.service.consul
  expect "unknown name$1" 'not found' lookup ahosts nothing.service.consul
  expect "sibling of an unknown name$1" "$api" lookup ahosts api.service.consul
  expect "unknown address$1" 'not found' lookup hosts 10.77.200.1
  expect "sibling of an unknown address$1" 'api.service.dc1.consul' lookup hosts 10.77.0.12
}
