package health

import (
	"slices"

	"muster/catalog"
)

// This file has the rules of guards. They are rules of the replicated state, and followers apply them too.

// GuardStep is what a guard does when its instance's status changes.
type GuardStep int

// The steps of a guard.
const (
	NoStep GuardStep = iota
	CountFailure
	StartSlowly
	Forget // a failure or a slow start ends
)

// StatusChange is a change of the worst status among an instance's checks.
type StatusChange struct {
	From, To catalog.Status
	// ByNewCheck means that a new check caused it. That is no failure by itself; see [HasPassed].
	ByNewCheck bool
	// Braked means that a brake has kept the instance. It never lost its traffic, so it needs no slow start.
	Braked bool
}

// Step returns what a guard does about the change.
func (c StatusChange) Step(g *catalog.Guard) GuardStep {
	switch {
	case c.From.Healthy() && c.To == catalog.Critical && !c.ByNewCheck && g.TracksFailures():
		return CountFailure
	case c.From.Healthy() == c.To.Healthy() && c.To != catalog.Maintenance:
		return NoStep
	case c.To.Healthy() && g.SlowStart > 0 && !c.Braked:
		return StartSlowly
	}
	return Forget
}

// HasPassed reports whether a healthy instance has shown by a check that it works. Only then does a guard count an
// added check as its failure. Otherwise a new release that never starts would be kept in DNS, if its instances are
// registered first and get their checks afterwards.
//
// checks are those of the instance and its node, before the addition. byNodeCheck says that the added check is the
// node's. A check of the node says nothing about the program, so it counts only against another check of the node.
func HasPassed(checks []*catalog.Check, byNodeCheck bool) bool {
	return slices.ContainsFunc(checks, func(c *catalog.Check) bool {
		if c.Origin() != catalog.FromRegistration || FromOverlay(c) {
			return false
		}
		return c.ServiceID != "" || byNodeCheck
	})
}

// Failures compares the recent failures of a service with a brake's threshold.
type Failures struct {
	Count   int
	Percent int // the threshold; above 0
	// Healthy counts the healthy instances. It may stop at limit, because more change no decision.
	Healthy func(limit int) int
}

// EngageBrake reports whether the failures exceed the threshold. If so, of counts the failed and healthy instances.
func (f Failures) EngageBrake() (of int, engage bool) {
	if f.Count < 2 {
		return 0, false
	}
	return f.exceed(1)
}

// SustainBrake is like EngageBrake for half the threshold. The gap keeps a brake from flapping.
func (f Failures) SustainBrake() (of int, sustain bool) { return f.exceed(2) }

func (f Failures) exceed(divisor int) (of int, exceed bool) {
	share := 100 * divisor * f.Count
	enough := share/f.Percent + 1 // with this many instances, the failures stay within the threshold
	of = f.Count + f.Healthy(enough-f.Count)
	return of, share > f.Percent*of
}
