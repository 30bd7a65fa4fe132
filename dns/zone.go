package dns

import (
	"strings"

	"muster/catalog"
)

// zone is a subtree of names this server is authoritative for.
type zone struct {
	origin  string // lower case, fully qualified
	labels  []string
	wire    string // the origin in wire format
	reverse bool   // holds PTR records rather than services and nodes
	static  statics

	designated bool // resolver.arpa
}

func newZone(origin string, reverse bool) *zone {
	z := &zone{origin: origin, reverse: reverse, static: statics{}}
	for _, l := range splitName(origin) {
		z.labels = append(z.labels, l.text)
	}
	z.wire = staticKey(z.labels) + "\x00"
	return z
}

// originOf returns a domain in lower case with a final dot.
func originOf(domain string) string {
	return catalog.Fold(strings.TrimSuffix(domain, ".")) + "."
}

// contains reports whether a name is at or below the zone's origin.
func (z *zone) contains(name []label) bool {
	off := len(name) - len(z.labels)
	if off < 0 {
		return false
	}
	for i := len(z.labels) - 1; i >= 0; i-- {
		if !catalog.EqualFold(name[off+i].text, z.labels[i]) {
			return false
		}
	}
	return true
}

// zoneOf returns the zone with the longest origin that contains a name, or nil.
func (r *Resolver) zoneOf(name []label) *zone { return zoneAmong(r.zones, name) }

func zoneAmong(zones []*zone, name []label) *zone {
	var best *zone
	for _, z := range zones {
		if z.contains(name) && (best == nil || len(z.labels) > len(best.labels)) {
			best = z
		}
	}
	return best
}

// Zones returns the fully qualified names of the configured zones. DNSSEC signs all of them.
func (c *Config) Zones() []string {
	var out []string
	for _, z := range c.domains() {
		out = append(out, z.origin)
	}
	for _, n := range c.ReverseNetworks {
		out = append(out, reverseOrigin(n))
	}
	return out
}
