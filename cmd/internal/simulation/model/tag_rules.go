package model

import (
	"slices"
	"time"
)

// The tags of a definition with TagRules.
const (
	PrimaryTag = "primary" // exclusive, and follows a check
	LeaderTag  = "leader"  // follows the lock of the instance's node
)

// report records what the check of the tag finds.
func (i *instance) report(was, now Registration) {
	if now.Unreported {
		i.claims.set(0, false, true)
	} else if now.Promoted != was.Promoted || was.Unreported {
		i.claims.set(ChangeTime, now.Promoted)
	}
	if now.Definition != was.Definition { // the check may be new
		i.claims.tolerate(ChangeTime, false)
	}
}

// withRuleTags returns the ways of an instance with the tags that its rules may give.
func (w *World) withRuleTags(label string, i *instance, in view, ways []state) []state {
	first := slices.IndexFunc(ways, state.hasRules)
	if first < 0 {
		return ways
	}
	h, locked := w.hosts[label], []bool{false}
	if l := w.locks[Lock{Node: label}]; l != nil {
		locked = slices.Clone(l.held.possible(in))
	}
	if always(ways, func(s state) bool { return !s.hasRules() || s.LockOf != "" }) { // only that host takes the lock
		locked = []bool{false}
	}
	primary := slices.Clone(i.claims.possible(in))
	// Gaining a tag needs the servers.
	settled := in != stale && w.Calm() && time.Since(w.calmFrom) >= StartTime && h.current && len(i.definition.possible(in)) == 1
	if !settled {
		locked = append(locked, false)
	}
	if !settled || !always(ways, func(s state) bool { return s.healthy(false) }) || w.mayHaveRival(i, ways[first].Service, in) && !w.holdsRole(h, i) {
		primary = append(primary, false)
	}
	if slices.ContainsFunc(ways, state.hasSinglePrimary) { // it may be kept out; the step succession knows when
		primary = append(primary, false)
	}
	if settled && w.anyRival(h, i, w.holdsRole) {
		primary = []bool{false}
	}
	return withTag(withTag(ways, PrimaryTag, primary...), LeaderTag, locked...)
}

func (s state) hasRules() bool { return s.Definition != nil && s.TagRules }

func (s state) hasSinglePrimary() bool { return s.hasRules() && s.SinglePrimary }

// HasTagRules reports whether any instance may have tag rules.
func (w *World) HasTagRules() bool {
	hasRules := func(d *Definition) bool { return d != nil && d.TagRules }
	for _, n := range w.nodes {
		for _, i := range n.instances {
			if slices.ContainsFunc(i.definition.possible(current), hasRules) {
				return true
			}
		}
	}
	return false
}

// mayHaveRival reports whether another instance of the service may hold the exclusive tag, in any datacenter. A holder
// keeps its place when its claim ends, so a former claim counts too. It does not against an instance that was just promoted.
func (w *World) mayHaveRival(i *instance, service string, in view) bool {
	claimed := stale
	if time.Since(i.promotedAt) < 2*ChangeTime {
		claimed = in
	}
	return w.anyClaim(i, service, in, claimed)
}

// anyClaim reports whether another instance of the service may claim the exclusive tag. Its definition and its claim are
// read in a view each.
func (w *World) anyClaim(i *instance, service string, defined, claimed view) bool {
	sameService := func(d *Definition) bool { return d != nil && d.TagRules && d.Service == service }
	for _, n := range w.nodes {
		for _, other := range n.instances {
			if other != i && other.claims.may(claimed, true) && slices.ContainsFunc(other.definition.possible(defined), sameService) {
				return true
			}
		}
	}
	return false
}

// withTag returns each way that has rules with the tag, without it, or both.
func withTag(ways []state, tag string, has ...bool) (out []state) {
	for _, s := range ways {
		if !s.hasRules() || slices.Contains(has, false) {
			out = append(out, s)
		}
		if s.hasRules() && slices.Contains(has, true) {
			s.Definition = new(*s.Definition)
			s.Tags = append(slices.Clone(s.Tags), tag)
			out = append(out, s)
		}
	}
	return out
}

// withAnyRuleTags returns the ways of an instance with any tags of its rules. An agent's own list of services wakes its
// watchers late when the servers change them.
func withAnyRuleTags(ways []state) []state {
	ways = slices.Clone(ways)
	for n, s := range ways {
		if s.hasRules() {
			ways[n].Definition = new(*s.Definition)
			ways[n].Tags = slices.DeleteFunc(slices.Clone(s.Tags), func(tag string) bool { return tag == PrimaryTag || tag == LeaderTag })
		}
	}
	return withTag(withTag(ways, PrimaryTag, false, true), LeaderTag, false, true)
}
