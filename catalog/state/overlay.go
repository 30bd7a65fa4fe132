package state

import (
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"muster/catalog"
	"muster/catalog/health"
	"muster/catalog/pkg/notify"
)

// ExclusionKind says why an instance must not be answered.
type ExclusionKind int

// The kinds of exclusion.
const (
	// Failed is a critical check of the instance. Guards apply.
	Failed ExclusionKind = iota
	// NodeFailed is Failed for a check of its node.
	NodeFailed
	// Maintenance is a maintenance check. No guard keeps the instance.
	Maintenance
	// Removed is Maintenance for a registration that is gone.
	Removed
	// Untagged takes the instance out of the answers for one tag. The instance does not enter a query that excludes the tag.
	Untagged
	// HostDown is Failed on weaker evidence. A name's last instances stay.
	HostDown
)

// Exclusion takes one committed instance out of the answers, before the catalog knows why.
type Exclusion struct {
	Node, ID string
	Kind     ExclusionKind
	Tag      string    // for Untagged
	Evidence string    // for people; it becomes the output of a check
	Since    time.Time // a brake counts the failures within its window
}

// Overlay shows a state with exclusions laid over its rows. The state's rows do not change. It is safe for concurrent
// use.
//
// A change of the exclusions fires the state's watches, as a commit does. So an instance that fails and recovers every
// second costs the DNS cache the answers of its own service, and not those of all others.
type Overlay struct {
	state   *State
	changed notify.Notifier
	mu      sync.Mutex // held while rows are derived or the layer changes, so that one goroutine does the work
	layer   atomic.Pointer[layer]
}

// layer is one set of exclusions. It is immutable.
type layer struct {
	number     uint64      // see [watches.nextLayer]
	exclusions []Exclusion // oldest first
}

// derived is a snapshot with a layer, and the one that it was made from. It is immutable.
type derived struct {
	from, snapshot *Snapshot
	layer          *layer
	failures       []Exclusion // those that a brake still counts
	touched        []watchKey  // of the rows in which the two snapshots differ
}

// NewOverlay returns an overlay without exclusions.
func NewOverlay(s *State) *Overlay {
	o := &Overlay{state: s}
	o.layer.Store(&layer{number: s.watches.nextLayer()})
	return o
}

// Set replaces the exclusions, and keeps the slice. If they differ from the current ones, it fires the watches of the
// rows that differ.
func (o *Overlay) Set(exclusions []Exclusion) {
	slices.SortStableFunc(exclusions, func(a, b Exclusion) int { return a.Since.Compare(b.Since) })
	if slices.Equal(exclusions, o.Exclusions()) {
		return
	}

	// No reader may get the former layer over later rows than these. It could find an instance excluded that is missing
	// here, and no watch would fire for that instance.
	o.mu.Lock()
	defer o.mu.Unlock()
	before := o.follow()
	next := &layer{number: o.state.watches.nextLayer(), exclusions: exclusions}

	var after *derived
	var changed []watchKey
	if next.extends(before.layer) {
		after = before.extend(next)
		changed = after.touched[len(before.touched):]
	} else {
		after = derive(before.from, next)
		changed = slices.Concat(before.touched, after.touched)
	}

	// A reader that sees the new layer must find the watches fired.
	o.state.watches.notifyLayer(next.number, changed)
	o.state.overlaid.Store(after)
	o.layer.Store(next)
	o.changed.Notify()
}

// extends reports whether l begins with the exclusions of another layer.
func (l *layer) extends(other *layer) bool {
	n := len(other.exclusions)
	return len(l.exclusions) >= n && slices.Equal(l.exclusions[:n], other.exclusions)
}

// Changed returns a channel that is closed when the exclusions may have changed. Call it before you read them.
func (o *Overlay) Changed() <-chan struct{} { return o.changed.Changed() }

// Committed returns the state's snapshot, without exclusions.
func (o *Overlay) Committed() *Snapshot { return o.state.Snapshot() }

// Exclusions returns the current exclusions. They must not be modified.
func (o *Overlay) Exclusions() []Exclusion { return o.layer.Load().exclusions }

