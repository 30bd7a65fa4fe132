package state

import (
	"cmp"
	"slices"
	"strings"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/health"
)

const transitionsByService = 1

func transitionsTable() descriptor {
	place := func(a, b *catalog.HealthTransition) int {
		return cmp.Or(catalog.CompareFold(a.Node, b.Node), strings.Compare(a.ID, b.ID))
	}
	return &tableDescriptor[catalog.HealthTransition]{
		rowType: rowType[catalog.HealthTransition]{
			kind: recordTransition, name: "turns of health", copied: true,
			watches: func(r *catalog.HealthTransition, touch func(watchKey)) {
				touch(watchAnyGuard())
				touch(watchGuards(r.Service))
			},
			beforeWrite: beforeTransitionWrite,
			afterWrite:  afterTransitionWrite,
			writes:      func(w *Writes) *[]Write[catalog.HealthTransition] { return &w.Transitions },
		},
		field: func(t *tables) *table[catalog.HealthTransition] { return &t.transitions },
		indexes: []index[catalog.HealthTransition]{
			{order: place},
			{order: func(a, b *catalog.HealthTransition) int {
				return cmp.Or(catalog.CompareFold(a.Service, b.Service), place(a, b))
			}},
		},
	}
}

func brakesTable() descriptor {
	return &tableDescriptor[catalog.Brake]{
		rowType: rowType[catalog.Brake]{
			kind: recordBrake, name: "brakes", copied: true,
			watches:     func(b *catalog.Brake, touch func(watchKey)) { touch(watchAnyGuard()); touch(watchGuards(b.Service)) },
			beforeWrite: beforeBrakeWrite,
			writes:      func(w *Writes) *[]Write[catalog.Brake] { return &w.Brakes },
		},
		field:   func(t *tables) *table[catalog.Brake] { return &t.brakes },
		indexes: []index[catalog.Brake]{{order: func(a, b *catalog.Brake) int { return catalog.CompareFold(a.Service, b.Service) }}},
	}
}

func applyAdvanceTransitions(t *tx, c *command.AdvanceTransitions) (command.Result, error) {
	for _, of := range c.Transitions {
		old := t.transition(of.Node, of.ID)
		switch {
		case old == nil || old.Index != of.Index:
		case old.Failed:
			if !t.failurePinned(old) {
				t.removeTransition(old)
			}
		case of.Step >= catalog.RampSteps:
			t.removeTransition(old)
		case of.Step > old.Step:
			next := *old
			next.Step = of.Step
			put(t, &t.transitions, &next)
		}
	}
	return command.Result{OK: true}, nil
}

func applyLiftBrake(t *tx, c *command.LiftBrake) (command.Result, error) {
	old := t.brake(c.Service)
	if old == nil {
		return command.Result{}, catalog.Errorf(catalog.NotFound, "service %.80q has no active brake", c.Service)
	}
	if !old.Lifted {
		next := *old
		next.Lifted = true
		put(t, &t.brakes, &next)
		t.touch(resBrakes)
		for i := range t.instances.rows(instancesByService, instancesOf(old.Service)) {
			t.noteIfKept(i)
		}
	}
	return command.Result{OK: true}, nil
}

// guardCheck updates the guards of the instances that a changed check covers. The check's row is already written. was
// is nil for a new check, and is is nil for a removed one.
func (t *tx) guardCheck(was, is *catalog.Check) {
	k := is
	if k == nil {
		k = was
	} else if was != nil && was.Status == is.Status {
		return
	}

	if k.ServiceID != "" {
		if row := t.instances.packed.first(instancesWithGuards, instanceOn(k.Node, k.ServiceID)); row != nil {
			t.guardInstance(t.sharedInstance(row), was, is)
		}
		return
	}

	if from, to := worstAround(t.decidingChecks(k.Node, ""), was, is); from == to {
		t.noteKeptOn(k.Node) // the node's status stays, so that of each instance does too
		return
	}
	for row := range t.instances.packed.rows(instancesWithGuards, instancesOn(k.Node)) {
		t.guardInstance(t.sharedInstance(row), was, is)
	}
}

// worstAround returns the worst status among checks before and after one of them changed. The list is from after the
// change, and is modified. was and is are as in guardCheck.
func worstAround(checks []*catalog.Check, was, is *catalog.Check) (from, to catalog.Status) {
	to = catalog.Worst(checks)
	if is != nil {
		checks = slices.DeleteFunc(checks, func(c *catalog.Check) bool { return c.ID == is.ID })
	}
	if was != nil {
		checks = append(checks, was)
	}
	return catalog.Worst(checks), to
}

// guardInstance is guardCheck for one guarded instance.
func (t *tx) guardInstance(i *catalog.Instance, was, is *catalog.Check) {
	switch from, to := worstAround(t.checksFor(i), was, is); {
	case from == to:
		t.noteIfKept(i) // a hold hides the change
	case is == nil && to == catalog.Critical && health.WasKept(was):
		t.restoreFailure(i, was.Condition)
	default:
		t.recordTransition(i, health.StatusChange{From: from, To: to, ByNewCheck: was == nil})
	}
}

