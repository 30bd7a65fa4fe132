package wait

import (
	"slices"
	"time"
)

// Pace spaces the runs of a costly job, so that it takes only a share of the time.
//
// It goes by the fastest of the last three runs. One slow run says little about the job: the disk may have stalled, or
// the machine was paused.
type Pace struct {
	Factor time.Duration // a pause is this many times as long as a run
	Max    time.Duration // the longest pause

	recent [3]time.Duration
}

// After records how long a run took, and returns the pause before the next. It is 0 after the first two runs.
func (p *Pace) After(took time.Duration) time.Duration {
	copy(p.recent[1:], p.recent[:])
	p.recent[0] = took

	return min(p.Factor*slices.Min(p.recent[:]), p.Max)
}
