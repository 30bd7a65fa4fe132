package resolve

import (
	"math/rand/v2"

	"github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/dynamic"
	"muster/catalog/health"
	"muster/catalog/state"
	"muster/dns/balance"
	"muster/dns/update"
)

// DynamicRecords are the records that dynamic updates added at a name.
type DynamicRecords struct {
	Records []*dynamic.Record
	// HiddenBy names the service or node that hides the records. It is empty if they are answered.
	HiddenBy string
}

// isACMEChallenge reports whether a name starts with _acme-challenge and has more labels.
func isACMEChallenge(labels []string) bool {
	return len(labels) > 1 && catalog.EqualFold(labels[0], "_acme-challenge")
}

// writable reports whether updates can write a name in a forward zone: any but those that this datacenter's catalog may
// answer. Only such names are looked up among the dynamic records. r is the parsed name.
func (c *Config) writable(labels []string, r request) bool {
	return !r.belowKeyword() || !c.isLocal(r) || isACMEChallenge(labels)
}

// catalogOwner describes the service, node or other datacenter that has a name, healthy or not, or returns "". It ignores
// ACLs, because clients do not see the result.
func (l *lookup) catalogOwner(q request) string {
	if !l.cfg.isLocal(q) {
		if !q.belowKeyword() || q.span != spanNone { // older releases accept records at names for several datacenters
			return ""
		}
		if _, is := l.copyOf(q.dc); is.known {
			return "datacenter " + q.dc
		}
		return ""
	}
	s := l.view.Snapshot
	switch q.form {
	case formService, formInstance:
		entries, changed := s.WatchEntries(q.service)
		l.snap.watch(changed)
		carries := health.TagMatcher(entries, q.tag)
		for _, e := range entries {
			if carries(e.Instance) {
				return "service " + q.service
			}
		}
	case formNode:
		n, changed := s.WatchNode(q.node)
		if l.snap.watch(changed); n != nil {
			return "node " + q.node
		}
	}
	return ""
}

// dynamicAnswer answers from the dynamic records at a name. ok is false if there are none or the catalog hides them.
// exists reports whether there are dynamic records at or below the name.
func (l *lookup) dynamicAnswer(n dynamic.Name, claimed func() string, qtype uint16) (a Answer, exists, ok bool) {
	if l.skipDynamic {
		return a, false, false
	}
	records, exists, changed := l.view.Snapshot.WatchRecords(n) // a CNAME may have led here from another datacenter
	l.snap.watch(changed)
	if len(records) == 0 {
		return a, exists, false
	}
	by := claimed()
	l.step.setDynamic(DynamicRecords{records, by})
	if by != "" {
		return a, true, false
	}
	out := unpackDynamic(records, l.name)
	if len(out) == 0 {
		return l.nodata(Reason{Kind: NoSuchType}), true, true
	}
	return l.staticAnswer(out, qtype, "dynamic record", "the update"), true, true
}

// unpackDynamic converts stored dynamic records to miekg/dns records with the given owner. It skips the malformed ones
// that servers at state level 3 accepted.
func unpackDynamic(records []*dynamic.Record, name string) []dns.RR {
	var out []dns.RR
	for _, r := range records {
		if rr, err := update.RR(r, name); err == nil {
			out = append(out, rr)
		}
	}
	return out
}

func (s *Step) setDynamic(w DynamicRecords) {
	if s != nil {
		s.Written = w
	}
}

// updateZone implements update.Zone.
type updateZone struct {
	*Resolver
	zone *zone
	view View
	rows *state.Snapshot
}

// UpdateZone returns the zone that an update's zone section names, or nil if it is not ours. rows replaces the view's
// snapshot.
func (r *Resolver) UpdateZone(q dns.Question, v View, rows *state.Snapshot) update.Zone {
	labels := splitName(q.Name)
	z := r.anyZoneOf(labels)
	if z == nil || len(z.labels) != len(labels) || q.Qclass != dns.ClassINET {
		return nil
	}
	v.Snapshot = rows
	return &updateZone{r, z, v, rows}
}

// anyZoneOf is zoneOf, but includes the private zones.
func (r *Resolver) anyZoneOf(labels []label) *zone {
	if z := r.zoneOf(labels); z != nil {
		return z
	}
	return r.privateZoneOf(labels)
}

// Place implements update.Zone.
func (u *updateZone) Place(owner string) (dynamic.Name, bool) {
	labels := splitName(owner)
	if u.anyZoneOf(labels) != u.zone {
		return "", false
	}
	return u.zone.dynamicName(labels), true
}

// dynamicName returns the key under which the dynamic records of a name are stored.
func (z *zone) dynamicName(labels []label) dynamic.Name {
	if z.reverse {
		return dynamic.MakeName(texts(labels), true)
	}
	return dynamic.MakeName(texts(labels[:len(labels)-len(z.labels)]), false)
}

// Reserved implements update.Zone.
func (u *updateZone) Reserved(n dynamic.Name, rrtype uint16) string {
	for _, l := range n.Labels() {
		switch {
		case l == "*":
			return "wildcards are not served"
		case l[len(l)-1] == 0xff:
			return "a label ends in octet 255, which stands for the end of a gap between signed names"
		}
	}
	if apex := len(n.Labels()) == 0 || n.Absolute() && len(n.Labels()) <= len(u.zone.labels); apex && rrtype == dns.TypeDS {
		return "the DS records of a zone belong into its parent"
	}
	seen := reader{snap: u.rows}
	if a, whole := n.Address(); whole && hasAddress(seen, a) {
		return "a node or service in the catalog has the address"
	}
	if n.Absolute() {
		if len(n.Labels()) <= len(u.zone.labels) && rrtype == dns.TypeCNAME {
			return "the zone itself has SOA and NS records, and there can be no other record beside a CNAME"
		}
		return ""
	}
	labels := n.Labels()
	if records, _ := u.zone.static.at(labels); len(records) > 0 {
		return "the name has configured records (dns_records)"
	}
	if why := u.cfg.reserved(labels, rrtype); why != "" {
		return why
	}
	q := parseName(labels)
	if !u.cfg.writable(labels, q) {
		return "names of services, nodes and prepared queries come from the catalog; only _acme-challenge may be written below them"
	}
	if q.span != spanNone && q.form == formService && !isACMEChallenge(labels) {
		return "it is the name of a service in several datacenters"
	}
	if q.dc != "" && !u.cfg.isLocal(q) && u.view.knows(q.dc) {
		return "it is a name of datacenter " + q.dc
	}
	l := &lookup{Resolver: u.Resolver, view: u.view, snap: seen}
	if by := l.catalogOwner(q); by != "" {
		return "it is the name of " + by
	}
	return ""
}

// Generated implements update.Zone.
func (u *updateZone) Generated(owner string) []dns.RR {
	v := u.view
	v.Age = 0 // the leader's rows are current
	l := u.resolve(Question{Name: owner, Type: dns.TypeANY, skipDynamic: true}, v, rand.New(balance.GlobalSource{}), nil, nil)
	var out []dns.RR
	for _, rr := range l.Answer {
		if catalog.EqualFold(rr.Header().Name, owner) {
			out = append(out, rr)
		}
	}
	return out
}
