package state

import (
	"cmp"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"muster/catalog"
	"muster/catalog/health"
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
	// Untagged takes the instance out of the answers for one tag.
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

// Overlay shows a state with exclusions laid over its rows. The state itself does not change. It is safe for
// concurrent use.
type Overlay struct {
	state *State
	layer atomic.Pointer[layer] // nil without exclusions
}

// layer is one set of exclusions.
type layer struct {
	exclusions []Exclusion // oldest first

	mu   sync.Mutex // held while rows are derived, so that one reader does the work
	last atomic.Pointer[derived]
	base atomic.Pointer[derived] // of an earlier layer whose exclusions are the first of these; nil once last is set
}

// derived is a snapshot with a layer, and the one that it was made from.
type derived struct {
	from, snapshot *Snapshot
	applied        int         // the number of exclusions
	failures       []Exclusion // those that a brake still counts
}

// NewOverlay returns an overlay without exclusions.
func NewOverlay(s *State) *Overlay { return &Overlay{state: s} }

// Set replaces the exclusions, and keeps the slice. Only one goroutine may call it. If they differ from the current
// ones, later snapshots are not the [Generation.SameState] as earlier ones, so caches start again.
func (o *Overlay) Set(exclusions []Exclusion) {
	slices.SortStableFunc(exclusions, func(a, b Exclusion) int { return a.Since.Compare(b.Since) })
	switch {
	case len(exclusions) == 0:
		o.layer.Store(nil)
	case !slices.Equal(exclusions, o.Exclusions()):
		next := &layer{exclusions: exclusions}
		if l := o.layer.Load(); l != nil && len(l.exclusions) < len(exclusions) && slices.Equal(l.exclusions, exclusions[:len(l.exclusions)]) {
			next.base.Store(cmp.Or(l.last.Load(), l.base.Load()))
		}
		o.layer.Store(next)
	}
}

// Committed returns the state's snapshot, without exclusions.
func (o *Overlay) Committed() *Snapshot { return o.state.Snapshot() }

// Exclusions returns the current exclusions. They must not be modified.
func (o *Overlay) Exclusions() []Exclusion {
	if l := o.layer.Load(); l != nil {
		return l.exclusions
	}
	return nil
}

// Snapshot returns the state's snapshot with the exclusions applied. Its indexes and watches are those of the state. It
// allocates only after a change.
func (o *Overlay) Snapshot() *Snapshot {
	from, l := o.state.Snapshot(), o.layer.Load()
	if l == nil {
		return from
	}
	if last := l.last.Load(); last != nil && last.from == from {
		return last.snapshot
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	from, last := o.state.Snapshot(), l.last.Load()
	if last != nil && last.from == from {
		return last.snapshot
	}
	start := cmp.Or(last, l.base.Swap(nil))
	if start == nil || tablesOf(start.from) != tablesOf(from) {
		start = &derived{snapshot: from}
	}
	with := *from
	with.generation.layer, with.rows = l, start.snapshot.rows
	next := &derived{from: from, snapshot: &with, applied: start.applied, failures: start.failures}
	if next.applied < len(l.exclusions) {
		next.apply(l.exclusions[next.applied:])
	}
	l.last.Store(next)
	return &with
}

// apply writes more exclusions to a private copy of the tables, with the code that applies commands. So guards react as
// they do to a committed failure.
func (d *derived) apply(exclusions []Exclusion) {
	rows := *tablesOf(d.snapshot)
	// No row of the tables has this batch, so they do not change. Without a zone, writes record no zone changes.
	rows.batch, rows.zone = math.MaxUint64-uint64(d.applied), nil
	t := &tx{tables: &rows, index: d.from.Index, follower: true}
	failures := slices.Clone(d.failures)
	for _, x := range exclusions {
		failures = slices.DeleteFunc(failures, func(old Exclusion) bool { return t.expireFailure(old, x.Since) })
		if i := t.instance(x.Node, x.ID); i != nil {
			t.exclude(i, x)
			if i.Guard != nil {
				failures = append(failures, x)
			}
		}
	}
	rows.batch, rows.zone = tablesOf(d.from).batch, tablesOf(d.from).zone
	d.snapshot.rows, d.applied, d.failures = &rows, d.applied+len(exclusions), failures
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
		c.ID += ":" + x.Tag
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
	return !health.HasPassed(t.checksFor(i), x.Kind == NodeFailed)
}
