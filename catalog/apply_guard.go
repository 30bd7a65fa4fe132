package catalog

import "slices"

func applyTendTurns(t *tx, c *TendTurns) (Result, error) {
	for _, of := range c.Turns {
		old := t.turn(of.Node, of.ID)
		switch {
		case old == nil || old.Index != of.Index:
		case old.Fell:
			if !t.holds(old) {
				t.endTurn(old)
			}
		case of.Step >= RampSteps:
			t.endTurn(old)
		case of.Step > old.Step:
			next := *old
			next.Step = of.Step
			put(t, &t.turns, &next)
		}
	}
	return Result{OK: true}, nil
}

func applyLiftBrake(t *tx, c *LiftBrake) (Result, error) {
	old := t.brake(c.Service)
	if old == nil {
		return Result{}, Errorf(NotFound, "service %.80q has no active brake", c.Service)
	}
	if !old.Lifted {
		next := *old
		next.Lifted = true
		put(t, &t.brakes, &next)
		t.touch(resBrakes)
	}
	return Result{OK: true}, nil
}

// guardCheck updates the guards of the instances that a changed check covers. The check's row is already written. was
// is nil for a new check, and is is nil for a removed one.
func (t *tx) guardCheck(was, is *Check) {
	k := is
	if k == nil {
		k = was
	} else if was != nil && was.Status == is.Status {
		return
	}
	if k.ServiceID != "" {
		if i := t.instance(k.Node, k.ServiceID); i != nil {
			t.guardInstance(i, was, is)
		}
		return
	}
	for i := range t.instances.rows(byID, instancesOn(k.Node)) {
		t.guardInstance(i, was, is)
	}
}

// guardInstance is guardCheck for one instance.
func (t *tx) guardInstance(i *Instance, was, is *Check) {
	if i.Guard == nil {
		return
	}
	s := &Snapshot{tables: t.tables}
	checks := slices.Concat(s.ChecksOfInstance(i.Node, ""), s.ChecksOfInstance(i.Node, i.ID))
	to := Worst(checks)
	if is != nil {
		checks = slices.DeleteFunc(checks, func(c *Check) bool { return c.ID == is.ID })
	}
	if was != nil {
		checks = append(checks, was)
	}
	if from := Worst(checks); from != to {
		// A new check that has not passed yet does not count as a failure.
		t.turned(i, from, to, was == nil)
	}
}

// recordTransition records a change of an instance's health. newCheck means that a new check caused it.
func (t *tx) turned(i *Instance, from, to Status, fresh bool) {
	old := t.turn(i.Node, i.ID)
	switch {
	case from.healthy() && to == Critical && !fresh && i.Guard.remembers():
		put(t, &t.turns, &Turn{Node: i.Node, ID: i.ID, Service: i.Name, Index: t.index, Fell: true})
		t.engage(i)
		return
	case from.healthy() == to.healthy() && to != Maintenance:
		return
	case to.healthy() && i.Guard.SlowStart > 0 && !(old != nil && old.Fell && t.braked(i.Name)):
		// An instance that a brake kept in the answers never lost its traffic, so it needs no slow start.
		put(t, &t.turns, &Turn{Node: i.Node, ID: i.ID, Service: i.Name, Index: t.index})
	case old != nil:
		remove(t, &t.turns, old)
	}
	t.release(i.Name)
}

// maybeEngageBrake brakes a service if too many of its instances have failed. i is the latest to fail.
func (t *tx) engage(i *Instance) {
	percent := i.Guard.BrakePercent
	if percent <= 0 || t.brake(i.Name) != nil {
		return
	}
	fell := t.fallen(i.Name)
	if fell < 2 {
		return
	}
	enough := 100*fell/percent + 1 // with this many instances, the failures stay within percent
	if of := fell + t.healthy(i.Name, enough-fell); 100*fell > percent*of {
		put(t, &t.brakes, &Brake{Service: i.Name, Index: t.index, Percent: percent, Failed: fell, Of: of})
		t.touch(resBrakes)
	}
}

// maybeReleaseBrake releases a service's brake once the failed share is down to half the threshold. The gap keeps the
// brake from flapping.
func (t *tx) release(service string) {
	b := t.brake(service)
	if b == nil {
		return
	}
	fell, percent := t.fallen(service), max(b.Percent, 1)
	enough := 200*fell/percent + 1
	if fell == 0 || 200*fell <= percent*(fell+t.healthy(service, enough-fell)) {
		remove(t, &t.brakes, b)
		t.touch(resBrakes)
	}
}

func (t *tx) endTurn(old *Turn) {
	remove(t, &t.turns, old)
	t.release(old.Service)
}

// removeTransitionOf removes the transition of an instance that is removed or gets another guard.
func (t *tx) dropTurn(i *Instance) {
	if old := t.turn(i.Node, i.ID); old != nil {
		t.endTurn(old)
	}
}

// countFailed counts the instances of a service that failed recently.
func (t *tables) fallen(service string) int {
	n := 0
	for turn := range t.turns.rows(turnsByService, turnsOf(service)) {
		if turn.Fell {
			n++
		}
	}
	return n
}

// countHealthy counts the healthy instances of a service, and stops at limit.
func (t *tables) healthy(service string, limit int) int {
	n := 0
	s := &Snapshot{tables: t}
	onNode := map[string]bool{}
	for i := range t.instances.rows(instancesByService, instancesOf(service)) {
		if n >= limit {
			break
		}
		node, known := onNode[i.Node]
		if !known {
			node = Worst(s.ChecksOfInstance(i.Node, "")).healthy()
			onNode[i.Node] = node
		}
		if node && Worst(s.ChecksOfInstance(i.Node, i.ID)).healthy() {
			n++
		}
	}
	return n
}

// braked reports whether a service has a brake that no operator has lifted.
func (t *tables) braked(service string) bool {
	b := t.brake(service)
	return b != nil && !b.Lifted
}

// failurePinned reports whether a failure must be kept, because DNS answers still depend on it.
func (t *tables) holds(fall *Turn) bool {
	if t.braked(fall.Service) {
		return true
	}
	i := t.instance(fall.Node, fall.ID)
	return i != nil && i.Guard != nil && i.Guard.WhenAllCritical == AnswerLastPassing && t.healthy(fall.Service, 1) == 0
}
