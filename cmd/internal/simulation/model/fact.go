package model

import (
	"slices"
	"time"
)

// fact is something that users change and agents report. It holds every value that an agent may report now. Its first
// value is the zero value.
type fact[T comparable] struct {
	values []value[T]
	ever   []T // all values since the world's Begin
}

type value[T comparable] struct {
	v T
	// replaced is when a later change made the value wrong, or zero. Agents stop reporting it after within.
	replaced time.Time
	within   time.Duration
	// sent is when a write with an unknown outcome was sent. It may still be on its way, so no change replaces it.
	sent time.Time
	// from is when a scheduled change makes the value possible, or zero.
	from time.Time
}

// stands reports whether no change has replaced the value yet.
func (v value[T]) stands() bool { return v.replaced.IsZero() || v.replaced.After(time.Now()) }

func (v value[T]) scheduled() bool { return v.from.After(time.Now()) }

// inFlight is how long a write with an unknown outcome can take to arrive once the network works.
const inFlight = 10 * time.Second

func (f *fact[T]) init() {
	if f.values == nil {
		var zero T
		f.values, f.ever = []value[T]{{v: zero}}, []T{zero}
	}
}

func (f *fact[T]) add(v value[T]) {
	f.init()
	f.values = append(f.values, v)
	if !slices.Contains(f.ever, v.v) {
		f.ever = append(f.ever, v.v)
	}
}

// set records a change to one of the values, which agents report within the given time.
func (f *fact[T]) set(within time.Duration, to ...T) { f.setAt(time.Now(), within, to...) }

// setAt is set for a change that a timer makes. An earlier change cancels it.
func (f *fact[T]) setAt(at time.Time, within time.Duration, to ...T) {
	f.init()
	f.values = slices.DeleteFunc(f.values, value[T].scheduled)
	for i, old := range f.values {
		if old.stands() && old.sent.IsZero() {
			f.values[i].replaced, f.values[i].within = at, within
		}
	}
	for _, v := range to {
		f.add(value[T]{v: v, from: at})
	}
}

// settle is set, unless the fact has that value already.
func (f *fact[T]) settle(within time.Duration, to T) {
	if !f.is(latest, to) {
		f.set(within, to)
	}
}

// allow makes values possible until the next change.
func (f *fact[T]) allow(values ...T) {
	for _, v := range values {
		if !f.may(latest, v) {
			f.add(value[T]{v: v})
		}
	}
}

// doubt records a change that may have happened, or may still happen.
func (f *fact[T]) doubt(v T) { f.add(value[T]{v: v, sent: time.Now()}) }

// write is set or doubt.
func (f *fact[T]) write(outcome Outcome, v T) {
	switch outcome {
	case Done:
		f.set(ChangeTime, v)
	case Unknown:
		f.doubt(v)
	}
}

// tolerate lets agents report wrong values for the given time.
func (f *fact[T]) tolerate(within time.Duration, wrong ...T) {
	for _, v := range wrong {
		f.add(value[T]{v: v, replaced: time.Now(), within: within})
	}
}

// mayRevert records that the changes which not all agents have yet may be lost.
func (f *fact[T]) mayRevert() {
	for i := range f.values {
		f.values[i].replaced = time.Time{}
	}
}

// expire forgets the values that no agent may report any more, given that changes have been able to spread since from.
func (f *fact[T]) expire(from time.Time) {
	over := func(t time.Time, d time.Duration) bool {
		return !t.IsZero() && time.Since(t) >= d && time.Since(from) >= d
	}
	f.values = slices.DeleteFunc(f.values, func(v value[T]) bool { return over(v.replaced, v.within) })
	for i, v := range f.values {
		if over(v.sent, inFlight) {
			f.values[i].sent = time.Time{}
		}
	}
}

// begin forgets the history.
func (f *fact[T]) begin() { f.ever = f.possible(current) }

// view says how old the values are that a reader may see.
type view int

const (
	latest  view = iota // a consistent read
	current             // an agent that has followed all changes
	stale               // any other agent
)

func (f *fact[T]) possible(in view) (out []T) {
	f.init()
	if in == stale {
		return f.ever
	}
	for _, v := range f.values {
		if (in == current || v.stands()) && !v.scheduled() && !slices.Contains(out, v.v) {
			out = append(out, v.v)
		}
	}
	return out
}

func (f *fact[T]) may(in view, v T) bool { return slices.Contains(f.possible(in), v) }
func (f *fact[T]) is(in view, v T) bool  { return slices.Equal(f.possible(in), []T{v}) }

// sure reports whether all current agents report the same value.
func (f *fact[T]) sure() bool { return len(f.possible(current)) == 1 }

// mayReturn lets agents report any earlier value, until changes spread again.
func (f *fact[T]) mayReturn() { f.tolerate(0, slices.Clone(f.possible(stale))...) }

// save returns a function that puts the present values back.
func (f *fact[T]) save() (restore func()) {
	saved := f.possible(latest)
	return func() { f.set(ChangeTime, saved...) }
}

// reset sets the first value.
func (f *fact[T]) reset() {
	var zero T
	f.set(ChangeTime, zero)
}

// anyFact is what the world does with facts of all types.
type anyFact interface {
	begin()
	sure() bool
	expire(from time.Time)
	mayRevert()
	mayReturn()
	save() (restore func())
	reset()
}

// entry returns the element of a map, and creates it if it is missing.
func entry[K comparable, V any](m map[K]*V, key K) *V {
	if m[key] == nil {
		m[key] = new(V)
	}
	return m[key]
}
