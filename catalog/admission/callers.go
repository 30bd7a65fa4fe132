package admission

import (
	"cmp"
	"slices"
	"sync"
	"time"
)

// Use is what a caller has asked of this agent lately.
type Use struct {
	Caller
	Requests, Bytes, Refused int
}

// requestBytes is about how many bytes cost as much as one request.
const requestBytes = 10 << 10

func (u *Use) weight() int { return u.Bytes + u.Requests*requestBytes }

// Callers counts the use of each caller. The zero value is ready to use.
type Callers struct {
	mu           sync.Mutex
	since        time.Time // when recent began
	last, recent map[Caller]*Use
	refused      uint64
}

const (
	window = 30 * time.Second
	// maxCallers bounds a window. When it is full, its lighter half is dropped.
	maxCallers = 2048
)

// Count records one request.
func (c *Callers) Count(who Caller, bytes int, refused bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.advance()
	u := c.recent[who]
	if u == nil {
		if len(c.recent) == maxCallers {
			for _, light := range byWeight(c.recent)[maxCallers/2:] {
				delete(c.recent, light.Caller)
			}
		}
		u = &Use{Caller: who}
		c.recent[who] = u
	}
	u.Requests, u.Bytes = u.Requests+1, u.Bytes+bytes
	if refused {
		u.Refused, c.refused = u.Refused+1, c.refused+1
	}
}

// advance starts a new window when one is due.
func (c *Callers) advance() {
	switch age := time.Since(c.since); {
	case age >= 2*window:
		c.last, c.recent, c.since = nil, map[Caller]*Use{}, time.Now()
	case age >= window:
		c.last, c.recent, c.since = c.recent, map[Caller]*Use{}, c.since.Add(window)
	}
}

// Heaviest returns up to n callers of the last 30 to 60 s, the heaviest first, and how long that time is.
func (c *Callers) Heaviest(n int) ([]Use, time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.advance()
	sums, span := map[Caller]*Use{}, time.Since(c.since)
	if c.last != nil {
		span += window
	}
	for _, uses := range []map[Caller]*Use{c.last, c.recent} {
		for who, u := range uses {
			sum := cmp.Or(sums[who], &Use{})
			sums[who] = &Use{who, sum.Requests + u.Requests, sum.Bytes + u.Bytes, sum.Refused + u.Refused}
		}
	}
	all := byWeight(sums)
	return all[:min(n, len(all))], max(span, time.Second)
}

// Refused returns how many requests were refused since the start.
func (c *Callers) Refused() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.refused
}

func byWeight(uses map[Caller]*Use) []Use {
	all := make([]Use, 0, len(uses))
	for _, u := range uses {
		all = append(all, *u)
	}
	slices.SortFunc(all, func(a, b Use) int { return cmp.Compare(b.weight(), a.weight()) })
	return all
}
