package balance_test

import (
	"math"
	"slices"
	"testing"

	"muster/dns/balance"
)

// Evenly spaced tickets give each share exactly its part.
func TestLottery(t *testing.T) {
	for _, c := range []struct {
		name   string
		shares []balance.Share
		of12   []int
	}{
		{"equal weights", []balance.Share{{Weight: 1}, {Weight: 1}, {Weight: 1}}, []int{4, 4, 4}},
		{"different weights", []balance.Share{{Weight: 1}, {Weight: 3}, {Weight: 2}}, []int{2, 6, 4}},
		{"one without a weight", []balance.Share{{Weight: 0}, {Weight: 1}, {Weight: 1}}, []int{0, 6, 6}},
		{"none with a weight", []balance.Share{{}, {}}, []int{6, 6}},
		{"a stand-by", []balance.Share{{Priority: 1, Weight: 9}, {}, {}}, []int{0, 6, 6}},
	} {
		lottery := balance.NewLottery(c.shares)
		got := make([]int, len(c.shares))
		for i := range uint64(12) {
			got[lottery.Winner(balance.Ticket((2*i+1)*(math.MaxUint64/24)))]++
		}

		if !slices.Equal(got, c.of12) {
			t.Errorf("%s: the shares win %v of 12 tickets, want %v", c.name, got, c.of12)
		}
	}
}
