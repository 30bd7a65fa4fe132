package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Tally counts answers on the fast paths, [Hit] and [Negative], for one goroutine. It touches shared counters only in
// Flush.
type Tally struct {
	d     *DNS
	cells []cell
	dirty []int // indexes of the non-zero cells
}

type cell struct {
	counter prometheus.Counter
	n       uint64
}

// NewTally returns a tally for one goroutine.
func (d *DNS) NewTally() *Tally { return &Tally{d: d} }

// Cell returns the index to pass to Count for a path, query type and rcode.
func (t *Tally) Cell(path Path, qtype, rcode string) int {
	c := t.d.counter(path, qtype, rcode)
	for i := range t.cells {
		if t.cells[i].counter == c {
			return i
		}
	}
	t.cells = append(t.cells, cell{counter: c})
	return len(t.cells) - 1
}

// Count counts one answer.
func (t *Tally) Count(cell int) {
	c := &t.cells[cell]
	if c.n == 0 {
		t.dirty = append(t.dirty, cell)
	}
	c.n++
}

// Flush adds the counts to the shared counters and resets them. took is the duration of the latest answers. The
// histogram gets this one sample instead of one per answer.
func (t *Tally) Flush(took time.Duration) {
	if len(t.dirty) == 0 {
		return
	}
	for _, i := range t.dirty {
		t.cells[i].counter.Add(float64(t.cells[i].n))
		t.cells[i].n = 0
	}
	t.dirty = t.dirty[:0]
	t.d.duration.Observe(took.Seconds())
}
