# shellcheck shell=bash disable=SC2034,SC2154 # one script with contrib/test/downstreams/run.sh
# What every resolver must get right.

checks() { # by dig
  is 'api A: the healthy instances' "NOERROR $api" answer api.service.consul
  is 'api A by TCP' "NOERROR $api" answer +tcp api.service.consul
  is 'api A without EDNS' "NOERROR $api" answer +noedns api.service.consul
  is 'mixed case' "NOERROR $api" answer aPi.SeRvIcE.cOnSuL
  is 'tag' "NOERROR $api" answer v1.api.service.consul
  is 'datacenter' "NOERROR $api" answer api.service.dc1.consul
  is 'RFC 2782 SRV' 'NOERROR 1 1 8080 0a4d000b.addr.dc1.consul. 1 1 8080 0a4d000c.addr.dc1.consul.' answer _api._tcp.service.consul SRV
  is 'large SRV set arrives whole' "NOERROR $big_srv" answer big.service.consul SRV
  is 'large SRV set without EDNS' "NOERROR $big_srv" answer +noedns big.service.consul SRV
  is 'large A set arrives whole' "NOERROR $big" answer big.service.consul
  is 'SRV target' 'NOERROR 10.77.1.60' answer 0a4d013c.addr.dc1.consul
  is 'node A' 'NOERROR 10.77.0.5' answer rack1.node.consul
  is 'PTR of an instance' 'NOERROR api.service.dc1.consul.' answer -x 10.77.0.11
  is 'PTR of a node' 'NOERROR rack1.node.dc1.consul.' answer -x 10.77.0.5
  aliases ''
  negatives ''
  failover answer
}
# aliases SUFFIX: of an instance whose address is a host name. A name with a CNAME has nothing else (RFC 2181
# section 10.1): a resolver that learns of it, be it by the A question of QNAME minimisation, asks for no SRV.
# Consul's clients expect both at NAME.service, so the names of RFC 2782 are the ones that work everywhere.
aliases() {
  local by=(is)
  [ "$who" = muster ] || by=(fault 'muster gives a CNAME and a SRV for one name')
  is "alias A$1" 'NOERROR 198.51.100.7' answer alias.service.consul
  "${by[@]}" "alias SRV$1" 'NOERROR 1 1 5432 db.example.net.' answer alias.service.consul SRV
  is "alias RFC 2782 SRV$1" 'NOERROR 1 1 5432 db.example.net.' answer _alias._tcp.service.consul SRV
  is "alias AAAA$1" 'NOERROR' answer alias.service.consul AAAA
}
negatives() { # negatives SUFFIX: that a name or type is not there must not hide its neighbours
  is "empty name is NXDOMAIN$1" 'NXDOMAIN' answer empty.service.consul
  is "tag of an empty name is NXDOMAIN$1" 'NXDOMAIN' answer v1.empty.service.consul
  is "IPv4-only: AAAA is NODATA$1" 'NOERROR' answer v4only.service.consul AAAA
  is "IPv4-only: A after AAAA$1" 'NOERROR 10.77.2.1 10.77.2.2' answer v4only.service.consul
  is "IPv4-only: AAAA after A$1" 'NOERROR' answer v4only.service.consul AAAA
  is "unknown name is NXDOMAIN$1" 'NXDOMAIN' answer nothing.service.consul
  is "name below an unknown one$1" 'NXDOMAIN' answer a.b.nothing.service.consul
  is "sibling of an unknown name$1" "NOERROR $api" answer api.service.consul
  is "unknown tag is NXDOMAIN$1" 'NXDOMAIN' answer v9.api.service.consul
  is "name above an unknown tag$1" "NOERROR $api" answer api.service.consul
  is "known tag beside it$1" "NOERROR $api" answer v1.api.service.consul
  local above
  for above in consul service.consul node.consul dc1.consul addr.dc1.consul _tcp.service.consul; do
    is "$above exists$1" 'NOERROR' answer "$above" TXT
  done
  is "SRV target below empty names$1" 'NOERROR 10.77.1.7' answer 0a4d0107.addr.dc1.consul
  is "RFC 2782 below empty names$1" 'NOERROR 1 1 80 0a4d0201.addr.dc1.consul. 1 1 80 0a4d0202.addr.dc1.consul.' answer _v4only._tcp.service.consul SRV
  is "unknown node is NXDOMAIN$1" 'NXDOMAIN' answer rack9.node.consul
  is "sibling of an unknown node$1" 'NOERROR 10.77.0.5' answer rack1.node.consul
  is "unknown address is NXDOMAIN$1" 'NXDOMAIN' answer -x 10.77.200.1
  is "77.10.in-addr.arpa exists$1" 'NOERROR' answer 77.10.in-addr.arpa PTR
  is "sibling of an unknown address$1" 'NOERROR api.service.dc1.consul.' answer -x 10.77.0.12
}
failover() { # failover COMMAND...: a change that muster's own answer shows, shows behind the resolver
  local ok='NOERROR ' none='NXDOMAIN'
  [ "$1" = answer ] || ok='' none='not found'
  target_down
  everywhere 'NOERROR 10.77.0.11' api.service.consul
  follows 'api after its target broke' "${ok}10.77.0.11" "$@" api.service.consul
  target_up
  everywhere "NOERROR $api" api.service.consul
  follows 'api after its target was mended' "$ok$api" "$@" api.service.consul
  heartbeat pass
  everywhere 'NOERROR 10.77.3.1' empty.service.consul
  follows 'empty name that fills' "${ok}10.77.3.1" "$@" empty.service.consul
  heartbeat fail
  everywhere 'NXDOMAIN' empty.service.consul
  follows 'name that empties' "$none" "$@" empty.service.consul
}
getent_checks() { # by getaddrinfo
  is 'api' "$api" lookup ahosts api.service.consul
  is 'api, IPv4' "$api" lookup ahostsv4 api.service.consul
  is 'search list' "$api" lookup ahosts api
  is 'mixed case' "$api" lookup ahosts aPi.SeRvIcE.cOnSuL
  is 'large A set arrives whole' "$big" lookup ahosts big.service.consul
  is 'name outside the zone' '198.51.100.7' lookup ahosts db.example.net
  is 'node' '10.77.0.5' lookup ahosts rack1.node.consul
  is 'PTR of an instance' 'api.service.dc1.consul' lookup hosts 10.77.0.11
  is 'PTR of a node' 'rack1.node.dc1.consul' lookup hosts 10.77.0.5
  getent_aliases ''
  getent_negatives ''
  failover lookup ahosts
}
getent_aliases() { is "alias$1" '198.51.100.7' lookup ahosts alias.service.consul; }
getent_negatives() {
  is "empty name$1" 'not found' lookup ahosts empty.service.consul
  is "IPv4-only, mapped for IPv6$1" '::ffff:10.77.2.1 ::ffff:10.77.2.2' lookup ahostsv6 v4only.service.consul
  is "IPv4-only, both families$1" '10.77.2.1 10.77.2.2' lookup ahosts v4only.service.consul
  is "unknown name$1" 'not found' lookup ahosts nothing.service.consul
  is "sibling of an unknown name$1" "$api" lookup ahosts api.service.consul
  is "unknown address$1" 'not found' lookup hosts 10.77.200.1
  is "sibling of an unknown address$1" 'api.service.dc1.consul' lookup hosts 10.77.0.12
}
