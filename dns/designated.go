package dns

import (
	"net/netip"

	"github.com/miekg/dns"

	"muster/catalog"
)

const (
	// designatedOrigin is the zone in which a resolver advertises its encrypted transports (RFC 9462). It is never
	// forwarded, because a recursor's answer would send clients to that recursor.
	designatedOrigin = "resolver.arpa."
	// designatedLabel is the only name in that zone with records.
	designatedLabel = "_dns"
	// httpsTemplate is the path of DNS over HTTPS as a URI template (RFC 9461 section 5).
	httpsTemplate = DoHPath + "{?dns}"
)

// designatedZone returns resolver.arpa, which has no services or nodes.
func designatedZone() *zone {
	z := newZone(designatedOrigin, true)
	z.designated = true
	return z
}

// designated answers names in resolver.arpa.
func (l *lookup) designated(below []string, qtype uint16) Answer {
	switch {
	case len(below) == 0 && (qtype == dns.TypeSOA || qtype == dns.TypeNS):
		l.step.read(request{form: formApex})
		return l.apex(qtype)
	case len(below) == 0:
		l.step.read(request{form: formNonTerminal})
		return l.nodata(Reason{Kind: EmptyNonTerminal})
	case len(below) > 1 || !catalog.EqualFold(below[0], designatedLabel):
		l.step.read(request{})
		return l.nxdomain(Reason{Kind: NotDesignated})
	}
	l.step.readAs(Reading{Form: "encrypted DNS of this agent"})
	n := l.snap.Node(l.cfg.Node)
	if n == nil || qtype != dns.TypeSVCB && qtype != dns.TypeANY {
		return l.nodata(Reason{Kind: NoSuchType})
	}
	at := nodeAddresses(n)
	target := l.target(n, at)
	if target == "" {
		return l.nodata(Reason{Kind: NoSuchType})
	}
	var records []dns.RR
	for _, way := range []struct {
		addrs []string
		alpn  string
		path  string
	}{{l.cfg.TLSAddrs, "dot", ""}, {l.cfg.HTTPSAddrs, "h2", httpsTemplate}, {l.cfg.QUICAddrs, "doq", ""}} {
		port := firstPort(way.addrs)
		if port == 0 {
			continue
		}
		s := &dns.SVCB{Hdr: header(l.name, dns.TypeSVCB, l.nodeTTL), Priority: uint16(len(records) + 1), Target: target}
		s.Value = append(s.Value, &dns.SVCBAlpn{Alpn: []string{way.alpn}}, &dns.SVCBPort{Port: port})
		if way.path != "" {
			s.Value = append(s.Value, &dns.SVCBDoHPath{Template: way.path})
		}
		records = append(records, s)
	}
	a := l.found(records, NoSuchType)
	if len(records) > 0 {
		g := glue{lookup: l, ttl: l.nodeTTL, seen: map[string]bool{}}
		g.add(target, candidate{at: at})
		a.Extra = g.records
	}
	return a
}

// firstPort returns the port of the first address; all have the same. It is 0 if there is no address or no fixed port.
func firstPort(addrs []string) uint16 {
	if len(addrs) == 0 {
		return 0
	}
	return netip.MustParseAddrPort(addrs[0]).Port() // validated
}
