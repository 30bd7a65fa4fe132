package balance

import (
	"math/bits"
	"sort"
)

// Ticket is the random number that decides a [Lottery] for one query. 0 means that none is drawn yet.
type Ticket uint64

// Lottery selects a single record by weight. It is immutable. The same ticket wins the same record each time, so the
// fast path and the slow path agree on it.
type Lottery struct {
	indexes []int    // of the shares that can win
	sums    []uint64 // for each of them, its weight and all weights before it
}

// NewLottery returns the lottery among the shares of the best priority. Those without a weight take part only if none
// has one. There must be at least one share.
func NewLottery(shares []Share) *Lottery {
	best := shares[0]
	for _, s := range shares {
		if s.Better(best) {
			best = s
		}
	}

	l := &Lottery{indexes: make([]int, 0, len(shares)), sums: make([]uint64, 0, len(shares))}
	sum := uint64(0)
	for i, s := range shares {
		if s.Priority != best.Priority {
			continue
		}
		if s.Weight <= 0 && best.Weight > 0 {
			continue
		}

		sum += uint64(max(s.Weight, 1))
		l.indexes = append(l.indexes, i)
		l.sums = append(l.sums, sum)
	}
	return l
}

// Len returns the number of shares that can win.
func (l *Lottery) Len() int { return len(l.indexes) }

// Winner returns the index of the share that a ticket selects. It allocates nothing.
func (l *Lottery) Winner(t Ticket) int {
	at, _ := bits.Mul64(uint64(t), l.sums[len(l.sums)-1])
	return l.indexes[sort.Search(len(l.sums), func(i int) bool { return l.sums[i] > at })]
}

// Bytes returns the lottery's memory use.
func (l *Lottery) Bytes() int { return 48 + 8*(cap(l.indexes)+cap(l.sums)) }
