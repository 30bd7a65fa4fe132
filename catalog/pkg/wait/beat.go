package wait

import (
	"context"
	"sync/atomic"
	"time"
)

// BeatPeriod is the distance between two beats. It is the default interval of gossip.
const BeatPeriod = 200 * time.Millisecond

// Beat lets the periodic jobs of an agent run at the same moments.
//
// Waking a process costs more than most of these jobs do, and jobs that are due together share one wake-up. So their
// intervals are multiples of the BeatPeriod, and count from one origin. Each agent has its own origin, so the hosts of a
// cluster do not work in step.
//
// A Beat is safe for concurrent use. With a nil Beat, each job counts from the moment at which it asks.
type Beat struct {
	origin atomic.Pointer[time.Time]
}

// NewBeat returns a Beat whose origin is now.
func NewBeat() *Beat {
	b := new(Beat)
	b.Restart()

	return b
}

// Restart moves the origin to now. It lets the Beat follow a ticker that cannot follow the Beat.
func (b *Beat) Restart() {
	if b != nil {
		b.origin.Store(new(time.Now()))
	}
}

// Last returns the latest multiple of an interval that is not after t.
func (b *Beat) Last(t time.Time, interval time.Duration) time.Time {
	if b == nil {
		return t
	}

	past := t.Sub(*b.origin.Load()) % interval
	if past < 0 {
		past += interval
	}
	return t.Add(-past)
}

// Until returns the time until the next multiple of an interval. It is above 0, and at most the interval.
func (b *Beat) Until(interval time.Duration) time.Duration {
	now := time.Now()
	return b.Last(now, interval).Add(interval).Sub(now)
}

// Tick waits for the next multiple of an interval. It returns the context's error if the context ends first.
//
// Two ticks may be close together, if the job between them took long or the process stalled. So a job that needs a
// pause, or that counts its runs as time, uses [Sleep].
func (b *Beat) Tick(ctx context.Context, interval time.Duration) error {
	return Sleep(ctx, b.Until(interval))
}
