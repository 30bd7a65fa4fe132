package dns

import (
	"math/rand/v2"

	"github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/dynamic"
	"muster/catalog/state"
	"muster/dns/update"
)

// updatedZone is a zone as updates see it.
type updatedZone struct {
	*Resolver
	zone *zone
	view View
	rows *state.Snapshot
}

// updated returns the zone of a zone section, or nil for one that is not ours.
func (r *Resolver) updated(q dns.Question, v View, rows *state.Snapshot) update.Zone {
	labels := splitName(q.Name)
	z := r.homeOf(labels)
	if z == nil || len(z.labels) != len(labels) || q.Qclass != dns.ClassINET {
		return nil
	}
	v.Snapshot = rows
	return &updatedZone{r, z, v, rows}
}

// homeOf returns the zone that owns a name, a private reverse zone too, or nil.
func (r *Resolver) homeOf(labels []label) *zone {
	if z := r.zoneOf(labels); z != nil {
		return z
	}
	return zoneAmong(r.private, labels)
}

// Place implements update.Zone.
func (u *updatedZone) Place(owner string) (dynamic.Name, bool) {
	labels := splitName(owner)
	if u.homeOf(labels) != u.zone {
		return "", false
	}
	return u.zone.place(labels), true
}

// place returns where records of updates are kept for a name in the zone.
func (z *zone) place(labels []label) dynamic.Name {
	if z.reverse {
		return dynamic.MakeName(texts(labels), true)
	}
	return dynamic.MakeName(texts(labels[:len(labels)-len(z.labels)]), false)
}

// Reserved implements update.Zone.
func (u *updatedZone) Reserved(n dynamic.Name, rrtype uint16) string {
	for _, l := range n.Labels() {
		switch {
		case l == "*":
			return "wildcards are not served"
		case l[len(l)-1] == 0xff:
			return "a label ends in octet 255, which stands for the end of a gap between signed names"
		}
	}
	seen := reads{snap: u.rows}
	if a, whole := n.Address(); whole && known(seen, a) {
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
	if keyword(labels) != "" && !challenge(labels) {
		return "names of services and nodes come from the catalog; only _acme-challenge may be written below them"
	}
	q := parseName(labels)
	if q.dc != "" && !u.cfg.ours(q) && u.view.knows(q.dc) {
		return "it is a name of datacenter " + q.dc
	}
	l := &lookup{Resolver: u.Resolver, view: u.view, snap: seen}
	if by := l.claimed(q); by != "" {
		return "it is the name of " + by
	}
	return ""
}

// Made implements update.Zone.
func (u *updatedZone) Made(owner string) []dns.RR {
	v := u.view
	v.Age = 0 // the leader's rows
	l := u.resolve(Question{Name: owner, Type: dns.TypeANY, unwritten: true}, v, rand.New(global{}), nil, nil)
	var out []dns.RR
	for _, rr := range l.Answer {
		if catalog.EqualFold(rr.Header().Name, owner) {
			out = append(out, rr)
		}
	}
	return out
}
