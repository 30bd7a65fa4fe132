package answers

import (
	"bytes"
	"math/bits"
	"math/rand/v2"
	"time"
)

// Slot is a response's place in a table.
type Slot struct {
	Hash uint64
	Used uint64 // batch in which it was last found or stored
	*Response
}

// is reports whether the slot holds the response for a key.
func (s *Slot) is(hash uint64, key []byte) bool {
	return s.Response != nil && s.Hash == hash && bytes.Equal(s.Key(), key)
}

// Table is a hash table with linear probing. It grows up to a limit in bytes, and then evicts responses that were
// not used recently.
//
// Nobody asks again for a service that is gone, so a sweep goes round the table and drops outdated responses. Stores and
// changes of the catalog move it, and hits do not. Stores alone keep the outdated responses to a fraction of the valid ones.
type Table struct {
	slots    []Slot // a power of two, at most half full
	count    int
	bytes    int
	MaxBytes int

	hand    uint64 // the next slot to sweep, modulo the size
	unswept int    // slots that changes of the catalog have left to sweep
}

const (
	firstSlots = 64
	// SweptPerChange is how many slots are swept for each store, and for each change of the catalog.
	SweptPerChange = 32
	// maxSweptPerBatch limits the delay of a worker's next batch after many changes.
	maxSweptPerBatch = 128
)

// Usage returns the number of responses and of slots, and the responses' size in bytes.
func (t *Table) Usage() (responses, slots, bytes int) { return t.count, len(t.slots), t.bytes }

// Find returns the slot for a key, or nil.
func (t *Table) Find(hash uint64, key []byte) *Slot {
	if t.count == 0 {
		return nil
	}
	mask := uint64(len(t.slots) - 1)
	for i := hash & mask; t.slots[i].Response != nil; i = (i + 1) & mask {
		if t.slots[i].is(hash, key) {
			return &t.slots[i]
		}
	}
	return nil
}

// Store adds or replaces a response. It ignores one that is larger than the whole table.
func (t *Table) Store(s Slot, rng *rand.PCG) {
	if s.Size > t.MaxBytes {
		return
	}
	if old := t.Find(s.Hash, s.Key()); old != nil {
		t.bytes += s.Size - old.Size
		*old = s
	} else {
		if 2*(t.count+1) > len(t.slots) {
			t.resize(max(2*len(t.slots), firstSlots))
		}
		t.put(s)
		t.count++
		t.bytes += s.Size
	}
	for t.bytes > t.MaxBytes {
		t.evict(rng)
	}
}

// put fills the first free slot at or after the hash position.
func (t *Table) put(s Slot) {
	mask := uint64(len(t.slots) - 1)
	i := s.Hash & mask
	for t.slots[i].Response != nil {
		i = (i + 1) & mask
	}
	t.slots[i] = s
}

func (t *Table) resize(slots int) {
	old := t.slots
	t.slots = make([]Slot, slots)
	for _, s := range old {
		if s.Response != nil {
			t.put(s)
		}
	}
}

// ScheduleSweep adds the sweeping for changes of the catalog. One round of the table is enough for any number.
func (t *Table) ScheduleSweep(changes uint64) {
	round := len(t.slots)
	t.unswept = min(t.unswept+SweptPerChange*int(min(changes, uint64(round))), round)
}

// SweepScheduled does a part of the scheduled sweeping.
func (t *Table) SweepScheduled(validSince uint64, now time.Time) {
	if t.unswept == 0 {
		return
	}
	n := min(t.unswept, maxSweptPerBatch)
	t.unswept -= n
	t.Sweep(n, validSince, now)
}

// Sweep drops the outdated responses in the next n slots, and shrinks a table that is nearly empty. Responses that were
// used in batch validSince or later need no check.
func (t *Table) Sweep(n int, validSince uint64, now time.Time) {
	for range min(n, len(t.slots)) {
		at := t.hand & uint64(len(t.slots)-1)
		for s := &t.slots[at]; s.Response != nil && s.Used < validSince && !s.Holds(now); {
			t.drop(at) // this may move another response into the slot
		}
		t.hand++
	}
	if len(t.slots) > firstSlots && 8*t.count < len(t.slots) {
		t.resize(len(t.slots) / 2)
		if t.unswept > 0 {
			t.unswept = len(t.slots) // the responses have moved, so the round starts again
		}
	}
}

// evict drops the least recently used response of a random sample. Popular responses therefore stay during a flood of
// other names.
func (t *Table) evict(rng *rand.PCG) {
	const sample = 8
	mask := uint64(len(t.slots) - 1)
	at, _ := bits.Mul64(rng.Uint64(), uint64(len(t.slots)))
	oldest := at
	for seen := 0; seen < min(sample, t.count); at = (at + 1) & mask {
		s := &t.slots[at]
		if s.Response == nil {
			continue
		}
		if seen == 0 || s.Used < t.slots[oldest].Used {
			oldest = at
		}
		seen++
	}
	t.drop(oldest)
}

// Remove drops the response for a key, if there is one.
func (t *Table) Remove(hash uint64, key []byte) {
	if t.Find(hash, key) == nil {
		return
	}
	mask := uint64(len(t.slots) - 1)
	i := hash & mask
	for !t.slots[i].is(hash, key) {
		i = (i + 1) & mask
	}
	t.drop(i)
}

// drop frees a slot and shifts back the entries that had probed past it.
func (t *Table) drop(free uint64) {
	mask := uint64(len(t.slots) - 1)
	t.bytes -= t.slots[free].Size
	t.count--
	for i := (free + 1) & mask; t.slots[i].Response != nil; i = (i + 1) & mask {
		if (i-t.slots[i].Hash)&mask >= (i-free)&mask {
			t.slots[free] = t.slots[i]
			free = i
		}
	}
	t.slots[free] = Slot{}
}
