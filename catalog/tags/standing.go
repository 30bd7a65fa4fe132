package tags

import "muster/catalog"

// Place says what has become of an instance's claim to an exclusive tag.
type Place int

// The places.
const (
	// Aside means that the instance has no claim, or one that contests nothing: the instance has failed, or it only waits
	// for a tag that nobody has.
	Aside Place = iota
	// Holder means that the instance has the tag. It need not be healthy.
	Holder
	// Rival means that the instance is healthy and claims the tag, which another one has.
	Rival
	// KeptOut means that the instance runs and claims the tag, but single_primary ignores that claim.
	KeptOut
)

// Standing is where an instance stands in the contest for an exclusive tag. Everything that explains a contest to people
// prints this, so that no two explanations disagree with each other or with the servers.
type Standing struct {
	*Claimant
	Place Place
	// Holder is the holder of the tag, whose claim may be broken. It is nil if there is none.
	Holder *Claimant
	// Obstacle is why the servers would refuse force-primary. It is set only for an instance that is [KeptOut].
	Obstacle Obstacle
}

// Standings returns the standing of each instance, in the same order. service has all instances of one service in one
// datacenter, including those without a rule for the tag.
func Standings(tag string, service []*Claimant) []Standing {
	var holder *Claimant
	var tagged []*Claimant
	for _, c := range service {
		if c.Rule.Exclusive && c.Holds() {
			holder = c
		}
		if c.Instance.HasTag(tag) {
			tagged = append(tagged, c)
		}
	}

	standings := make([]Standing, len(service))
	for n, c := range service {
		s := Standing{Claimant: c, Place: placeOf(c, holder), Holder: holder}
		if s.Place == KeptOut {
			s.Obstacle, _ = ObstacleToForce(c, tag, tagged)
		}
		standings[n] = s
	}
	return standings
}

func placeOf(c, holder *Claimant) Place {
	switch {
	case !c.Rule.Exclusive, !c.Claims():
		return Aside
	case c.Holds():
		return Holder
	case c.Status == catalog.Critical: // the claim of a dead host is outdated
		return Aside
	case c.Rule.KeptOut():
		return KeptOut
	case c.contests(holder):
		return Rival
	}
	return Aside
}

// contests reports whether a healthy instance claims the tag while another has it. holder may be nil.
func (c *Claimant) contests(holder *Claimant) bool {
	return holder != nil && holder.Claims() && c.Status.Healthy()
}

// InConflict reports whether the instance is healthy, and claims a tag that another one has. That is true of every
// [Rival], and may be true of an instance that is [KeptOut].
func (s Standing) InConflict() bool {
	return s.Place == Rival || (s.Place == KeptOut && s.contests(s.Holder))
}

// CanForce reports whether the instance is kept out, and force-primary would give it the tag.
func (s Standing) CanForce() bool { return s.Place == KeptOut && s.Obstacle == NoObstacle }

// Obstacle is a reason to refuse force-primary.
type Obstacle int

// The obstacles.
const (
	// NoObstacle means that the command would work.
	NoObstacle Obstacle = iota
	// HealthyHolder means that another instance has the tag, and passes its checks or only warns.
	HealthyHolder
	// NoClaim means that the check of the instance's rule does not pass.
	NoClaim
	// InMaintenance means that the instance is in maintenance or on hold.
	InMaintenance
	// Unfit means that the instance is not healthy, or that its agent does not report.
	Unfit
)

// ObstacleToForce returns why an instance may not get a tag by force. With [HealthyHolder], it also returns the instance
// that has the tag. service must include all instances of the service that have the tag, by a rule or otherwise.
//
// The servers decide by this function, so it is a rule of the replicated state.
func ObstacleToForce(heir *Claimant, tag string, service []*Claimant) (_ Obstacle, holder *Claimant) {
	for _, other := range service {
		isHeir := other.Instance.ID == heir.Instance.ID && other.Instance.Node == heir.Instance.Node
		if !isHeir && other.Instance.HasTag(tag) && other.Status.Healthy() {
			return HealthyHolder, other
		}
	}

	switch {
	case !heir.Claims():
		return NoClaim, nil
	case heir.Status == catalog.Maintenance:
		return InMaintenance, nil
	case !heir.Fit():
		return Unfit, nil
	}
	return NoObstacle, nil
}
