package resolve

import (
	"slices"

	"muster/catalog"
)

// KeepReason says why a guard keeps a critical instance in answers.
type KeepReason int

// The reasons to keep an instance.
const (
	NotKept     KeepReason = iota
	ByBrake                // too many instances failed at once
	LastPassing            // all are critical, and this one was among the last to pass
	AllCritical            // all are critical, and the guard says to answer with all
	LastOfName             // only gossip considers its host dead, and the name has no other instance
)

// keepReasons holds the code and the description of each KeepReason.
var keepReasons = map[KeepReason]struct{ code, text string }{
	ByBrake:     {"brake", "critical, kept by the brake"},
	LastPassing: {"last-passing", "all are critical, this one was among the last to pass"},
	AllCritical: {"all-critical", "all are critical, and it is to be answered then"},
	LastOfName:  {"last-of-name", "gossip considers its host dead, but the name has no other instance"},
}

// Code returns a stable identifier of lower-case letters and dashes. It is empty for NotKept.
func (k KeepReason) Code() string { return keepReasons[k].code }

// String returns a description for people.
func (k KeepReason) String() string { return keepReasons[k].text }

// guards is the current guard state of a service. The zero value means that it has no guards.
type guards struct {
	snap   reader
	on     bool // some instance has a guard
	braked bool
	none   bool // no instance is healthy
}

// guards returns the guard state of the service that the entries belong to.
func (l *lookup) guards(entries []catalog.Entry) guards {
	if !slices.ContainsFunc(entries, func(e catalog.Entry) bool { return e.Instance.Guard != nil }) {
		return guards{} // only a change to the rows already read can alter this
	}
	service := entries[0].Instance.Name
	b, all := l.snap.Brake(service), l.snap.Entries(service)
	l.step.brake(b)
	return guards{
		snap: l.snap, on: true, braked: b != nil && !b.Lifted,
		none: !slices.ContainsFunc(all, func(e catalog.Entry) bool { return byHealth(e.Status()) == Unused }),
	}
}

// keeps returns why a critical instance stays in answers, or NotKept.
func (g *guards) keeps(i *catalog.Instance) KeepReason {
	if !g.on || i.Guard == nil || !g.braked && !g.none {
		return NotKept
	}
	transition := g.snap.Transition(i)
	failed := transition != nil && transition.Failed
	switch {
	case g.braked && failed:
		return ByBrake
	case !g.none:
		return NotKept
	case i.Guard.WhenAllCritical == catalog.AnswerLastPassing && failed:
		return LastPassing
	case i.Guard.WhenAllCritical == catalog.AnswerAll:
		return AllCritical
	}
	return NotKept
}

// rampOf returns the fraction of its weight that a healthy instance has, in steps of 1/catalog.RampSteps.
func (g *guards) rampOf(i *catalog.Instance) int {
	if g.on && i.Guard != nil {
		if transition := g.snap.Transition(i); transition != nil && !transition.Failed {
			return min(transition.Step+1, catalog.RampSteps)
		}
	}
	return catalog.RampSteps
}

// maxWeight is the largest weight of an SRV record (RFC 2782).
const maxWeight = 65535

// slowStart reduces the weights of instances in slow start. It first scales up all weights, because the usual weight of
// 1 cannot be divided. Only the proportions matter.
func slowStart(live []candidate) {
	largest, starting := 1, false
	for _, c := range live {
		largest = max(largest, c.weight)
		starting = starting || c.ramp < catalog.RampSteps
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
