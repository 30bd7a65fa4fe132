package dns

import (
	"github.com/miekg/dns"

	"muster/catalog"
	"muster/dns/balance"
)

// statics holds a zone's static records by staticKey. A key without records is an empty non-terminal.
type statics map[string][]dns.RR

// staticKey returns labels in lower-case wire format. Unlike text, that keeps a dot inside a label apart from a
// separator.
func staticKey(labels []string) string {
	var key []byte
	for _, l := range labels {
		key = append(key, byte(len(l)))
		key = append(key, catalog.Fold(l)...)
	}
	return string(key)
}

// add adds a record, and makes all ancestors of its name exist.
func (s statics) add(labels []string, rr dns.RR) {
	key := staticKey(labels)
	s[key] = append(s[key], rr)
	for i := range labels {
		above := staticKey(labels[i+1:])
		s[above] = s[above][:len(s[above]):len(s[above])]
	}
}

// at returns the records at a name. exists is also true if there are records only below it.
func (s statics) at(labels []string) (records []dns.RR, exists bool) {
	if len(s) == 0 {
		return nil, false
	}
	records, exists = s[staticKey(labels)]
	return records, exists
}

// has reports whether there are records at or below a key.
func (s statics) has(key []byte) bool {
	_, exists := s[string(key)]
	return exists
}

// staticAnswer answers from the static or dynamic records at the name. form and from describe the records and their TTL
// in the trace.
func (l *lookup) staticAnswer(records []dns.RR, qtype uint16, form, from string) Answer {
	l.step.readAs(Reading{Form: form})
	if alias, ok := records[0].(*dns.CNAME); ok {
		l.step.ttl(alias.Hdr.Ttl, from)
		return l.alias(l.matchCase(alias.Target), alias.Hdr.Ttl, qtype)
	}
	if qtype == dns.TypeANY && l.udp {
		qtype = records[0].Header().Rrtype // ANY gets one RRset (RFC 8482)
	}
	var out []dns.RR
	for _, rr := range records {
		if qtype == dns.TypeANY || rr.Header().Rrtype == qtype {
			out = append(out, l.ownCopy(rr))
		}
	}
	if len(out) == 0 {
		return l.nodata(Reason{Kind: NoSuchType})
	}
	out = l.shuffled(out)
	l.step.ttl(out[0].Header().Ttl, from)
	g := glue{lookup: l, seen: map[string]bool{}}
	for _, rr := range out {
		switch rr := rr.(type) {
		case *dns.MX:
			g.addHostOnce(rr.Mx)
		case *dns.SRV:
			g.addHostOnce(rr.Target)
		}
	}
	return Answer{Authoritative: true, Answer: out, Extra: g.records}
}

// ownCopy returns a copy of a static record with the query's name and letter case.
func (l *lookup) ownCopy(rr dns.RR) dns.RR {
	rr = dns.Copy(rr)
	rr.Header().Name = l.name
	switch rr := rr.(type) {
	case *dns.MX:
		rr.Mx = l.matchCase(rr.Mx)
	case *dns.SRV:
		rr.Target = l.matchCase(rr.Target)
	}
	return rr
}

// matchCase returns name with our domain, if it ends in that, in the query's letter case.
func (l *lookup) matchCase(name string) string {
	if cut := len(name) - len(l.origin); cut == 0 || cut > 0 && name[cut-1] == '.' {
		if catalog.EqualFold(name[cut:], l.origin) {
			return name[:cut] + l.origin
		}
	}
	return name
}

// shuffled returns the records in random order.
func (l *lookup) shuffled(records []dns.RR) []dns.RR {
	out := make([]dns.RR, 0, len(records))
	for _, i := range l.pick(make([]balance.Share, len(records)), len(records)) {
		out = append(out, records[i])
	}
	return out
}

// addHostOnce is addHost, but skips a name that was added before.
func (g *glue) addHostOnce(host string) {
	if key := catalog.Fold(host); !g.seen[key] {
		g.seen[key] = true
		g.addHost(host)
	}
}
