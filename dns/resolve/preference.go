package resolve

import (
	"cmp"
	"math"
	"slices"
	"time"

	"muster/catalog"
)

// maxRank limits the distance ranks within a priority; farther instances share the last rank. A 16-bit priority and a
// rank fit a 32-bit int together.
const maxRank = 1<<15 - 1

// Preference describes how distance from this agent affected an answer. The zero value means that it did not.
type Preference struct {
	// From is the node from which distances were measured. It is empty if the instances were not sorted.
	From string
	// Kept is how many of the Of eligible instances are in Within, a zone or region that had enough of them.
	Kept, Of int
	Within   string
}

// prefer applies Config.SortByRTT and Config.PreferLocal to the candidates. It does not modify its argument.
func (l *lookup) prefer(set []candidate) []candidate {
	sorts := l.cfg.SortByRTT && catalog.EqualFold(l.dc, l.cfg.Datacenter) // coordinates are valid only within a datacenter
	cuts := l.cfg.PreferLocal && l.cfg.Locality.Region != ""
	if !l.prefers || !sorts && !cuts || len(set) == 0 {
		return set
	}
	far := make([]distance, len(set))
	if cuts {
		set, far = l.nearby(set)
	}
	if sorts {
		l.measure(set, far)
	}
	ranks := slices.SortedFunc(slices.Values(far), distance.compare)
	ranks = slices.Compact(ranks)
	out := slices.Clone(set)
	for i := range out {
		rank, _ := slices.BinarySearchFunc(ranks, far[i], distance.compare)
		out[i].order = out[i].priority()*(maxRank+1) + min(rank, maxRank)
	}
	return out
}

// distance orders instances by locality first, then by round trip time.
type distance struct {
	tier catalog.Tier
	rtt  time.Duration
}

func (d distance) compare(o distance) int {
	return cmp.Or(cmp.Compare(d.tier, o.tier), cmp.Compare(d.rtt, o.rtt))
}

// nearby returns the candidates that Config.PreferLocal keeps, and the distance of each.
func (l *lookup) nearby(set []candidate) (kept []candidate, far []distance) {
	type group struct{ passing [catalog.Elsewhere + 1]int }
	groups, tiers := map[int]*group{}, make([]catalog.Tier, len(set))
	for i, c := range set {
		tiers[i] = l.cfg.Locality.To(c.Locality())
		g := groups[c.priority()]
		if g == nil {
			g = &group{}
			groups[c.priority()] = g
		}
		if c.Status() == catalog.Passing {
			g.passing[tiers[i]]++
		}
	}
	widest := catalog.SameZone
	for i, c := range set {
		g, maxAllowed := groups[c.priority()], catalog.SameZone
		for enough := g.passing[maxAllowed]; enough < l.cfg.PreferLocalMin && maxAllowed < catalog.Elsewhere; {
			maxAllowed++
			enough += g.passing[maxAllowed]
		}
		if tiers[i] > maxAllowed {
			c.seen.setVerdict(NotLocal)
			continue
		}
		widest = max(widest, maxAllowed)
		kept, far = append(kept, c), append(far, distance{tier: tiers[i]})
	}
	l.step.keptNear(l.cfg.Locality, widest, len(kept), len(set))
	return kept, far
}

// measure fills in the estimated round trip times.
func (l *lookup) measure(set []candidate, far []distance) {
	near := l.snap.Near(l.cfg.Node)
	for i, c := range set {
		rtt, known := near.RTT(c.Node.Name)
		if known {
			c.seen.setRTT(rtt)
		} else {
			rtt = math.MaxInt64
		}
		far[i].rtt = rtt
	}
	if l.step != nil {
		l.step.Preference.From = l.cfg.Node
	}
}

// keptNear records the effect of Config.PreferLocal.
func (s *Step) keptNear(l catalog.Locality, widest catalog.Tier, kept, of int) {
	if s == nil || kept == of {
		return
	}
	p := &s.Preference
	p.Kept, p.Of = p.Kept+kept, p.Of+of
	switch widest {
	case catalog.SameZone:
		p.Within = "zone " + l.Zone + " of region " + l.Region
	case catalog.SameRegion:
		p.Within = "region " + l.Region
	default:
		p.Within = "zone or region of their priority"
	}
}
