package tags

import (
	"muster/catalog"
	"muster/catalog/health"
)

// Occupancy says whether a healthy instance has a role's tag. It is for people, and no rule of the state reads it.
type Occupancy int

// The occupancies.
const (
	// Held means that a healthy instance has the tag.
	Held Occupancy = iota
	// Suspended means that none has it because of maintenance.
	Suspended
	// Vacant means that none has it, and nobody has planned that.
	Vacant
)

// Candidate is an instance of a role's service.
type Candidate struct {
	Instance *catalog.Instance
	Health   health.Instance
}

// OccupancyOf judges a tag by all instances of its service.
//
// Maintenance excuses an empty name only if it is the holder's. Otherwise a drained replica would hide the death of the
// primary. But a holder that stops and releases its lock leaves no trace. Then any maintenance counts, unless another
// instance fails.
func OccupancyOf(tag string, candidates []Candidate, settings health.Settings) Occupancy {
	var tagged, holders, all []health.Group
	for _, c := range candidates {
		group := health.Group{Instance: c.Health, Count: 1}
		all = append(all, group)

		if c.Instance.HasTag(tag) {
			tagged = append(tagged, group)
		}
		if heldIndex(c.Instance, tag) != 0 {
			holders = append(holders, group)
		}
	}

	if health.Count(tagged, false, settings).Healthy() > 0 {
		return Held
	}

	if len(holders) == 0 {
		holders = all
	}
	if c := health.Count(holders, false, settings); c.Maintenance > 0 && c.Failing == 0 {
		return Suspended
	}
	return Vacant
}
