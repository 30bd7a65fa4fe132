package dns

import (
	"slices"
	"strings"

	"github.com/miekg/dns"

	"muster/catalog"
)

// writeService emits a service's records: for all healthy instances, and for each tag and named port.
func (p *zoneWriter) writeService(name string) {
	*p.snap.Dependencies = Dependencies{}
	entries := p.snap.snap.Entries(name)
	folded := catalog.Fold(name)
	p.writeSelector(entries, folded, "")
	seen := map[string]bool{}
	for _, e := range entries {
		for selector := range selectors(e.Instance) {
			if selector = catalog.Fold(selector); selector != "" && !seen[selector] {
				seen[selector] = true
				p.writeSelector(entries, folded, selector)
			}
		}
	}
}

// writeSelector emits the records of the healthy instances that have a selector. An empty selector matches all.
func (p *zoneWriter) writeSelector(entries []catalog.Entry, service, selector string) {
	r := request{form: formService, service: service, tag: selector, noAlias: true}
	labels := []string{service}
	if selector != "" {
		labels = append(strings.Split(selector, "."), service)
	}
	owners := p.owners(labels, "service", r)
	srvOwners := p.srvOwners(service, selector, r)
	if len(owners)+len(srvOwners) == 0 || p.done {
		return
	}
	if !p.namesItself(entries, append(owners, srvOwners...)) {
		p.writeOwners(entries, r, owners, srvOwners)
		return
	}
	for _, name := range owners {
		p.writeOwners(entries, r, []string{name}, nil)
	}
	for _, name := range srvOwners {
		p.writeOwners(entries, r, nil, []string{name})
	}
}

// namesItself reports whether an instance's address is one of the names. The answer for such a name uses the node's
// address, so it differs from the others.
func (p *zoneWriter) namesItself(entries []catalog.Entry, names []string) bool {
	return slices.ContainsFunc(entries, func(e catalog.Entry) bool {
		address := originOf(e.Instance.Address)
		return strings.HasSuffix(address, "."+p.origin) && slices.Contains(names, address)
	})
}

// writeOwners emits a request's records: all types at owners, and only SRV at srvOwners.
func (p *zoneWriter) writeOwners(entries []catalog.Entry, r request, owners, srvOwners []string) {
	p.name = append(owners, srvOwners...)[0]
	live := p.candidates(entries, p.tagFilter(entries, r.tag), new(Tally))
	if len(live) == 0 {
		return
	}
	useNamedPort(live, r.tag)
	ttl := p.serviceTTL(r.service, live)
	srv := p.serve(r, live, ttl, dns.TypeSRV).Answer
	p.putAt(srvOwners, srv)
	if len(owners) > 0 {
		p.putAt(owners, srv)
		for _, t := range p.typesOf(live) {
			// Other servers reject a CNAME beside other records, so such a name gets only its SRV records.
			p.putAt(owners, p.serve(r, live, ttl, t).Answer)
		}
	}
	if r.tag == "" {
		for _, c := range live {
			p.writeTarget(c)
		}
	}
}

// srvOwners returns a service's RFC 2782 names, which have only SRV records.
func (p *zoneWriter) srvOwners(service, selector string, want request) []string {
	switch {
	case selector == "":
		labels := []string{"_" + service, "_tcp"}
		return append(p.owners(labels, "service", want), p.owners(labels, "", want)...)
	case strings.IndexByte(selector, '.') >= 0:
		return nil
	}
	return p.owners([]string{"_" + service, "_" + selector}, "service", want)
}

// typesOf returns the record types other than SRV that the instances have.
func (p *zoneWriter) typesOf(live []candidate) []uint16 {
	var types []uint16
	v4, v6, bound := false, false, false
	for _, c := range live {
		v4, v6, bound = v4 || c.at.v4.IsValid(), v6 || c.at.v6.IsValid(), bound || c.protocols() != nil
	}
	if v4 {
		types = append(types, dns.TypeA)
	}
	if v6 {
		types = append(types, dns.TypeAAAA)
	}
	if len(p.metaKeys) > 0 {
		types = append(types, dns.TypeTXT)
	}
	if bound {
		types = append(types, dns.TypeHTTPS, dns.TypeSVCB)
	}
	return types
}

// putAt emits the records once for each owner.
func (p *zoneWriter) putAt(owners []string, records []dns.RR) {
	for _, name := range owners {
		for _, rr := range records {
			rr.Header().Name = name
		}
		p.put(records...)
	}
}
