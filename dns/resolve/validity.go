package resolve

import (
	"time"

	"muster/catalog"
	"muster/catalog/state"
	"muster/dns/balance"
)

// Validity says how long an answer is valid: until something that it read changes, or until a time that it names.
type Validity struct {
	Watches []<-chan struct{} // each is closed when a row that was read changes
	// Conditions cover all other inputs. They allocate nothing, and any goroutine may call them.
	Conditions []func(now time.Time) bool
	End        time.Time // zero means never
}

// OnlyWatches reports whether the answer stays valid until a watch fires.
func (v *Validity) OnlyWatches() bool { return len(v.Conditions) == 0 && v.End.IsZero() }

// earlier returns the earlier of two ends.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// Holds reports whether the answer is still valid.
func (v *Validity) Holds(now time.Time) bool {
	for _, changed := range v.Watches {
		select {
		case <-changed:
			return false
		default:
		}
	}
	for _, holds := range v.Conditions {
		if !holds(now) {
			return false
		}
	}
	return v.End.IsZero() || now.Before(v.End)
}

// Dependencies records what an answer was made from, and what a cache must do anew for each reply. Its methods do
// nothing on nil.
type Dependencies struct {
	Validity
	Draws []Draw
	// Choice is set if each reply has one of several answers. This answer is the one for Winner, which Question.Ticket has
	// selected.
	Choice *balance.Lottery
	Winner int
	// PerReply is set if the answer differs for each reply in a way that Draws and Choice do not describe.
	PerReply bool
	// Inventable is set if clients can invent any number of other names that get the same records.
	Inventable bool

	// Recent is set by the caller, and makes reading a service again cheaper. It may be nil.
	Recent *RecentEntries

	Service string          // the service whose instances were answered, if any
	Sample  []state.RowRef  // a few of the instances
	Coupled bool            // some record depends on more than one instance
	Weights balance.Weights // of the instances that have an address record
	only    []catalog.Entry // if not nil, replaces the instances of Service
}

// Draw describes a selection among the last len(Shares) answer records.
type Draw struct {
	Owner  string // owner of the records
	Shares []balance.Share
	Quota
}

func (w *Dependencies) watch(changed <-chan struct{}) {
	if w != nil {
		w.Watches = append(w.Watches, changed)
	}
}

// While adds a condition.
func (w *Dependencies) While(holds func(now time.Time) bool) {
	if w != nil {
		w.Conditions = append(w.Conditions, holds)
	}
}

// Until ends the answer's validity at a time. The zero time means never.
func (w *Dependencies) Until(end time.Time) {
	if w != nil {
		w.End = earlier(w.End, end)
	}
}

func (w *Dependencies) markPerReply() {
	if w != nil {
		w.PerReply = true
	}
}

func (w *Dependencies) markInventable(inventable bool) {
	if w != nil && inventable {
		w.Inventable = true
	}
}

// addService records that the answer is made from a service's instances.
func (w *Dependencies) addService(name string, live []candidate) {
	if w == nil {
		return
	}
	w.Coupled = w.Coupled || w.Sample != nil // a second service
	w.Service = name
	for _, i := range [...]int{0, len(live) / 2, len(live) - 1} {
		w.Sample = append(w.Sample, state.RowRef{Node: live[i].Instance.Node, ServiceID: live[i].Instance.ID})
	}
}

func (w *Dependencies) setWeights(weights balance.Weights) {
	if w != nil {
		w.Weights = weights
	}
}

// markCoupled records that instances affect each other's records, so the answer cannot be patched one instance at a
// time. Every feature that couples instances must call it.
func (w *Dependencies) markCoupled(coupled bool) {
	if w != nil && coupled {
		w.Coupled = true
	}
}
