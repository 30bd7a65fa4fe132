package model

import (
	"slices"
	"time"
)

// Guard is the guard of a service.
type Guard string

// The guards.
const (
	AnswerAll   Guard = "all"          // when_all_critical
	LastPassing Guard = "last_passing" // when_all_critical
	Brake       Guard = "brake"        // at 50 %
	SlowStart   Guard = "slow_start"   // for SlowStartTime
)

// GuardedService is the only service with a guard.
const GuardedService = "db"

// The times of the guards.
const (
	SlowStartTime = 2 * time.Second
	BrakeWindow   = 4 * time.Second
)

// guarded is what the model knows about the guard in one datacenter. It knows little unless all instances were healthy
// for a while, and since then only their health has changed.
type guarded struct {
	changed   time.Time  // when the state of an instance was last unsure
	healthyAt time.Time  // when all instances were last healthy after a quiet time; zero: unknown
	failed    []state    // the instances that may have failed since
	keeps     fact[bool] // the guard keeps all critical instances, or none; both: it may keep any

	neverEmpty bool // see RollOutBadCheck
}

func (g *guarded) forget() {
	g.healthyAt = time.Time{}
	g.keeps.allow(false, true)
}

// follows reports whether the model's knowledge lasts through a state. Maintenance ends a failure, but the end of a hold
// restores one that the guard kept.
func (g *guarded) follows(s state) bool {
	if s.unproven {
		return false
	}
	return !s.maintenance || s.onlyHeld && g.keeps.is(latest, true)
}

func (w *World) guardOf(service string) Guard {
	if service != GuardedService {
		return ""
	}
	return w.guard
}

// quietFor reports whether a leader has seen no change of the guarded service for a time.
func (w *World) quietFor(dc string, d time.Duration) bool {
	return w.Calm() && time.Since(later(w.guarded[dc].changed, w.calmFrom)) > d+time.Second
}

// guardedInstances returns the states of the instances that the guarded service may have in a datacenter.
func (w *World) guardedInstances(dc string) [][]state {
	return slices.DeleteFunc(w.states(dc, GuardedService, current), func(ways []state) bool {
		return always(ways, func(s state) bool { return s.Definition == nil })
	})
}

func (w *World) advanceGuards() {
	if w.guard == "" {
		return
	}
	for dc, g := range w.guarded {
		instances := w.guardedInstances(dc)
		fixed, failing := len(instances) > 0, 0
		for _, ways := range instances {
			first := ways[0]
			if len(ways) > 1 {
				g.changed = time.Now()
			}
			fixed = fixed && always(ways, func(s state) bool { return s.Definition == first.Definition && s.node == first.node && g.follows(s) })
			if always(ways, state.critical) {
				failing++
			}
			if first.status = Critical; slices.ContainsFunc(ways, state.critical) && !slices.Contains(g.failed, first) {
				g.failed = append(g.failed, first)
			}
		}
		switch {
		case !fixed:
			g.forget()
		case !oneSometimes(instances, state.critical) && w.quietFor(dc, BrakeWindow):
			g.healthyAt, g.failed = time.Now(), nil
			g.keeps.settle(0, false)
		case w.guard == Brake && !g.healthyAt.IsZero() && len(g.failed) < 2: // a single failed instance is never kept
		case failing < len(instances):
			g.keeps.allow(false, true)
		case time.Since(g.healthyAt) < BrakeWindow && w.Calm(): // all have failed together
			g.healthyAt = time.Time{}
			g.keeps.set(0, true)
		case !g.healthyAt.IsZero():
			g.forget()
		}
	}
}

func (s state) critical() bool { return s.status == Critical }

// Lifted records that an operator has lifted the brake in Home.
func (w *World) Lifted(outcome Outcome) {
	if g := w.guarded[Home]; outcome == Done && g.keeps.is(latest, true) {
		g.keeps.set(ChangeTime, false)
	} else if outcome != Refused {
		g.forget()
	}
}

// kept says whether the guard of a service surely keeps its critical instances in DNS, and whether it may.
func (w *World) kept(dc, service string, in view, instances [][]state) (surely, possibly bool) {
	serves := func(s state) bool { return s.Definition != nil && !s.maintenance && !s.critical() }
	keeps := &w.guarded[dc].keeps
	switch w.guardOf(service) {
	case AnswerAll:
		return !oneSometimes(instances, serves), !oneAlways(instances, serves)
	case LastPassing:
		return in != stale && keeps.is(in, true), !oneAlways(instances, serves)
	case Brake:
		return in != stale && keeps.is(in, true), in == stale || keeps.may(in, true)
	}
	return false, false
}
