package state

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"muster/catalog"
	"muster/catalog/internal/packed"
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
	setting sync.Mutex // held by Set
	mu      sync.Mutex // held while the layer or the rows below it are replaced; taken after setting
	layer   atomic.Pointer[layer]
}

// layer is one set of exclusions. It is immutable.
type layer struct {
	number     uint64           // see [watches.nextLayer]
	exclusions []Exclusion      // oldest first
	byPlace    map[RowRef][]int // the positions of each instance's exclusions; see [placeOf]
}

func newLayer(number uint64, exclusions []Exclusion) *layer {
	l := &layer{number: number, exclusions: exclusions, byPlace: make(map[RowRef][]int, len(exclusions))}
	for position, x := range exclusions {
		at := placeOf(x.Node, x.ID)
		l.byPlace[at] = append(l.byPlace[at], position)
	}
	return l
}

// appendChanged appends the instances that have exclusions in l, and not the same ones in another layer.
func (l *layer) appendChanged(places []RowRef, other *layer) []RowRef {
	same := func(own, others int) bool { return l.exclusions[own] == other.exclusions[others] }
	for at, positions := range l.byPlace {
		if !slices.EqualFunc(positions, other.byPlace[at], same) {
			places = append(places, at)
		}
	}
	return places
}

// tagsLeftTo returns the tags of an instance that no exclusion takes away.
func (l *layer) tagsLeftTo(i *catalog.Instance) []string {
	var lost map[string]bool
	for _, position := range l.byPlace[placeOf(i.Node, i.ID)] {
		if x := &l.exclusions[position]; x.Kind == Untagged {
			remember(&lost, x.Tag, true)
		}
	}
	if lost == nil {
		return i.Tags
	}

	var left []string
	for _, tag := range i.Tags {
		if !lost[tag] {
			left = append(left, tag)
		}
	}
	return left
}

// derived is a snapshot with a layer, and the one that it was made from. It is immutable.
type derived struct {
	from, snapshot *Snapshot
	layer          *layer
}

// NewOverlay returns an overlay without exclusions.
func NewOverlay(s *State) *Overlay {
	o := &Overlay{state: s}
	o.layer.Store(newLayer(s.watches.nextLayer(), nil))
	return o
}

// Set replaces the exclusions, and keeps the slice. If they differ from the current ones, it fires the watches of the
// rows that may differ.
func (o *Overlay) Set(exclusions []Exclusion) {
	o.setting.Lock()
	defer o.setting.Unlock()

	before := o.layer.Load()
	slices.SortStableFunc(exclusions, func(a, b Exclusion) int { return a.Since.Compare(b.Since) })
	if slices.Equal(exclusions, before.exclusions) {
		return
	}

	next := newLayer(o.state.watches.nextLayer(), exclusions)
	places := next.appendChanged(before.appendChanged(nil, next), before)

	// No reader may get the former layer over later rows than these. It could find an instance excluded that is missing
	// here, and no watch would fire for that instance.
	o.mu.Lock()
	defer o.mu.Unlock()
	changed := tablesOf(o.follow().from).watchesOfExclusions(places)

	// A reader that sees the new layer must find the watches fired.
	o.state.watches.notifyLayer(next.number, changed)
	o.layer.Store(next)
	o.changed.Notify()
}

// watchesOfExclusions returns the keys of the health, the checks and the guards that the exclusions of some instances
// can change. The list of services is not among them, or each change would void all cached answers for unknown names.
func (t *tables) watchesOfExclusions(places []RowRef) []watchKey {
	keys := []watchKey{watchAnyRow(), watchAnyGuard(), watchResource(resChecks), watchResource(resBrakes)}
	for _, at := range places {
		row := t.instanceRow(at.Node, at.ServiceID)
		if row == nil {
			continue
		}

		service := row.Key(packed.InstanceName)
		keys = append(keys,
			watchChecksOf(at.Node, at.ServiceID), watchResource(resNode(at.Node)),
			watchResource(resService(service)), watchGuards(service),
		)
	}
	return keys
}

// Changed returns a channel that is closed when the exclusions may have changed. Call it before you read them.
func (o *Overlay) Changed() <-chan struct{} { return o.changed.Changed() }

// Committed returns the state's snapshot, without exclusions.
func (o *Overlay) Committed() *Snapshot { return o.state.Snapshot() }

// Exclusions returns the current exclusions. They must not be modified.
func (o *Overlay) Exclusions() []Exclusion { return o.layer.Load().exclusions }

// Snapshot returns the state's snapshot with the exclusions applied. Its indexes are those of the state. It allocates
// only after a change, and leaves the work of applying them to the queries that need it.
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
		d = &derived{from: o.state.Snapshot(), layer: o.layer.Load()}
		d.snapshot = withLayer(d.from, d.layer)
		o.state.overlaid.Store(d)
	}
	return d
}
