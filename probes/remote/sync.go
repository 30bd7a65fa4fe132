package remote

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/pkg/notify"
	"muster/catalog/state"
)

// assign recomputes this agent's targets if the catalog's checks or observers changed, and passes them to the prober.
// It returns the commands that add or remove the ping checks of external nodes.
func (o *Observer) assign(snap *state.Snapshot) []command.Command {
	if o.assignmentChanged != nil {
		select {
		case <-o.assignmentChanged:
		default:
			return nil
		}
	}
	began := time.Now()
	defer func() {
		o.reassignDelay = min(max(minReassignDelay, reassignDelayFactor*time.Since(began)), busyInterval)
	}()
	all, changed := snap.Observed()
	o.assignmentChanged = changed
	checks := slices.DeleteFunc(slices.Clone(all), func(c *catalog.Check) bool { return !probeable(c.Definition) })
	observers := snap.Observers()

	targets := map[string]target{}
	assigned := map[*catalog.Check]int{}
	short := Assign(checks, observers, snap.HasAgent, func(check, observer int) {
		if catalog.EqualFold(observers[observer].Name, o.cfg.Node) {
			t := targetOf(checks[check])
			t.first = assigned[checks[check]] == 0
			targets[t.id] = t
		}
		assigned[checks[check]]++
	})
	o.updateCoverage(snap, all, assigned)

	o.cfg.Metrics.SetTargets(len(targets), short)
	o.targets = targets
	o.reconcile(snap)
	return nodeChecks(snap, func(c *catalog.Check) (assignedHere bool) {
		Assign([]*catalog.Check{c}, observers, snap.HasAgent, func(_, observer int) {
			assignedHere = assignedHere || catalog.EqualFold(observers[observer].Name, o.cfg.Node)
		})
		return assignedHere
	})
}

// reconcile passes the targets to the prober and drops the state of former targets.
func (o *Observer) reconcile(snap *state.Snapshot) {
	defs, last := make([]catalog.CheckDefinition, 0, len(o.targets)), map[string]catalog.Status{}
	for _, id := range slices.Sorted(maps.Keys(o.targets)) {
		t := o.targets[id]
		defs = append(defs, t.definition())
		if seen := snap.Observation(t.check.Node, t.check.ID, o.cfg.Node); seen != nil && seen.Status != "" {
			last[id] = seen.Status
		} else {
			last[id] = t.check.Status // continue from the other observers' status
		}
	}
	o.reconcileStatusLogs(last)
	o.cfg.Prober.Reconcile(defs, last)
	o.mu.Lock()
	maps.DeleteFunc(o.results, func(id string, _ result) bool { _, is := o.targets[id]; return !is })
	o.mu.Unlock()
	maps.DeleteFunc(o.sent, func(id string, _ sentResult) bool { _, is := o.targets[id]; return !is })
	maps.DeleteFunc(o.critical, func(id string, _ time.Time) bool { _, is := o.targets[id]; return !is })
}

// pendingCommands returns the commands that bring the catalog up to date with this agent's results, failures first.
// waiting is set if a deregistration will be due.
func (o *Observer) pendingCommands(snap *state.Snapshot, now time.Time) (commands []command.Command, waiting bool) {
	o.mu.Lock()
	results := maps.Clone(o.results)
	o.mu.Unlock()
	outputs := now.Sub(o.flushed) >= o.cfg.UpdateInterval
	if outputs {
		o.flushed = now
	}
	var observations []*command.Observe
	disagreements := 0
	assignedHere := map[[2]string]bool{}
	for _, id := range slices.Sorted(maps.Keys(o.targets)) {
		t := o.targets[id]
		assignedHere[[2]string{catalog.Fold(t.check.Node), t.check.ID}] = true
		row := snap.Check(t.check.Node, t.check.ID)
		if row == nil || row.DefinedIndex != t.check.DefinedIndex {
			continue // the next sync sees the change
		}
		v, probed := results[id]
		if err := o.permit(snap, o.observation(&t, v)); err != nil { // abstaining needs fewer permissions, and `muster why` shows the reason
			v = result{"", err.Error()}
		}
		if probed && o.due(snap, &t, v, outputs, now) {
			o.sent[id] = sentResult{v, now}
			observations = append(observations, o.observation(&t, v))
		} else if probed && !outputs && o.lacksOutput(snap, &t, v) {
			notify.Signal(o.newOutput) // the wait before this sync may have taken the signal
		}
		if probed && v.status != "" && v.status != row.Status {
			disagreements++
		}
		remove, soon := o.deregisterIfExpired(&t, row, now)
		if remove != nil {
			commands = append(commands, remove)
		}
		waiting = waiting || soon
	}
	o.cfg.Metrics.SetDisagreements(disagreements)
	observations = append(observations, o.cleanupCommands(snap, assignedHere)...)
	slices.SortStableFunc(observations, func(a, b *command.Observe) int { return cmp.Compare(priority(a), priority(b)) })
	for _, n := range observations {
		commands = append(commands, n)
	}
	return commands, waiting
}

