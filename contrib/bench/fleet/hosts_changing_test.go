//go:build linux

package main

import (
	"testing"
	"time"
)

func TestRateOfWrites(t *testing.T) {
	const mb = 1_000_000

	for _, c := range []struct {
		name   string
		totals []int // one for each second
		want   float64
	}{
		{"no save", []int{0, 10, 20, 30}, 10},
		{"one save", []int{0, 0, 4 * mb, 4 * mb, 4 * mb}, mb},
		{"the time before and after two saves does not count", []int{0, 0, 0, 3 * mb, 3 * mb, 3 * mb, 6 * mb, 6 * mb, 6 * mb}, mb},
		{"a save that takes two samples is one", []int{0, mb, 4 * mb, 4 * mb, 4 * mb, 4 * mb, 8 * mb, 8 * mb}, mb},
	} {
		var log writeLog
		for i, bytes := range c.totals {
			log = append(log, writeSample{time.Duration(i) * time.Second, bytes})
		}

		if got := log.rate(); got != c.want {
			t.Errorf("%s: %v bytes a second, want %v", c.name, got, c.want)
		}
	}
}
