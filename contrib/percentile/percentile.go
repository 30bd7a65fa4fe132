// Package percentile computes percentiles of durations.
package percentile

import (
	"math"
	"time"
)

// Of returns the nearest-rank percentile p of a sorted list, or 0 if the list is empty.
func Of(sorted []time.Duration, p float64) time.Duration {
	if len(sorted) == 0 {
		return 0
	}
	rank := int(math.Ceil(float64(len(sorted)) * p / 100))
	return sorted[min(max(rank, 1), len(sorted))-1]
}