// recordTransition records a change of an instance's health.
func (t *tx) recordTransition(i *catalog.Instance, change health.StatusChange) {
	old := t.transition(i.Node, i.ID)
	change.Braked = old != nil && old.Failed && t.braked(i.Name)
	switch change.Step(i.Guard) {
	case health.CountFailure:
		t.putFailure(i)
		t.maybeEngageBrake(i, health.Failures.EngageBrake)
	case health.StartSlowly:
		put(t, &t.transitions, t.newTransition(i))
		t.maybeReleaseBrake(i.Name)
	case health.Forget:
		if old != nil {
			remove(t, &t.transitions, old)
		}
		t.maybeReleaseBrake(i.Name)
	}
}

func (t *tx) putFailure(i *catalog.Instance) {
	failure := t.newTransition(i)
	failure.Failed = true
	put(t, &t.transitions, failure)
}

// newTransition copies the names, which would otherwise keep this version of the instance's row in memory.
func (t *tx) newTransition(i *catalog.Instance) *catalog.HealthTransition {
	return &catalog.HealthTransition{Node: strings.Clone(i.Node), ID: strings.Clone(i.ID), Service: strings.Clone(i.Name), Index: t.index}
}

// restoreFailure gives a guard the failure back that a hold has ended. The brake returns unless it would have been
// released by now.
func (t *tx) restoreFailure(i *catalog.Instance, was catalog.Condition) {
	if !i.Guard.TracksFailures() {
		return
	}
	t.rulesLevel = max(t.rulesLevel, catalog.LevelHeldGuards)
	t.putFailure(i)
	if was != health.WasBraked {
		return
	}
	if b := t.brake(i.Name); b != nil && b.Index == t.index { // its counts lack this instance
		remove(t, &t.brakes, b)
	}
	t.maybeEngageBrake(i, health.Failures.SustainBrake)
}

// maybeEngageBrake brakes a service if a rule finds that too many of its instances have failed. i is the latest to fail.
func (t *tx) maybeEngageBrake(i *catalog.Instance, tooMany func(health.Failures) (of int, yes bool)) {
	if i.Guard.BrakePercent <= 0 || t.brake(i.Name) != nil {
		return
	}
	f := t.failures(i.Name, i.Guard.BrakePercent)
	if of, yes := tooMany(f); yes {
		put(t, &t.brakes, &catalog.Brake{Service: strings.Clone(i.Name), Index: t.index, Percent: f.Percent, Failed: f.Count, Of: of})
		t.touch(resBrakes)
	}
}

// maybeReleaseBrake releases a service's brake if too few failures are left.
func (t *tx) maybeReleaseBrake(service string) {
	b := t.brake(service)
	if b == nil {
		return
	}
	if _, sustain := t.failures(service, max(b.Percent, 1)).SustainBrake(); !sustain {
		remove(t, &t.brakes, b)
		t.touch(resBrakes)
	}
}

func (t *tx) removeTransition(old *catalog.HealthTransition) {
	remove(t, &t.transitions, old)
	t.maybeReleaseBrake(old.Service)
}

// removeTransitionOf removes the transition of an instance that is removed or gets another guard.
func (t *tx) removeTransitionOf(i *catalog.Instance) {
	if old := t.transition(i.Node, i.ID); old != nil {
		t.removeTransition(old)
	}
}

// failures counts the instances of a service that failed recently.
func (t *tx) failures(service string, percent int) health.Failures {
	return health.Failures{
		Count:   t.countFailures(service),
		Percent: percent,
		Healthy: func(limit int) int { return t.countHealthy(service, limit) },
	}
}

// braked reports whether a service has a brake that no operator has lifted.
func (t *tables) braked(service string) bool { return t.brake(service).Holds() }

// failurePinned reports whether a failure must be kept, because DNS answers still depend on it.
func (t *tx) failurePinned(failure *catalog.HealthTransition) bool {
	if t.braked(failure.Service) {
		return true
	}
	i := t.instance(failure.Node, failure.ID)
	return i != nil && i.Guard != nil && i.Guard.WhenAllCritical == catalog.AnswerLastPassing && t.countHealthy(failure.Service, 1) == 0
}

// Transition returns an instance's health transition, or nil.
func (s *Snapshot) Transition(node, id string) *catalog.HealthTransition {
	s = s.withExclusionsAt(node, id)
	return ifVisible(s, tablesOf(s).transition(node, id))
}

// Transitions returns all health transitions, sorted by node and ID. The channel closes when a transition or brake
// changes.
func (s *Snapshot) Transitions() ([]*catalog.HealthTransition, <-chan struct{}) {
	s = s.withAllExclusions()
	return visible(s, slices.Collect(tablesOf(s).transitions.rows(byID, nil))), s.watch(watchAnyGuard())
}

// FailurePinned reports whether a failure must be kept, because DNS answers still depend on it.
func (s *Snapshot) FailurePinned(failure *catalog.HealthTransition) bool {
	s = s.withExclusionsOf(failure.Service)
	reading := tx{tables: tablesOf(s)}
	return reading.failurePinned(failure)
}

// Brakes returns all brakes, sorted by service.
func (s *Snapshot) Brakes() ([]*catalog.Brake, QueryIndex) {
	s = s.withAllExclusions()
	return visible(s, slices.Collect(tablesOf(s).brakes.rows(byID, nil))), s.queryIndex(resBrakes)
}

// WatchBrake returns a service's brake, or nil. The channel closes when the brake or a transition of the service
// changes.
func (s *Snapshot) WatchBrake(service string) (*catalog.Brake, <-chan struct{}) {
	s = s.withExclusionsOf(service)
	return ifVisible(s, tablesOf(s).brake(service)), s.watch(watchGuards(service))
}
