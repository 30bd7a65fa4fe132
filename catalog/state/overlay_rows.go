package state

import (
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"muster/catalog"
	"muster/catalog/health"
	"muster/catalog/internal/packed"
)

// overlaidRows applies the exclusions of a layer to one version of the rows, when a query needs them.
//
// Every commit makes a new version. If a flooded host has thousands of exclusions, applying all of them takes longer than
// the time between two commits, and every DNS query would wait for that. But an exclusion changes only the rows of its
// own service, because guards look no further. So each service gets a private copy of the tables with only its own
// exclusions, and a query never waits for those of another.
type overlaidRows struct {
	committed *Snapshot // with the generation of the layer
	layer     *layer

	all func() *Snapshot

	mu       sync.RWMutex
	services map[string]func() *Snapshot // by folded name; each function derives once
}

// withLayer returns a snapshot of the same rows, whose queries see the exclusions of a layer.
func withLayer(from *Snapshot, l *layer) *Snapshot {
	committed := *from
	committed.generation.layer = l.number
	if len(l.exclusions) == 0 {
		return &committed
	}

	rows := &overlaidRows{committed: &committed, layer: l, services: map[string]func() *Snapshot{}}
	rows.all = sync.OnceValue(rows.deriveAll)

	overlaid := committed
	overlaid.overlay = rows
	return &overlaid
}

// A query that reads instances, checks, transitions or brakes starts with one of the next three methods. Each returns a
// snapshot whose tables have the exclusions that the query needs.

// withExclusionsOf is for a query about one service.
func (s *Snapshot) withExclusionsOf(service string) *Snapshot {
	if s.overlay == nil {
		return s
	}
	return s.withRowsOf(s.overlay.ofService(service))
}

// withExclusionsAt is for a query about one instance.
func (s *Snapshot) withExclusionsAt(node, id string) *Snapshot {
	if s.overlay == nil || s.overlay.layer.byPlace[placeOf(node, id)] == nil {
		return s
	}

	row := tablesOf(s).instanceRow(node, id)
	if row == nil {
		return s
	}
	return s.withExclusionsOf(row.Key(packed.InstanceName))
}

// withAllExclusions is for any other query. It can be slow, so DNS queries must not need it.
func (s *Snapshot) withAllExclusions() *Snapshot {
	if s.overlay == nil {
		return s
	}
	return s.withRowsOf(s.overlay.all())
}

// withRowsOf returns a derived snapshot with the ACL filter of s.
func (s *Snapshot) withRowsOf(derived *Snapshot) *Snapshot {
	if s.reader == nil {
		return derived
	}

	filtered := *derived
	filtered.reader = s.reader
	return &filtered
}

// withoutLostTags replaces the instances of a list that an exclusion has changed.
func (s *Snapshot) withoutLostTags(instances []*catalog.Instance) []*catalog.Instance {
	if s.overlay == nil {
		return instances
	}

	for _, i := range instances {
		i.Tags = s.overlay.layer.tagsLeftTo(i)
	}
	return instances
}

func (o *overlaidRows) ofService(service string) *Snapshot {
	name := catalog.Fold(service)
	o.mu.RLock()
	derive := o.services[name]
	o.mu.RUnlock()

	if derive == nil {
		if !o.committed.HasService(name) { // callers can invent any number of names
			return o.committed
		}
		derive = o.addService(name)
	}
	return derive()
}

// addService returns the function that derives the rows of a service. Concurrent queries get the same one.
func (o *overlaidRows) addService(name string) func() *Snapshot {
	o.mu.Lock()
	defer o.mu.Unlock()

	if o.services[name] == nil {
		o.services[name] = sync.OnceValue(func() *Snapshot { return o.derive(name) })
	}
	return o.services[name]
}

func (o *overlaidRows) deriveAll() *Snapshot {
	services := map[string]bool{}
	for at := range o.layer.byPlace {
		if row := tablesOf(o.committed).instanceRow(at.Node, at.ServiceID); row != nil {
			services[catalog.Fold(row.Key(packed.InstanceName))] = true
		}
	}
	return o.derive(slices.Collect(maps.Keys(services))...)
}

// derive writes the exclusions of some services to a private copy of the tables. It uses the code that applies
// commands, so guards react as they do to a committed failure.
func (o *overlaidRows) derive(services ...string) *Snapshot {
	rows := *tablesOf(o.committed)
	rows.batch = math.MaxUint64 // no row has this batch, so the shared ones do not change
	rows.zone = nil             // writes then record no zone changes

	t := &tx{tables: &rows, index: o.committed.Index, follower: true}
	for _, service := range services {
		t.excludeService(service, o.layer)
	}

	rows.batch = scalarsOf(o.committed).batch
	rows.zone = scalarsOf(o.committed).zone
	derived := *o.committed
	derived.rows = &rows
	return &derived
}

