package model

import (
	"slices"
	"time"
)

// The times of a fast check. It probes once a second, and repeats a first failure. A failure adds 2 to its counter, up to
// 6, and a success takes 1 off. It is flaky from 6 until 0, if a success lay between the failures.
const (
	probeInterval    = time.Second
	secondProbeDelay = 150 * time.Millisecond
	overdueTime      = 1250 * time.Millisecond // until a probe is overdue
	lookTime         = 250 * time.Millisecond  // until the agent sees that

	// promptTime passes until an instance that answers again is back.
	promptTime = probeInterval + ChangeTime
	// ForgetTime passes from the end of any failures until the counter is 0, and all agents know that.
	ForgetTime = 6*probeInterval + ChangeTime

	// If every other request fails, each regular probe fails, and each second probe passes. So the counter gains 1 a
	// second, and the fifth failure brings it to 6. Afterwards, five successes bring it from 5 to 0.
	fiveProbes = 4 * probeInterval // from the first to the last
	// FlakyTime passes until all agents know that such an instance is flaky.
	FlakyTime = fiveProbes + secondProbeDelay + promptTime
)

// grade orders the instances that pass or warn. A lower one is better.
type grade int

const (
	sound grade = iota
	flaky
	slow
)

// Hangs records that a sound instance with a fast check answers nothing from now on.
func (w *World) Hangs(label, id string) {
	w.hosts[label].instances[id].grade.setAt(time.Now().Add(overdueTime), promptTime+lookTime, slow)
}

// HangEnds records that it answers again.
func (w *World) HangEnds(label, id string) {
	w.hosts[label].instances[id].grade.set(promptTime, sound)
}

// FailsByTurns records that an instance with a fast check fails every other request from now on. Its counter must be 0.
// Its status stays.
func (w *World) FailsByTurns(label, id string) {
	w.hosts[label].instances[id].grade.setAt(time.Now().Add(fiveProbes), FlakyTime-fiveProbes, flaky)
}

// TurnsEnd records that it fails no more requests, after at least [FlakyTime].
func (w *World) TurnsEnd(label, id string) {
	w.hosts[label].instances[id].grade.setAt(time.Now().Add(fiveProbes), promptTime, sound)
}

// countOutages lets an instance with a fast check be flaky after an outage that has begun soon after another. After a
// single outage, it is sound at once.
func (i *instance) countOutages(was, now Registration) {
	if was.Definition == nil || !now.Fast {
		return
	}

	switch {
	case was.Status != Critical && now.Status == Critical:
		i.failsAgain = time.Since(i.recovered) < ForgetTime
	case was.Status == Critical && now.Status != Critical:
		i.recovered = time.Now()
		if i.failsAgain {
			i.grade.tolerate(ForgetTime, flaky)
		}
	}
}

// withGrades returns the ways of an instance, each with every grade that it may have.
func (i *instance) withGrades(in view, ways []state) (out []state) {
	for _, g := range i.grade.possible(in) {
		for _, s := range ways {
			if s.Definition != nil {
				s.grade = g
			}
			out = append(out, s)
		}
	}
	return out
}

// yieldToBetter narrows which instances are surely and possibly in an answer: one is out if at least half have a better
// grade. If the model cannot count them, it knows only that sound ones stay.
func yieldToBetter(instances [][]state, surely, possibly func(state) bool) (sure, possible func(state) bool) {
	counted, known := countable(instances, surely, possibly)

	var mayYield, mustYield [slow + 1]bool
	for _, g := range []grade{flaky, slow} {
		mayYield[g] = !known || mayBeOutranked(counted, g)
		mustYield[g] = known && isOutranked(counted, g)
	}

	sure = func(s state) bool { return surely(s) && !mayYield[s.grade] }
	possible = func(s state) bool { return possibly(s) && !mustYield[s.grade] }
	return sure, possible
}

// countable returns the healthy instances of a name. They are known only if each instance is surely in or out, and all
// have one priority and one family.
func countable(instances [][]state, surely, possibly func(state) bool) (counted [][]state, known bool) {
	type kind struct {
		priority int
		ipv6     bool
	}
	kinds := map[kind]bool{}

	for _, ways := range instances {
		if !slices.ContainsFunc(ways, possibly) {
			continue
		}
		if !always(ways, surely) || slices.ContainsFunc(ways, state.critical) {
			return nil, false
		}

		for _, s := range ways {
			kinds[kind{s.Priority, s.record(Question{Type: "A"}) == ""}] = true
		}
		counted = append(counted, ways)
	}
	return counted, len(kinds) <= 1
}

// isOutranked reports whether at least half of the instances are surely better than a grade.
func isOutranked(instances [][]state, g grade) bool {
	better := 0
	for _, ways := range instances {
		if always(ways, func(s state) bool { return s.grade < g }) {
			better++
		}
	}
	return 2*better >= len(instances)
}

// mayBeOutranked reports whether one instance may have a grade while at least half are better.
func mayBeOutranked(instances [][]state, g grade) bool {
	for n, ways := range instances {
		if !slices.ContainsFunc(ways, func(s state) bool { return s.grade == g }) {
			continue
		}

		better := 0
		for m, other := range instances {
			if m != n && slices.ContainsFunc(other, func(s state) bool { return s.grade < g }) {
				better++
			}
		}
		if 2*better >= len(instances) {
			return true
		}
	}
	return false
}
