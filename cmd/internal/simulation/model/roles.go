package model

import (
	"slices"
	"time"
)

// The model knows the holder of PrimaryTag once an instance has been its only claimant. That instance keeps the tag against
// all rivals, until anything about it is in doubt.

// advanceRoles notes and forgets holders. It runs before facts expire, so it misses no doubt.
func (w *World) advanceRoles() {
	for _, h := range w.hosts {
		for _, i := range h.instances {
			switch {
			case w.holdsRole(h, i):
			case w.surelyClaims(h, i) && !w.mayHaveRival(i, i.last.Service, current):
				i.holderSince = time.Now()
			default:
				i.holderSince = time.Time{}
			}
		}
	}
}

// surelyClaims reports whether all agents know that an instance is healthy and claims the tag.
func (w *World) surelyClaims(h *host, i *instance) bool {
	if i.last.Definition == nil || !i.claims.is(current, true) || !i.definition.is(current, i.last.Definition) {
		return false
	}
	if !w.Calm() || time.Since(w.calmFrom) < StartTime || !h.current {
		return false
	}
	return always(w.statesOf(h.node, i, current), func(s state) bool { return s.hasRules() && s.healthy(false) })
}

func (w *World) holdsRole(h *host, i *instance) bool {
	return i.holderSince.After(w.calmFrom) && w.surelyClaims(h, i)
}

// anyRival reports whether a test holds for another instance of the same service and datacenter.
func (w *World) anyRival(at *host, of *instance, test func(*host, *instance) bool) bool {
	for _, h := range w.hosts {
		for _, i := range h.instances {
			if i == of || h.Datacenter != at.Datacenter || !test(h, i) {
				continue
			}
			if slices.ContainsFunc(of.definition.possible(current), func(d *Definition) bool { return d != nil && d.Service == i.last.Service }) {
				return true
			}
		}
	}
	return false
}

// Contested reports whether an instance on a client is sure to claim the tag, and so is one on another client.
func (w *World) Contested(label, id string) bool {
	at := w.hosts[label]
	i := at.instances[id]
	if i == nil || at.Server || !w.AllCurrent() || !w.surelyClaims(at, i) {
		return false
	}
	return w.anyRival(at, i, func(h *host, rival *instance) bool { return h != at && !h.Server && w.surelyClaims(h, rival) })
}