// countedFailure is an exclusion that a guard may still count.
type countedFailure struct {
	node, id string
	until    time.Time // the end of its guard's window
}

// excludeService applies the exclusions of one service, oldest first.
func (t *tx) excludeService(service string, l *layer) {
	var positions []int
	for row := range t.instances.packed.rows(instancesByService, instancesOf(service)) {
		positions = append(positions, l.byPlace[placeOf(row.Key(packed.InstanceNode), row.Key(packed.InstanceID))]...)
	}
	slices.Sort(positions)

	var failures []countedFailure
	var now time.Time
	untagged := map[RowRef]bool{}
	for _, position := range positions {
		x := l.exclusions[position]
		if x.Since.After(now) && !t.braked(service) { // no failure expires under a brake
			now = x.Since
			failures = slices.DeleteFunc(failures, func(f countedFailure) bool { return t.expireFailure(f, now) })
		}

		i := t.sharedInstance(t.instanceRow(x.Node, x.ID))
		if at := placeOf(x.Node, x.ID); x.Kind == Untagged && !untagged[at] { // one write for all the tags that it loses
			untagged[at] = true
			changed := *i
			changed.Tags = l.tagsLeftTo(i)
			t.instances.put(t.batch, &changed)
		}

		t.exclude(i, x)
		if i.Guard != nil && x.Kind != Untagged {
			failures = append(failures, countedFailure{node: x.Node, id: x.ID, until: x.Since.Add(i.Guard.Window())})
		}
	}
}

// expireFailure does for an exclusion what the leader's timer does for a committed failure. It reports whether the
// failure no longer counts.
func (t *tx) expireFailure(f countedFailure, now time.Time) bool {
	if now.Before(f.until) {
		return false
	}

	old := t.transition(f.node, f.id)
	if old == nil || !old.Failed {
		return true
	}
	if t.failurePinned(old) {
		return false
	}

	t.removeTransition(old)
	return true
}

// exclude gives an instance a check that carries the evidence.
func (t *tx) exclude(i *catalog.Instance, x Exclusion) {
	c := catalog.Check{
		Node: i.Node, ID: "_uncommitted:" + i.ID, ServiceID: i.ID, ServiceName: i.Name, Name: "Not yet in the catalog",
		Status: catalog.Passing, Condition: health.Uncommitted, Output: x.Evidence,
	}
	switch x.Kind {
	case HostDown:
		c.ID, c.Condition = "_host_down:"+i.ID, health.HostDown
	case Removed:
		c.Condition = health.Removed
		fallthrough
	case Maintenance:
		c.ID, c.Notes = catalog.ServiceMaintenancePrefix+i.ID, x.Evidence
	case Untagged:
		c.ID = catalog.LostTagCheckID(i.ID, x.Tag)
	}

	if !t.failsFirstCheck(i, x) {
		t.putOverlayCheck(c) // guards do not count a check that starts as critical
	}
	if x.Kind != Untagged {
		c.Status = catalog.Critical
		t.putOverlayCheck(c)
	}
}

// putOverlayCheck is the part of [tx.putCheck] that DNS can see. No account pays for the check, and it does not repeat the
// tags of its instance, because an instance that loses 1,000 of its tags gets as many checks.
func (t *tx) putOverlayCheck(c catalog.Check) {
	c.CreateIndex = t.index
	c.ModifyIndex = t.index
	old := t.checks.put(t.batch, &c)
	t.recountAfterWrite(c.Node, c.ServiceID)

	if old != nil && old.ServiceID != c.ServiceID {
		old = nil
	}
	t.guardCheck(old, &c)
}

// failsFirstCheck reports whether an exclusion is about a check that was added to an instance which has passed none.
// An announcement does not name the check, but it can only be a new one if the catalog has no other.
func (t *tx) failsFirstCheck(i *catalog.Instance, x Exclusion) bool {
	switch x.Kind {
	case Failed:
		return !t.hasPassedCheck(i.Node, i.ID)
	case NodeFailed:
		return !t.hasPassedCheck(i.Node, i.ID) && !t.hasPassedCheck(i.Node, "")
	}
	return false
}

// hasPassedCheck is [health.HasPassed] for the checks of one instance, or of the node if owner is empty.
func (t *tx) hasPassedCheck(node, owner string) bool {
	var c catalog.Check
	for row := range t.checks.packed.rows(checksByOwner, checksOf(node, owner)) {
		packed.UnpackHealth(row, &c)
		if health.HasPassed([]*catalog.Check{&c}, true) {
			return true
		}
	}
	return false
}
