package resolve

import (
	"slices"

	"muster/catalog"
)

// braked reports whether a brake holds the service that the entries belong to. It also watches the guards' rows.
func (l *lookup) braked(entries []catalog.Entry) bool {
	if !slices.ContainsFunc(entries, func(e catalog.Entry) bool { return e.Instance.Guard != nil }) {
		return false // only a change to the rows already read can alter this
	}
	b := l.snap.Brake(entries[0].Instance.Name)
	l.step.brake(b)
	return b.Holds()
}

func isGuardedAndCritical(e catalog.Entry) bool {
	return e.Instance.Guard != nil && catalog.Worst(e.Checks) == catalog.Critical
}

// rampOf returns the fraction of its weight that a healthy instance has, in steps of 1/catalog.RampSteps. transition may
// be nil.
func rampOf(transition *catalog.HealthTransition) int {
	if transition != nil && !transition.Failed {
		return min(transition.Step+1, catalog.RampSteps)
	}
	return catalog.RampSteps
}

// maxWeight is the largest weight of an SRV record (RFC 2782).
const maxWeight = 65535

// slowStart reduces the weights of instances in slow start. It first scales up all weights, because the usual weight of
// 1 cannot be divided. Only the proportions matter.
func slowStart(live []candidate) {
	largest, starting := 1, false
	for i := range live {
		largest = max(largest, live[i].weight)
		starting = starting || live[i].ramp < catalog.RampSteps
	}
	if !starting {
		return
	}
	times := max(1, min(catalog.RampSteps, maxWeight/largest))
	for i := range live {
		c := &live[i]
		if c.weight > 0 {
			c.weight = max(1, c.weight*times*c.ramp/catalog.RampSteps)
		}
	}
}
