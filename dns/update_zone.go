package dns

import (
	"math/rand/v2"

	"github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/dynamic"
	"muster/dns/balance"
	"muster/dns/update"
)

// updateZone implements update.Zone.
type updateZone struct {
	*Resolver
	zone *zone
	view View
	rows *catalog.Snapshot
}

// UpdateZone returns the zone that an update's zone section names, or nil if it is not ours. rows replaces the view's
// snapshot.
func (r *Resolver) UpdateZone(q dns.Question, v View, rows *catalog.Snapshot) update.Zone {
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
	return zoneAmong(r.private, labels)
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
	if keyword(labels) != "" && !isACMEChallenge(labels) {
		return "names of services and nodes come from the catalog; only _acme-challenge may be written below them"
	}
	q := parseName(labels)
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
