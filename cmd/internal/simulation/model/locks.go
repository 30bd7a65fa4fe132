package model

import (
	"iter"
	"slices"
	"time"
)

// confirmTime is how long a check fails before its sessions end. A shorter failure may be a restart. The count
// begins when all agents surely have the failure. That covers the second by which a fast check may confirm it later.
const confirmTime = 2*time.Second + 2*ChangeTime

// errorTime is how long the error replies to a fast check end no session. A reset is no reply.
const errorTime = 5 * time.Second

// Lock names a key that one session holds. The session ends with its node, and with one check on it.
type Lock struct {
	Node string // the label
	On   string // the ID of the instance that has the check, or NodeCheckID; empty: only the node counts
}

// Key returns the name of the key, which is also that of the session.
func (l Lock) Key() string { return "held/" + l.Node + "/" + l.On }

type lock struct {
	held         fact[bool]
	failingSince time.Time // zero unless its check surely fails
}

func (w *World) locksOf(label string) iter.Seq[*lock] {
	return func(yield func(*lock) bool) {
		for name, l := range w.locks {
			if name.Node == label && !yield(l) {
				return
			}
		}
	}
}

// checkOf returns the possible states of the check of a lock.
func (w *World) checkOf(l Lock) (ways []NodeCheck) {
	n := w.nodes[l.Node]
	if n == nil || n.row.may(current, NodeRow{}) {
		ways = append(ways, NodeCheck{})
	}
	switch {
	case n == nil || n.row.is(current, NodeRow{}):
		return ways
	case l.On == "":
		return append(ways, NodeCheck{true, Passing})
	case l.On == NodeCheckID:
		return append(ways, n.check.possible(current)...)
	case n.instances[l.On] == nil:
		return []NodeCheck{{}}
	}
	i := n.instances[l.On]
	for _, d := range i.definition.possible(current) {
		for _, s := range i.status.possible(current) {
			ways = append(ways, NodeCheck{d != nil && d.Check != "", s})
		}
	}
	return ways
}

func (c NodeCheck) fails() bool { return !c.Exists || c.Status == Critical }
func (c NodeCheck) works() bool { return !c.fails() }

// CanLock reports whether the node and the check of a lock surely pass.
func (w *World) CanLock(l Lock) bool {
	h := w.hosts[l.Node]
	return !slices.ContainsFunc(w.checkOf(l), NodeCheck.fails) && (h == nil || h.current && h.up.is(current, true))
}

// Locked records that a new session has taken a lock.
func (w *World) Locked(l Lock) { entry(w.locks, l).held.set(ChangeTime, true) }

// Unlocked records that the session of a lock was destroyed.
func (w *World) Unlocked(outcome Outcome, l Lock) { entry(w.locks, l).held.write(outcome, false) }

// Held returns whether a lock may be held, and whether it may be free.
func (w *World) Held(l Lock) []bool { return entry(w.locks, l).held.possible(current) }

// RepliesWithErrors records that the failure of a fast check, which begins now, consists of error replies.
func (w *World) RepliesWithErrors(label, id string, lasts time.Duration) {
	safe := errorTime
	if lasts < errorTime {
		safe += promptTime + ChangeTime // all agents have the recovery by then
	}
	w.hosts[label].instances[id].keepsLocks = time.Now().Add(safe)
}

// outlivesFailure reports whether a lock stays although its check fails.
func (w *World) outlivesFailure(l Lock) bool {
	h := w.hosts[l.Node]
	if h == nil || h.instances[l.On] == nil {
		return false
	}
	return w.Calm() && time.Now().Before(h.instances[l.On].keepsLocks)
}

// advanceLocks lets each lock end whose check may fail, and ends it once that is sure.
func (w *World) advanceLocks() {
	for name, l := range w.locks {
		if w.outlivesFailure(name) {
			continue
		}

		ways, h := w.checkOf(name), w.hosts[name.Node]
		if slices.ContainsFunc(ways, NodeCheck.fails) {
			l.held.allow(false)
		}
		gone := !slices.ContainsFunc(ways, func(c NodeCheck) bool { return c.Exists })
		switch {
		case slices.ContainsFunc(ways, NodeCheck.works) || !w.Calm() || h != nil && !h.current:
			l.failingSince = time.Time{}
		case l.failingSince.IsZero():
			l.failingSince = time.Now()
		case gone || time.Since(l.failingSince) >= confirmTime:
			l.held.settle(0, false)
		}
	}
}
