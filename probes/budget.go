package probes

import "sync/atomic"

// connBudget limits how many connections the checks of a Runner hold open.
type connBudget struct{ remaining atomic.Int64 }

func newConnBudget(n int) *connBudget {
	b := &connBudget{}
	b.remaining.Store(int64(n))
	return b
}

// tryAcquire reserves one connection. It returns false if none is left.
func (b *connBudget) tryAcquire() bool {
	if b.remaining.Add(-1) >= 0 {
		return true
	}
	b.remaining.Add(1)
	return false
}

func (b *connBudget) release() { b.remaining.Add(1) }
