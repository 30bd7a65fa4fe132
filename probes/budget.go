package probes

import "sync/atomic"

// budget is how many more connections the checks of a Runner may hold open.
type budget struct{ left atomic.Int64 }

func newBudget(n int) *budget {
	b := &budget{}
	b.left.Store(int64(n))
	return b
}

// take takes one connection out of the budget, or returns false if none is left.
func (b *budget) take() bool {
	if b.left.Add(-1) >= 0 {
		return true
	}
	b.left.Add(1)
	return false
}

// give puts one back.
func (b *budget) give() { b.left.Add(1) }
