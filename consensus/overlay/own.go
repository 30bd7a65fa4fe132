package overlay

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/state"
)

// registrations are this agent's own instances and checks.
type registrations struct {
	instances   map[string]*catalog.Instance // by ID
	failures    map[fact]bool
	nodeAddress string // empty while the copy lacks the node
}

func newRegistrations(instances []*catalog.Instance, checks []*catalog.Check, node *catalog.Node) registrations {
	r := registrations{instances: map[string]*catalog.Instance{}, failures: map[fact]bool{}}
	if node != nil {
		r.nodeAddress = node.Address
	}
	for _, i := range instances {
		r.instances[i.ID] = i
	}
	for _, c := range checks {
		switch {
		case c.IsMaintenance():
			r.failures[fact{kind: inMaintenance, id: c.ServiceID}] = true
		case c.Status == catalog.Critical && c.Definition == nil: // with observers, this agent has only one vote
			r.failures[fact{kind: failed, id: c.ServiceID}] = true
		}
	}
	return r
}

// holds reports whether a fact is true now.
func (r registrations) holds(f fact) bool {
	switch i := r.instances[f.id]; f.kind {
	case deregistered:
		return i == nil
	case untagged:
		return i != nil && !i.EnableTagOverride && !slices.Contains(i.Tags, f.tag)
	case replaced:
		return i != nil && r.nodeAddress != "" && endpoint(i, r.nodeAddress) != f.tag
	}
	return r.failures[f]
}

// removable returns the facts that a later change of the registrations can make true.
func (r registrations) removable() map[fact]bool {
	facts := map[fact]bool{}
	for id, i := range r.instances {
		facts[fact{kind: deregistered, id: id}] = true
		facts[fact{replaced, id, endpoint(i, r.nodeAddress)}] = true
		for _, tag := range i.Tags {
			facts[fact{untagged, id, tag}] = true
		}
	}
	return facts
}

// ownFacts tracks what this agent has to announce about its instances.
type ownFacts struct {
	now registrations
	// removable is that of the last update. Before the first, it is what the last run remembered.
	removable map[fact]bool
	// removals holds since when instances, endpoints and tags are gone. Once that is committed, no row is left to tell by.
	// The endpoint and tags of a deregistered instance wait here, because its ID may return without them.
	removals map[fact]time.Time
	// uncommitted holds since when facts are true that this agent's copy lacks.
	uncommitted map[fact]time.Time
}

// update takes the current registrations. It forgets the removals from before a time.
func (o *ownFacts) update(r registrations, snap *state.Snapshot, node string, forget, now time.Time) {
	removable, removals := r.removable(), map[fact]time.Time{}
	for f, at := range o.removals {
		if !removable[f] && !at.Before(forget) {
			removals[f] = at
		}
	}
	for f := range o.removable {
		if !removable[f] {
			removals[f] = now
		}
	}
	kept := map[bool]int{} // those that wait take no room from those that hold
	for _, f := range newestFirst(removals) {
		if kept[r.holds(f)]++; kept[r.holds(f)] > maxFacts {
			delete(removals, f)
		}
	}
	uncommitted := map[fact]time.Time{}
	exclusions(snap, node, "", func(f fact) bool {
		if r.holds(f) {
			uncommitted[f] = cmp.Or(o.uncommitted[f], now)
		}
		return r.holds(f)
	})
	o.now, o.removable, o.removals, o.uncommitted = r, removable, removals, uncommitted
}

// remembered returns what the next run needs to find its removals, also those that happen while the agent is down.
func (o *ownFacts) remembered() map[fact]bool {
	facts := maps.Clone(o.removable)
	for f := range o.removals {
		facts[f] = true
	}
	return facts
}

// uncommittedFor returns the age of the oldest fact that this agent's copy lacks, or 0.
func (o *ownFacts) uncommittedFor(now time.Time) (longest time.Duration) {
	for _, since := range o.uncommitted {
		longest = max(longest, now.Sub(since))
	}
	return longest
}

// hashes returns the facts to announce. The committed ones fill the room that is left. If the uncommitted ones alone
// are too many, the whole node counts as failed: a full announcement must not bring an instance back.
func (o *ownFacts) hashes() []uint32 {
	facts := slices.Collect(maps.Keys(o.uncommitted))
	if len(facts) > maxFacts {
		return []uint32{fact{kind: failed}.hash()}
	}
	failures := slices.SortedFunc(maps.Keys(o.now.failures), compareFacts)
	for _, f := range slices.Concat(failures, newestFirst(o.removals)) {
		if _, in := o.uncommitted[f]; !in && o.now.holds(f) && len(facts) < maxFacts {
			facts = append(facts, f)
		}
	}
	hashes := make([]uint32, len(facts))
	for i, f := range facts {
		hashes[i] = f.hash()
	}
	slices.Sort(hashes)
	return hashes
}

func newestFirst(facts map[fact]time.Time) []fact {
	return slices.SortedFunc(maps.Keys(facts), func(a, b fact) int { return cmp.Or(facts[b].Compare(facts[a]), compareFacts(a, b)) })
}

func compareFacts(a, b fact) int {
	return cmp.Or(cmp.Compare(a.id, b.id), cmp.Compare(a.kind, b.kind), cmp.Compare(a.tag, b.tag))
}