// Snapshot returns the state's snapshot with the exclusions applied. Its indexes are those of the state. It allocates
// only after a change.
func (o *Overlay) Snapshot() *Snapshot {
	if d := o.current(); d != nil {
		return d.snapshot
	}

	o.mu.Lock()
	defer o.mu.Unlock()
	return o.follow().snapshot
}

// current returns the derived rows, or nil if the state or the layer has changed since.
func (o *Overlay) current() *derived {
	d := o.state.overlaid.Load()
	if d == nil || d.from != o.state.Snapshot() || d.layer != o.layer.Load() {
		return nil
	}
	return d
}

// follow lays the current layer over the state's newest snapshot. The caller holds mu.
func (o *Overlay) follow() *derived {
	d := o.current()
	if d == nil {
		d = derive(o.state.Snapshot(), o.layer.Load())
		o.state.overlaid.Store(d)
	}
	return d
}

// derive lays a layer over a snapshot.
func derive(from *Snapshot, l *layer) *derived {
	bare := derived{from: from, snapshot: from, layer: &layer{}}
	return bare.extend(l)
}

// extend returns the rows with a layer that extends d's. It writes the added exclusions to a private copy of the
// tables, with the code that applies commands. So guards react as they do to a committed failure.
func (d *derived) extend(l *layer) *derived {
	snapshot := *d.snapshot
	snapshot.generation.layer = l.number
	next := &derived{from: d.from, snapshot: &snapshot, layer: l, failures: d.failures, touched: d.touched}

	applied := len(d.layer.exclusions)
	if applied == len(l.exclusions) {
		return next
	}

	rows := *tablesOf(d.snapshot)
	rows.batch = math.MaxUint64 - uint64(applied) // no row has this batch, so the shared ones do not change
	rows.zone = nil                               // writes then record no zone changes
	t := &tx{tables: &rows, index: d.from.Index, follower: true, touched: slices.Clip(d.touched)}

	failures := slices.Clone(d.failures)
	for _, x := range l.exclusions[applied:] {
		failures = slices.DeleteFunc(failures, func(old Exclusion) bool { return t.expireFailure(old, x.Since) })
		if i := t.instance(x.Node, x.ID); i != nil {
			t.exclude(i, x)
			if i.Guard != nil {
				failures = append(failures, x)
			}
		}
	}

	rows.batch = scalarsOf(d.from).batch
	rows.zone = scalarsOf(d.from).zone
	snapshot.rows = &rows
	next.failures = failures
	next.touched = t.touched
	return next
}

// expireFailure does for an exclusion what the leader's timer does for a committed failure. It reports whether the
// failure no longer counts.
func (t *tx) expireFailure(x Exclusion, now time.Time) bool {
	old := t.transition(x.Node, x.ID)
	if old == nil || !old.Failed {
		return true
	}
	if now.Sub(x.Since) < t.instance(x.Node, x.ID).Guard.Window() || t.failurePinned(old) {
		return false
	}
	t.removeTransition(old)
	return true
}

// exclude gives an instance a check that carries the evidence.
func (t *tx) exclude(i *catalog.Instance, x Exclusion) {
	c := catalog.Check{
		Node: i.Node, ID: "_uncommitted:" + i.ID, ServiceID: i.ID, Name: "Not yet in the catalog",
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
		i.Tags = slices.DeleteFunc(slices.Clone(i.Tags), func(tag string) bool { return tag == x.Tag })
		t.putInstance(i)
		c.ID = catalog.LostTagCheckID(i.ID, x.Tag)
	}
	if !t.failsFirstCheck(i, x) {
		passing := c
		t.putCheck(&passing) // guards do not count a check that starts as critical
	}
	if x.Kind != Untagged {
		c.Status = catalog.Critical
		t.putCheck(&c)
	}
}

// failsFirstCheck reports whether an exclusion is about a check that was added to an instance which has passed none.
// An announcement does not name the check, but it can only be a new one if the catalog has no other.
func (t *tx) failsFirstCheck(i *catalog.Instance, x Exclusion) bool {
	if x.Kind != Failed && x.Kind != NodeFailed {
		return false
	}
	entry := (&Snapshot{rows: t.tables}).EntryOf(i)
	return !health.HasPassed(entry.Checks, x.Kind == NodeFailed)
}
