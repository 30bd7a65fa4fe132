// Package wait provides cancellable sleeps, exponential backoff, and a shared beat for periodic jobs.
package wait

import (
	"context"
	"math/rand/v2"
	"time"
)

// Sleep waits for d. It returns the context's error if the context ends first.
func Sleep(ctx context.Context, d time.Duration) error { return SleepOrWake(ctx, d, nil) }

// SleepOrWake is like Sleep, but also returns when it can receive from wake. A nil channel never wakes it.
func SleepOrWake(ctx context.Context, d time.Duration, wake <-chan struct{}) error {
	select {
	case <-ctx.Done():
	case <-wake:
	case <-time.After(d):
	}
	return ctx.Err()
}

// Jitter returns a random duration from d/2 to d, so that agents that fail together do not retry together.
func Jitter(d time.Duration) time.Duration { return d/2 + rand.N(d/2+1) }

// Backoff yields retry delays. Their limit doubles from Min to Max, and each is a [Jitter] of its limit. It is not safe
// for concurrent use.
type Backoff struct {
	Min, Max time.Duration
	retries  int
}

// Next returns the delay before the next attempt.
func (b *Backoff) Next() time.Duration {
	b.retries++
	return b.Delay(b.retries - 1)
}

// Delay returns the delay after a number of retries, for callers that count them.
func (b Backoff) Delay(retries int) time.Duration {
	limit := b.Min
	for ; retries > 0 && limit < b.Max; retries-- {
		limit *= 2
	}
	return Jitter(min(limit, b.Max))
}

// Reset makes the next limit Min again.
func (b *Backoff) Reset() { b.retries = 0 }
