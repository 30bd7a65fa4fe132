package dns

import (
	"bytes"
	"math/bits"
	"math/rand/v2"
	"time"
)

type answerSlot struct {
	hash uint64
	used uint64 // batch in which it was last found or stored
	*packedResponse
}

// is reports whether the slot holds the response for a key.
func (s *answerSlot) is(hash uint64, key []byte) bool {
	return s.packedResponse != nil && s.hash == hash && bytes.Equal(s.key(), key)
}

// answerTable is a hash table with linear probing. It grows up to a limit in bytes, and then evicts responses that were
// not used recently.
//
// Nobody asks again for a service that is gone, so a sweep goes round the table and drops outdated responses. Stores and
// changes of the catalog move it, and hits do not. Stores alone keep the outdated responses to a fraction of the valid ones.
type answerTable struct {
	slots    []answerSlot // a power of two, at most half full
	count    int
	bytes    int
	maxBytes int // bytes

	hand    uint64 // the next slot to sweep, modulo the size
	unswept int    // slots that changes of the catalog have left to sweep
}

const (
	firstSlots = 64
	// sweptPerChange is how many slots are swept for each store, and for each change of the catalog.
	sweptPerChange = 32
	// maxSweptPerBatch limits the delay of a worker's next batch after many changes.
	maxSweptPerBatch = 128
)

// find returns the slot for a key, or nil.
func (t *answerTable) find(hash uint64, key []byte) *answerSlot {
	if t.count == 0 {
		return nil
	}
	mask := uint64(len(t.slots) - 1)
	for i := hash & mask; t.slots[i].packedResponse != nil; i = (i + 1) & mask {
		if t.slots[i].is(hash, key) {
			return &t.slots[i]
		}
	}
	return nil
}

// store adds or replaces a response. It ignores one that is larger than the whole table.
func (t *answerTable) store(s answerSlot, rng *rand.PCG) {
	if s.size > t.maxBytes {
		return
	}
	if old := t.find(s.hash, s.key()); old != nil {
		t.bytes += s.size - old.size
		*old = s
	} else {
		if 2*(t.count+1) > len(t.slots) {
			t.resize(max(2*len(t.slots), firstSlots))
		}
		t.put(s)
		t.count++
		t.bytes += s.size
	}
	for t.bytes > t.maxBytes {
		t.evict(rng)
	}
}

// put fills the first free slot at or after the hash position.
func (t *answerTable) put(s answerSlot) {
	mask := uint64(len(t.slots) - 1)
	i := s.hash & mask
	for t.slots[i].packedResponse != nil {
		i = (i + 1) & mask
	}
	t.slots[i] = s
}

func (t *answerTable) resize(slots int) {
	old := t.slots
	t.slots = make([]answerSlot, slots)
	for _, s := range old {
		if s.packedResponse != nil {
			t.put(s)
		}
	}
}

// scheduleSweep adds the sweeping for changes of the catalog. One round of the table is enough for any number.
func (t *answerTable) scheduleSweep(changes uint64) {
	round := len(t.slots)
	t.unswept = min(t.unswept+sweptPerChange*int(min(changes, uint64(round))), round)
}

// sweepScheduled does a part of the scheduled sweeping.
func (t *answerTable) sweepScheduled(validSince uint64, now time.Time) {
	n := min(t.unswept, maxSweptPerBatch)
	t.unswept -= n
	t.sweep(n, validSince, now)
}

// sweep drops the outdated responses in the next n slots, and shrinks a table that is nearly empty. Responses that were
// used in batch validSince or later need no check.
func (t *answerTable) sweep(n int, validSince uint64, now time.Time) {
	for range min(n, len(t.slots)) {
		at := t.hand & uint64(len(t.slots)-1)
		for s := &t.slots[at]; s.packedResponse != nil && s.used < validSince && !s.Holds(now); {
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
func (t *answerTable) evict(rng *rand.PCG) {
	const sample = 8
	mask := uint64(len(t.slots) - 1)
	at, _ := bits.Mul64(rng.Uint64(), uint64(len(t.slots)))
	oldest := at
	for seen := 0; seen < min(sample, t.count); at = (at + 1) & mask {
		s := &t.slots[at]
		if s.packedResponse == nil {
			continue
		}
		if seen == 0 || s.used < t.slots[oldest].used {
			oldest = at
		}
		seen++
	}
	t.drop(oldest)
}

// remove drops the response for a key, if there is one.
func (t *answerTable) remove(hash uint64, key []byte) {
	if t.find(hash, key) == nil {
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
func (t *answerTable) drop(free uint64) {
	mask := uint64(len(t.slots) - 1)
	t.bytes -= t.slots[free].size
	t.count--
	for i := (free + 1) & mask; t.slots[i].packedResponse != nil; i = (i + 1) & mask {
		if (i-t.slots[i].hash)&mask >= (i-free)&mask {
			t.slots[free] = t.slots[i]
			free = i
		}
	}
	t.slots[free] = answerSlot{}
}

// fixedTable caches responses for names that clients can invent, such as missing names and HEX.addr names. It is
// two-way set associative and never grows.
type fixedTable struct {
	slots []answerSlot // in pairs; a key can be in either slot of its pair
}

const (
	fixedSlots = 4096
	// maxFixedEntry is the size in bytes of the largest response in a fixedTable. It keeps the table below 8 MiB.
	maxFixedEntry = 2048
)

func (t *fixedTable) pair(hash uint64) []answerSlot {
	if t.slots == nil {
		t.slots = make([]answerSlot, fixedSlots)
	}
	at := hash % (fixedSlots / 2) * 2
	return t.slots[at : at+2]
}

// find returns the slot for a key, or nil.
func (t *fixedTable) find(hash uint64, key []byte) *answerSlot {
	pair := t.pair(hash)
	for i := range pair {
		if pair[i].is(hash, key) {
			return &pair[i]
		}
	}
	return nil
}

// store adds a response in place of the less recently used one of its pair.
func (t *fixedTable) store(s answerSlot) {
	if s.size > maxFixedEntry {
		return
	}
	if old := t.find(s.hash, s.key()); old != nil {
		*old = s
		return
	}
	pair := t.pair(s.hash)
	at := 0
	if pair[1].used < pair[0].used {
		at = 1
	}
	pair[at] = s
}
