package dnssec

import (
	"testing"
	"time"
)

// The machine is paused in the middle of a signature.
func TestOneStallSpendsNoBudget(t *testing.T) {
	const stall = time.Minute
	budget := &NewSignatureCache(1).syntheticBudget
	now := time.Now()

	reserved, _ := budget.take(now)
	budget.took(reserved, stall)
	now = now.Add(stall)

	for n := range 10 {
		if _, ok := budget.take(now); !ok || !budget.admits(now) {
			t.Fatalf("only %d signatures are made after the stall", n)
		}
	}
}

func TestSignaturesInUseOutlastOthers(t *testing.T) {
	g := generations{capacity: 16}
	popular := SetKey{1}
	g.store(popular, &Signed{})

	for n := range byte(100) {
		g.store(SetKey{2, n}, &Signed{})
		if g.find(popular) == nil || g.find(SetKey{2, n}) == nil {
			t.Fatalf("the popular or the newest signature is gone after %d others", n)
		}
	}

	if n := len(g.young) + len(g.old); n > g.capacity {
		t.Errorf("%d signatures are kept, want at most %d", n, g.capacity)
	}
}
