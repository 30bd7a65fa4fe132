package model

import (
	"maps"
	"slices"
	"time"
)

// The model knows the holder of PrimaryTag once an instance has been its first claimant, or was promoted while no other
// claimed it. That instance keeps the tag against all rivals, until anything about it is in doubt.

// advanceRoles notes and forgets holders. It runs before facts expire, so it misses no doubt.
func (w *World) advanceRoles() {
	for _, h := range w.hosts {
		for _, i := range h.instances {
			switch {
			case w.holdsRole(h, i):
			case w.surelyClaims(h, i) && !i.last.SinglePrimary && !w.mayHaveRival(i, i.last.Service, current):
				i.holderSince = time.Now()
			default:
				i.holderSince = time.Time{}
			}
		}
	}
}

// Promoting records that an instance has just denied the role, and is about to claim it.
func (w *World) Promoting(label, id string) {
	h := w.hosts[label]
	i := h.instances[id]
	if i != nil && w.surelyReports(h, i, false) && !w.anyClaim(i, i.last.Service, current, current) {
		i.promotedAt = time.Now()
	}
}

// surelyClaims reports whether all agents know that an instance is healthy and claims the tag.
func (w *World) surelyClaims(h *host, i *instance) bool { return w.surelyReports(h, i, true) }

// SurelyReports is surelyReports for the instance with an ID on a host.
func (w *World) SurelyReports(label, id string, claims bool) bool {
	h := w.hosts[label]
	return h.instances[id] != nil && w.surelyReports(h, h.instances[id], claims)
}

// surelyReports reports whether all agents know that an instance is healthy, and that it claims the tag or does not.
func (w *World) surelyReports(h *host, i *instance, claims bool) bool {
	if i.last.Definition == nil || !i.claims.is(current, claims) || !i.definition.is(current, i.last.Definition) {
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

// Contested returns the host and ID of a rival, if an instance on a client is sure to claim the tag, and so is that rival
// on another client.
func (w *World) Contested(label, id string) (rivalAt, rivalID string, contested bool) {
	at := w.hosts[label]
	i := at.instances[id]
	if i == nil || at.Server || !w.AllCurrent() || !w.surelyClaims(at, i) {
		return "", "", false
	}

	for _, other := range slices.Sorted(maps.Keys(w.hosts)) {
		h := w.hosts[other]
		if h == at || h.Server || h.Datacenter != at.Datacenter {
			continue
		}
		for _, otherID := range slices.Sorted(maps.Keys(h.instances)) {
			if rival := h.instances[otherID]; w.surelyClaims(h, rival) && rival.last.Service == i.last.Service {
				return other, otherID, true
			}
		}
	}
	return "", "", false
}
