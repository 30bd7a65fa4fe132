package catalog

import "slices"

func applyObserve(t *tx, o *Observe) (Result, error) {
	if o.Status != "" && !o.Status.Valid() {
		return Result{}, Errorf(Invalid, "check %q: status %q is not one of passing, warning, critical", o.CheckID, o.Status)
	}
	c := t.check(o.Node, o.CheckID)
	if c == nil {
		return Result{}, Errorf(NotFound, "node %q has no check with id %q", o.Node, o.CheckID)
	}
	own := EqualFold(o.Observer, c.Node)
	switch {
	case o.Withdraw:
		if row := t.observation(c.Node, c.ID, o.Observer); row != nil {
			t.removeObservation(row)
			t.aggregate(row)
		}
		return Result{OK: true}, nil
	case c.Definition == nil, o.Defined != c.DefinedIndex && (o.Defined != 0 || !own):
		return Result{}, nil
	case !own && !t.observes(o.Observer):
		return Result{}, Errorf(Conflict, "observer %q is not an agent that is alive and willing", o.Observer)
	}
	t.observe(&Observation{Node: c.Node, CheckID: c.ID, Observer: o.Observer, Status: o.Status, Output: o.Output})
	return Result{OK: true}, nil
}

// registerCheck stores a check from a registration. own means that the node's own agent sent it. Once a check has
// observations, the status in a registration no longer overrides theirs.
func (t *tx) registerCheck(c *Check, own bool) {
	if c.Definition == nil {
		t.putCheck(c)
		return
	}
	status, output := c.Status, c.Output
	if old := t.check(c.Node, c.ID); old != nil && c.SameProbe(old) && t.isObserved(old) {
		c.Status, c.Output = old.Status, old.Output
	} else if own {
		c.Status, c.Output = c.Definition.InitialStatus(), ""
	}
	t.putCheck(c)
	if own {
		t.observe(&Observation{Node: c.Node, CheckID: c.ID, Observer: c.Node, Status: status, Output: output})
	}
}

// observe stores an observation and aggregates the check's status.
func (t *tx) observe(o *Observation) {
	if n := t.node(o.Observer); n != nil {
		o.Observer = n.Name // shares the string's memory
	}
	o.ModifyIndex = t.index
	if old := t.observation(o.Node, o.CheckID, o.Observer); old == nil || old.Status != o.Status || old.Output != o.Output {
		put(t, &t.observations, o)
		t.touch(resNode(o.Node))
	}
	t.aggregate(o)
}

func (t *tx) removeObservation(o *Observation) {
	remove(t, &t.observations, o)
	t.touch(resNode(o.Node))
}

// aggregate sets the status of an observation's check to what its observers agree on.
func (t *tx) aggregate(o *Observation) {
	c := t.check(o.Node, o.CheckID)
	if c == nil || c.Definition == nil {
		return
	}
	k := *c
	if k.Status, k.Output = t.aggregatedStatus(c); k.SameAs(c) {
		return
	}
	t.putCheck(&k)
	t.aggregated = append(t.aggregated, RowRef{Node: c.Node, CheckID: c.ID})
}

// dropObserver deletes all observations by an agent that can no longer update them.
func (t *tx) dropObserver(node string) {
	for _, o := range slices.Collect(t.observations.rows(byObserver, observationsBy(node))) {
		t.removeObservation(o)
		t.aggregate(o)
	}
}

// setDefinition sets c's DefinedIndex before c replaces old, which may be nil. Observations of a different definition
// are deleted.
func (t *tx) setDefinition(old, c *Check) {
	if old != nil && c.SameProbe(old) {
		c.Definition, c.DefinedIndex = old.Definition, old.DefinedIndex
		return
	}
	c.DefinedIndex = 0
	if c.Definition != nil {
		c.DefinedIndex = t.index
	}
	if old != nil {
		t.removeObservationsOf(old)
	}
	if c.Definition != nil {
		t.notify(watchObserving())
	}
}

// removeObservationsOf deletes a removed check's observations. For serfHealth it also deletes those made by that node.
func (t *tx) removeObservationsOf(c *Check) {
	if c.ID == SerfHealth {
		t.dropObserver(c.Node)
		t.notify(watchObserving())
	}
	if c.Definition == nil {
		return
	}
	for _, o := range slices.Collect(t.observations.rows(byID, observationsOf(c.Node, c.ID))) {
		t.removeObservation(o)
	}
	t.notify(watchObserving())
}

// healthChanged drops a node's observations when its serfHealth check fails, and wakes the observers.
func (t *tx) healthChanged(old, c *Check) {
	if c.ID != SerfHealth || old != nil && (old.Status == Critical) == (c.Status == Critical) {
		return
	}
	if c.Status == Critical {
		t.dropObserver(c.Node)
	}
	t.notify(watchObserving())
}

// observingChanged updates the observers after a node changed. old or n may be nil.
func (t *tx) observingChanged(old, n *Node) {
	was, is := old.Observes(), n.Observes()
	if was > 0 && is == 0 && n != nil {
		t.dropObserver(n.Name)
	}
	if was != is || old.ExternallyProbed() || n.ExternallyProbed() {
		t.notify(watchObserving())
	}
}
