package model

import (
	"slices"
	"time"
)

const (
	lateTime   = 3 * time.Second            // until an instance that hangs or relapses is late
	promptTime = time.Second + ChangeTime   // until one that answers again is back
	steadyTime = 3*time.Second + ChangeTime // until one whose errors have ended is back
)

// Hangs records that an instance with a fast check answers nothing for a while.
func (w *World) Hangs(label, id string, until time.Time) {
	i := w.hosts[label].instances[id]
	i.late.set(lateTime, true)
	i.late.setAt(until, promptTime, false)
}

// Relapses records that an instance with a fast check fails every other request for a while. Its status stays.
func (w *World) Relapses(label, id string, until time.Time) {
	i := w.hosts[label].instances[id]
	i.late.set(lateTime, true)
	i.late.setAt(until, steadyTime, false)
}

// withLateness returns the ways of an instance, each as late, as prompt, or as both.
func (i *instance) withLateness(in view, ways []state) (out []state) {
	for _, late := range i.late.possible(in) {
		for _, s := range ways {
			s.late = late && s.Definition != nil
			out = append(out, s)
		}
	}
	return out
}

// yieldLate narrows which instances are surely and possibly in an answer: late ones are out, unless they are more than
// half. The model knows that only if each instance is surely in or out, and all have one priority and one family.
func yieldLate(instances [][]state, surely, possibly func(state) bool) (sure, possible func(state) bool) {
	isLate := func(s state) bool { return s.late }
	onlyPrompt := func(in func(state) bool) func(state) bool {
		return func(s state) bool { return in(s) && !s.late }
	}

	type kind struct {
		priority int
		ipv6     bool
	}
	kinds := map[kind]bool{}
	known := true
	late, prompt := 0, 0
	for _, ways := range instances {
		if !slices.ContainsFunc(ways, possibly) {
			continue
		}
		if !always(ways, surely) || slices.ContainsFunc(ways, state.critical) {
			known = false
			break
		}

		for _, s := range ways {
			kinds[kind{s.Priority, s.record(Question{Type: "A"}) == ""}] = true
		}
		switch {
		case always(ways, isLate):
			late++
		case slices.ContainsFunc(ways, isLate):
			known = false
		default:
			prompt++
		}
	}

	switch {
	case !known || len(kinds) > 1:
		return onlyPrompt(surely), possibly
	case late > prompt:
		return surely, possibly
	}
	return onlyPrompt(surely), onlyPrompt(possibly)
}
