package catalog

// Locality is the region and zone of a node or instance. Operators choose the names. The zero value means unknown.
type Locality struct {
	Region string `key:"region"`
	Zone   string `key:"zone"` // within the region
}

// maxLocality bounds either name, in bytes.
const maxLocality = 128

// Validate returns all errors in a locality.
func (l *Locality) Validate() Problems {
	var p Problems
	for _, part := range []struct{ field, name string }{{"region", l.Region}, {"zone", l.Zone}} {
		if len(part.name) > maxLocality || HasControl(part.name) {
			p.add(part.field, "%.40q is over %d bytes or has a control character", part.name, maxLocality)
		}
	}
	if l.Zone != "" && l.Region == "" {
		p.add("zone", "is set without a region")
	}
	return p
}

// Equal reports whether both name the same place. Nil equals the zero value.
func (l *Locality) Equal(o *Locality) bool { return l.orZero() == o.orZero() }

func (l *Locality) orZero() Locality {
	if l == nil {
		return Locality{}
	}
	return *l
}

// Tier ranks how close two localities are. Lower is nearer.
type Tier int

// The tiers.
const (
	SameZone Tier = iota
	SameRegion
	Elsewhere
)

// To returns the tier of o as seen from l. Names are case-sensitive.
func (l Locality) To(o Locality) Tier {
	switch {
	case l.Region == "" || l.Region != o.Region:
		return Elsewhere
	case l.Zone == "" || l.Zone != o.Zone:
		return SameRegion
	}
	return SameZone
}

// Locality returns the instance's locality, or else its node's.
func (e *Entry) Locality() Locality {
	if own := e.Instance.Locality.orZero(); own != (Locality{}) {
		return own
	}
	return e.Node.Locality.orZero()
}
