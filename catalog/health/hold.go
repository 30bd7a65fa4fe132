package health

import (
	"slices"

	"muster/catalog"
)

// The conditions of a hold's check. Maintenance ends a failure, so they record what the end of the hold must restore.
const (
	// WasBraked means that a brake kept the instance when the hold began.
	WasBraked catalog.Condition = "was-braked"
	// WasLastPassing means that the instance was among the last to pass when the hold began.
	WasLastPassing catalog.Condition = "was-last-passing"
)

// WasKept reports whether a check is that of a hold which took its instance from a guard.
func WasKept(c *catalog.Check) bool { return c.Condition == WasBraked || c.Condition == WasLastPassing }

// Member is an instance of a service for which a hold is proposed.
type Member struct {
	Instance
	Roles    []string // the folded tags that it has by its rules
	Selected bool     // by the hold
}

// HoldEffect compares a service's answers with and without a hold. It sets the counts and the roles. brake may be nil.
func HoldEffect(members []Member, brake *catalog.Brake, settings Settings) (e catalog.HoldEffect) {
	settings.KeepLate = true // a late primary still has its role

	before, after := make([]Group, len(members)), make([]Group, len(members))
	for n, m := range members {
		before[n] = Group{Instance: m.Instance, Count: 1}
		after[n] = before[n]
		if m.Selected {
			after[n].Instance = Instance{Status: catalog.Maintenance}
			e.Selected++
		}
	}
	without := Survey(before, brake.Holds(), settings)
	with := Survey(after, brake.Holds() && sustains(after, brake), settings)
	staysFilled := map[string]bool{} // by role
	for n, m := range members {
		switch healthy := Alone(m.Instance, settings).In(); {
		case healthy && m.Selected:
			e.Healthy++
		case healthy:
			e.Left++
		}
		was, is := without.Decide(m.Instance), with.Decide(after[n].Instance)
		if was.Kept() {
			e.Kept++
		}
		if is.Kept() {
			e.KeptAfter++
		}
		for _, role := range m.Roles {
			if was.In() {
				staysFilled[role] = staysFilled[role] || is.In()
			}
		}
	}
	for role, filled := range staysFilled {
		if !filled {
			e.Roles = append(e.Roles, role)
		}
	}
	slices.Sort(e.Roles)
	return e
}

// sustains reports whether enough of the instances have failed to keep a brake on.
func sustains(instances []Group, brake *catalog.Brake) bool {
	failed, healthy := 0, 0
	for _, i := range instances {
		if i.Failed {
			failed += i.Count
		}
		if i.Status.Healthy() {
			healthy += i.Count
		}
	}
	failures := Failures{Count: failed, Percent: max(brake.Percent, 1), Healthy: func(int) int { return healthy }}
	_, sustain := failures.SustainBrake()
	return sustain
}
