package dns

import (
	"slices"

	"github.com/miekg/dns"

	"muster/catalog"
)

// isApexType reports whether the server always generates this type at the apex, whatever records are configured there.
func isApexType(qtype uint16) bool {
	return qtype == dns.TypeSOA || qtype == dns.TypeNS || qtype == dns.TypeDNSKEY || qtype == dns.TypeANY
}

// apex answers for a zone's origin.
func (l *lookup) apex(qtype uint16) (a Answer) {
	live, ns, glue := l.nameServers()
	if l.trace != nil {
		defer func() { l.recordVerdicts(live, a.Answer, qtype) }()
	}
	switch qtype {
	case dns.TypeSOA:
		return Answer{Authoritative: true, Answer: []dns.RR{l.soa()}, Ns: ns, Extra: glue}
	case dns.TypeNS:
		a = l.found(ns, NoSuchType)
		a.Extra = glue
		return a
	case dns.TypeDNSKEY:
		if s := l.view.Signing; s != nil && slices.Contains(l.zones, l.zone) {
			return l.found(s.Keys.Records(l.origin), NoSuchType)
		}
	case dns.TypeANY:
		records := []dns.RR{l.soa()}
		if !l.udp {
			records = append(records, ns...)
		}
		return l.found(records, NoSuchType)
	}
	return l.nodata(Reason{Kind: NoSuchType})
}

// servers returns the servers whose checks are not critical. A warning never hides a server, even with only_passing,
// because a zone needs name servers.
func (l *lookup) servers(tally *Tally) []candidate {
	var out []candidate
	entries := l.snap.Servers()
	for i := range entries {
		e := &entries[i]
		status := e.Status()
		tally.add(status)
		at, seen := instanceAddresses(e, l.name), l.step.considerEntry(e, status, l.name)
		if status != catalog.Critical && status != catalog.Maintenance && len(at.all()) > 0 {
			out = append(out, candidate{Entry: e, at: at, seen: seen})
		} else if len(at.all()) == 0 && byHealth(status) == Unused {
			seen.setVerdict(NoAddress)
		}
	}
	return out
}

// nameServers returns the healthy servers, the zone's NS records, and their glue.
func (l *lookup) nameServers() (live []candidate, ns, addrs []dns.RR) {
	l.step.ttl(l.nodeTTL, nodeTTLKey)
	g := glue{lookup: l, ttl: l.nodeTTL, seen: map[string]bool{}}
	live = l.servers(new(Tally))
	l.rng.Shuffle(len(live), func(i, j int) { live[i], live[j] = live[j], live[i] })
	for _, c := range live {
		target := l.target(c.Node, c.at)
		if g.add(target, c) {
			ns = append(ns, &dns.NS{Hdr: header(l.origin, dns.TypeNS, l.nodeTTL), Ns: target})
		}
	}
	for _, name := range l.cfg.Transfer.NameServers {
		name, known := originOf(name), len(g.records)
		g.addHostOnce(name)
		if l.zoneOf(splitName(name)) == nil || len(g.records) > known { // skip a name in our zones that does not resolve
			ns = append(ns, &dns.NS{Hdr: header(l.origin, dns.TypeNS, l.nodeTTL), Ns: name})
		}
	}
	return live, ns, g.records
}

// nameServer answers ns.DOMAIN, the SOA's MNAME, with the addresses of the healthy servers.
func (l *lookup) nameServer(qtype uint16) Answer {
	var tally Tally
	live := l.servers(&tally)
	if len(live) == 0 {
		if tally.Total() == 0 {
			return l.nodata(Reason{Kind: UnknownService, Subject: catalog.ServersService})
		}
		return l.nodata(Reason{Kind: Unhealthy, Tally: tally})
	}
	for i := range live {
		live[i].weight = 1
	}
	l.step.ttl(l.nodeTTL, nodeTTLKey)
	a := l.addressAnswer(live, l.nodeTTL, qtype)
	l.recordVerdicts(live, a.Answer, qtype)
	return a
}
