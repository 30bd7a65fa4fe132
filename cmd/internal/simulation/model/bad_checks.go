package model

import (
	"slices"
	"time"
)

// BadCheckID returns the ID of the check that a rollout adds to an instance. It never passes.
func BadCheckID(instance string) string { return "bad:" + instance }

// BadCheck records that an agent has added the bad check to an instance, or has removed it.
func (w *World) BadCheck(label, id string, exists bool) {
	w.hosts[label].instances[id].badCheck.set(ChangeTime, exists)
}

// RollOutBadCheck says that a number of instances of a service in Home are about to get the bad check, all at once. If
// the guard surely covers them, the service's name must not be empty at any moment until TakeBackBadCheck.
func (w *World) RollOutBadCheck(service string, count int) {
	g, guard := w.guarded[Home], w.guardOf(service)
	if guard != LastPassing && guard != Brake {
		return
	}
	if guard == Brake && count < 2 { // a single failed instance is never kept
		return
	}

	instances := w.guardedInstances(Home)
	unproven := oneSometimes(instances, func(s state) bool {
		return s.Definition == nil || s.Check == "" || s.status != Passing || s.maintenance
	})
	g.neverEmpty = w.Calm() && time.Since(g.healthyAt) < time.Second && len(instances) == count && !unproven
}

// TakeBackBadCheck ends the promise of RollOutBadCheck.
func (w *World) TakeBackBadCheck() { w.guarded[Home].neverEmpty = false }

// staysFilled reports whether a rollout of the bad check must not empty the answer to a question.
func (w *World) staysFilled(q Question) bool {
	wholeService := q.Kind == ServiceName && q.Subject == GuardedService && q.Tags == ""
	return wholeService && w.guarded[q.Datacenter].neverEmpty
}

// ownStatuses returns what the checks of an instance may say together.
func (i *instance) ownStatuses(in view) []Status {
	var statuses []Status
	if i.badCheck.may(in, false) {
		statuses = i.status.possible(in)
	}
	if i.badCheck.may(in, true) && !slices.Contains(statuses, Critical) {
		statuses = append(slices.Clone(statuses), Critical)
	}
	return statuses
}

// mayFailFirstCheck reports whether a critical check may have been added to an instance that has no check of its own.
// No guard counts that as a failure.
func (n *node) mayFailFirstCheck(i *instance, d *Definition, in view) bool {
	return d.Check == "" && (i.badCheck.may(in, true) || n.check.may(in, NodeCheck{Exists: true, Status: Critical}))
}
