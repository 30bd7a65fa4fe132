package dns

import (
	"net"
	"slices"

	"github.com/miekg/dns"

	"muster/catalog"
)

// bindings answers with HTTPS or SVCB records (RFC 9460) for the instances that declare protocols. ok is false if there
// are none, or if the name is a CNAME; a client then asks at the CNAME's target.
func (l *lookup) bindings(live []candidate, ttl uint32, qtype uint16) (a Answer, ok bool) {
	var set []candidate
	addressed := false
	for _, c := range live {
		addressed = addressed || len(c.at.all()) > 0
		if c.protocols() != nil && !c.at.none() {
			set = append(set, c)
		}
	}
	if !addressed || len(set) == 0 {
		return Answer{}, false
	}
	set = l.prefer(set)
	ranks := ranksOf(set)
	g := glue{lookup: l, ttl: ttl, seen: map[string]bool{}}
	for _, i := range l.pick(shares(set), l.limit(len(set), 0)) {
		target := l.target(set[i].Node, set[i].at)
		a.Answer = append(a.Answer, l.binding(set[i], target, ranks[i], ttl, qtype))
		g.add(target, set[i])
	}
	a.Authoritative, a.Extra = true, g.records
	return a, true
}

// protocols returns the ALPN IDs that an instance declares, or nil.
func (c candidate) protocols() []string {
	if c.Instance == nil || c.Instance.DNS == nil || len(c.Instance.DNS.ALPN) == 0 {
		return nil
	}
	return c.Instance.DNS.ALPN
}

// ranksOf maps SRV priorities to ranks from 1. An SRV priority may be 0, but a SvcPriority of 0 means AliasMode (RFC
// 9460 section 2.4.2).
func ranksOf(set []candidate) []uint16 {
	var priorities []int
	for _, c := range set {
		priorities = append(priorities, c.priority())
	}
	slices.Sort(priorities)
	priorities = slices.Compact(priorities)
	out := make([]uint16, len(set))
	for i, c := range set {
		at, _ := slices.BinarySearch(priorities, c.priority())
		out[i] = uint16(at + 1)
	}
	return out
}

// binding returns the HTTPS or SVCB record of one instance, with its addresses as hints.
func (l *lookup) binding(c candidate, target string, rank uint16, ttl uint32, qtype uint16) dns.RR {
	s := dns.SVCB{Hdr: header(l.name, qtype, ttl), Priority: rank, Target: target}
	s.Value = append(s.Value, &dns.SVCBAlpn{Alpn: c.protocols()})
	if p := c.Instance.Port; p > 0 {
		s.Value = append(s.Value, &dns.SVCBPort{Port: uint16(p)})
	}
	for _, ip := range c.at.all() {
		if ip.Is4() {
			s.Value = append(s.Value, &dns.SVCBIPv4Hint{Hint: []net.IP{ip.AsSlice()}})
		} else {
			s.Value = append(s.Value, &dns.SVCBIPv6Hint{Hint: []net.IP{ip.AsSlice()}})
		}
	}
	if qtype == dns.TypeHTTPS {
		return &dns.HTTPS{SVCB: s}
	}
	return &s
}

// bindingKey identifies the instance of an HTTPS or SVCB record.
func bindingKey(s *dns.SVCB) string {
	key := catalog.Fold(s.Target)
	for _, v := range s.Value {
		if v.Key() == dns.SVCB_PORT {
			key += ":" + v.String()
		}
	}
	return key
}
