package dns

import (
	"net/netip"

	"github.com/miekg/dns"
)

func header(owner string, rrtype uint16, ttl uint32) dns.RR_Header {
	return dns.RR_Header{Name: owner, Rrtype: rrtype, Class: dns.ClassINET, Ttl: ttl}
}

// under joins one or more labels and an origin.
func under(label, origin string) string { return label + "." + origin }

// typeOf returns A or AAAA, by the address's family.
func typeOf(a netip.Addr) uint16 {
	if a.Is4() {
		return dns.TypeA
	}
	return dns.TypeAAAA
}

// addressRecord returns an A or AAAA record, by the address's family.
func addressRecord(owner string, a netip.Addr, ttl uint32) dns.RR {
	if a.Is4() {
		return &dns.A{Hdr: header(owner, dns.TypeA, ttl), A: a.AsSlice()}
	}
	return &dns.AAAA{Hdr: header(owner, dns.TypeAAAA, ttl), AAAA: a.AsSlice()}
}

// unifyTTL sets all TTLs of an RRset to the lowest one (RFC 2181 section 5.2).
func unifyTTL(set []dns.RR) {
	lowest := uint32(MaxTTL)
	for _, rr := range set {
		lowest = min(lowest, rr.Header().Ttl)
	}
	for _, rr := range set {
		rr.Header().Ttl = lowest
	}
}
