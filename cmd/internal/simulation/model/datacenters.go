package model

import (
	"slices"
	"strings"
)

// share is what one datacenter may add to a name that covers several.
type share struct {
	Expectation
	healthy bool // it surely has a healthy instance, and the agent uses its copy
}

func (w *World) shareOf(agent, dc string, at Settings, q Question) share {
	in, tags := w.viewOf(agent, dc), strings.Fields(q.Tags)
	q.Datacenter = dc
	healthy := func(s state) bool { return s.healthy(at.OnlyPassing) && s.hasTags(tags) }
	return share{w.expectInstances(in, at, q, tags), w.Calm() && in == current && oneAlways(w.states(dc, q.Subject, in), healthy)}
}

// expectAcross expects the instances of all datacenters, or those of the nearest. It does not compare the priorities of
// two datacenters, so it knows only the SRV records of all.
func (w *World) expectAcross(agent string, at Settings, q Question) (e Expectation) {
	at.PreferLocal = at.PreferLocal && q.Kind == NearestName
	own, in := w.shareOf(agent, q.Datacenter, at, q), w.viewOf(agent, q.Datacenter)
	other := w.shareOf(agent, map[string]string{Home: Remote, Remote: Home}[q.Datacenter], at, q)
	switch {
	case q.Datacenter != Home || !w.noFailover.may(in, true):
	case w.noFailover.may(in, false):
		other.healthy = false
	default:
		other = share{}
	}
	if q.Kind == NearestName {
		switch {
		case own.healthy:
			return own.Expectation
		case other.healthy && len(own.May) == 0 && !w.mayExist(q, in):
			return other.Expectation
		}
		return either([]Expectation{own.Expectation, other.Expectation, {}})
	}
	for _, s := range []share{own, other} {
		for _, record := range s.May {
			e.add(record, when(s.healthy && slices.Contains(s.Must, record), record))
		}
		e.Exists, e.AnyWeight = e.Exists || s.healthy, e.AnyWeight || s.AnyWeight
	}
	return e
}

// mayExist reports whether a datacenter may have a healthy instance, even one without a record of the type.
func (w *World) mayExist(q Question, in view) bool {
	return oneSometimes(w.states(q.Datacenter, q.Subject, in), func(s state) bool { return s.healthy(false) })
}