// priority orders observations. Failures have the lowest value and are sent first.
func priority(o *command.Observe) int {
	switch {
	case o.Retract:
		return 3
	case o.Status == catalog.Critical:
		return 0
	case o.Status == catalog.Warning:
		return 1
	}
	return 2
}

func (o *Observer) observation(t *target, v result) *command.Observe {
	return &command.Observe{
		Node: t.check.Node, CheckID: t.check.ID, Observer: o.cfg.Node, Defined: t.check.DefinedIndex, Status: v.status, Output: v.output,
	}
}

// due reports whether a result must be sent. It must if the catalog lacks it and it is not in flight, or if applying it
// again would change the check's status.
func (o *Observer) due(snap *state.Snapshot, t *target, v result, outputs bool, now time.Time) bool {
	has := snap.Observation(t.check.Node, t.check.ID, o.cfg.Node)
	sent, was := o.sent[t.id]
	switch {
	case has != nil && has.Status == v.status && has.Output == v.output:
		delete(o.sent, t.id)
		return snap.NeedsAggregation(snap.Check(t.check.Node, t.check.ID))
	case was && now.Sub(sent.at) < busyInterval && (sent.result == v || sent.status == v.status && !outputs):
		return false
	}
	return has == nil || has.Status != v.status || outputs
}

// lacksOutput reports whether the catalog has another output than a result that has not been sent.
func (o *Observer) lacksOutput(snap *state.Snapshot, t *target, v result) bool {
	has := snap.Observation(t.check.Node, t.check.ID, o.cfg.Node)
	return has != nil && has.Output != v.output && o.sent[t.id].result != v
}

// cleanupCommands returns observations for checks that are not assigned to this agent. It retracts from former
// targets. For its own node's checks, it repeats its result if a vanished observer left the status undecided.
func (o *Observer) cleanupCommands(snap *state.Snapshot, assignedHere map[[2]string]bool) []*command.Observe {
	var out []*command.Observe
	for _, seen := range snap.ObservationsBy(o.cfg.Node) {
		observe := &command.Observe{Node: seen.Node, CheckID: seen.CheckID, Observer: o.cfg.Node}
		switch own := catalog.EqualFold(seen.Node, o.cfg.Node); {
		case own:
			if c := snap.Check(seen.Node, seen.CheckID); c != nil && snap.NeedsAggregation(c) {
				observe.Status, observe.Output = seen.Status, seen.Output
				out = append(out, observe)
			}
		case !assignedHere[[2]string{catalog.Fold(seen.Node), seen.CheckID}]:
			observe.Retract = true
			out = append(out, observe)
		}
	}
	return out
}

// deregisterIfExpired returns the command that removes a service whose check was critical for too long. Only the
// check's first observer sends it. soon is set while the timeout is running.
func (o *Observer) deregisterIfExpired(t *target, row *catalog.Check, now time.Time) (remove command.Command, soon bool) {
	after := max(t.check.Definition.DeregisterCriticalServiceAfter, 0)
	if after == 0 || row.ServiceID == "" || !t.first || row.Status != catalog.Critical {
		if _, known := o.critical[t.id]; known {
			delete(o.critical, t.id)
			o.saved.critical.Forget(t.id)
		}
		return nil, false
	}
	since, known := o.critical[t.id]
	if !known {
		since = o.saved.criticalSince(t.id, now)
		o.critical[t.id] = since
	}
	if now.Sub(since) < max(after, catalog.MinDeregisterAfter) {
		return nil, true
	}
	return &command.Deregister{Node: row.Node, ServiceID: row.ServiceID}, true
}
