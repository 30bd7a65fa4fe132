package dnssec

import (
	"sync"
	"time"
)

// generations is an approximate LRU cache. When the young map is full it replaces the old one. A hit in the old map
// copies the entry to the young one.
type generations struct {
	capacity   int // entries in both maps
	young, old map[setKey]*Signed
}

func (g *generations) find(at setKey) *Signed {
	if s := g.young[at]; s != nil {
		return s
	}
	s := g.old[at]
	if s != nil {
		g.store(at, s)
	}
	return s
}

func (g *generations) store(at setKey, s *Signed) {
	if g.young == nil || len(g.young) >= g.capacity/2 {
		g.old, g.young = g.young, make(map[setKey]*Signed)
	}
	g.young[at] = s
}

// cpuBudget is a token bucket for the time spent on signing. It uses measured durations, so a slow or busy machine
// makes fewer signatures.
type cpuBudget struct {
	share float64 // refill rate in processors; may exceed 1

	mu   sync.Mutex
	left time.Duration
	last time.Time
	each time.Duration // moving average of a signature's duration

	admitted time.Time // last admission while the budget was low
}

// maxBurst is the size of the bucket.
const maxBurst = 200 * time.Millisecond

// take reserves time for one signature. ok is false if the budget is exhausted.
func (a *cpuBudget) take(now time.Time) (reserved time.Duration, ok bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.refill(now)
	if a.left <= 0 {
		return 0, false
	}
	a.left -= a.each
	return a.each, true
}

func (a *cpuBudget) refill(now time.Time) {
	if a.last.IsZero() {
		a.left = maxBurst
	} else if passed := now.Sub(a.last); passed > 0 {
		a.left = min(a.left+time.Duration(float64(min(passed, time.Second))*a.share), maxBurst)
	}
	if a.last.Before(now) {
		a.last = now
	}
}

// admits reports whether to start an answer that needs a signature. When the budget is low, it admits answers only at
// the refill rate, because the work on any others would be wasted.
func (a *cpuBudget) admits(now time.Time) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.refill(now)
	if a.left > maxBurst/2 {
		return true
	}
	if a.left <= 0 || float64(now.Sub(a.admitted))*a.share < float64(a.each) {
		return false
	}
	a.admitted = now
	return true
}

// took corrects a reservation by the measured duration.
func (a *cpuBudget) took(reserved, d time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.left -= d - reserved
	a.each = (7*a.each + d) / 8
}
