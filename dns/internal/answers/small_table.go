package answers

import (
	"math/rand/v2"
	"sync/atomic"
	"time"
)

// SmallTableLife is the time after which a [SmallTable] starts again.
const SmallTableLife = time.Minute

// SmallTable caches the responses to questions that clients can invent without limit, such as HEX.addr names. There they
// evict only each other.
//
// A timer empties the table a minute after its first response. So the memory of a flood comes back, also if no query
// follows it. A name that is in use costs one miss a minute. Apart from that timer, one goroutine uses the table.
type SmallTable struct {
	MaxBytes int

	table atomic.Pointer[Table] // nil while it is empty
	timer *time.Timer
}

// Find returns the slot for a key, or nil.
func (t *SmallTable) Find(hash uint64, key []byte) *Slot {
	table := t.table.Load()
	if table == nil {
		return nil
	}
	return table.Find(hash, key)
}

// Store adds or replaces a response.
func (t *SmallTable) Store(s Slot, rng *rand.PCG) {
	table := t.table.Load()
	if table == nil {
		table = &Table{MaxBytes: t.MaxBytes}
		t.table.Store(table)
		t.timer = time.AfterFunc(SmallTableLife, func() { t.table.Store(nil) })
	}

	table.Store(s, rng)
}

// Clear drops all responses.
func (t *SmallTable) Clear() {
	if t.timer != nil {
		t.timer.Stop()
	}
	t.table.Store(nil)
}

// Bytes returns the size of the responses.
func (t *SmallTable) Bytes() int {
	table := t.table.Load()
	if table == nil {
		return 0
	}
	return table.bytes
}
