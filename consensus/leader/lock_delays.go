package leader

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"muster/catalog/command"
	"muster/catalog/state"
)

// delayClock ends lock delays while this server leads.
//
// It puts the command that ends a delay into the log at the moment the delay is over, and does not wait for
// the commit. An attempt to acquire the key that reaches the leader after that moment stands behind the command in the
// log and succeeds, however slow the disks are. So a delay is exact without a clock in the replicated state.
//
// A new leader does not know when a delay began, so the delay starts again when the leader changes.
type delayClock struct {
	applier  applier
	snapshot func() *state.Snapshot
	log      *slog.Logger

	sending sync.WaitGroup
	failing atomic.Bool // so that the log tells only the first failure in a row
}

// delayRetry is when the end of a delay is sent again if the delay is still there.
const delayRetry = time.Second

// delayEnd is when a delay is over.
type delayEnd struct {
	index uint64 // of the delay: a key may get a new one
	due   time.Time
}

// run ends delays during one term, until ctx ends.
func (c *delayClock) run(ctx context.Context) {
	defer c.sending.Wait()
	ends := map[string]delayEnd{} // by key
	for {
		began := time.Now()
		snap := c.snapshot()
		_, changed := snap.Delays()
		over, next := lookAtDelays(snap, ends, began)
		for part := range slices.Chunk(over, maxDeeds) {
			c.sending.Go(func() { c.end(ctx, part) })
		}
		// Thousands of locks may be lost one by one. The pause limits this loop to half a processor.
		if !wait(ctx, time.After(time.Since(began))) {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-time.After(time.Until(next)):
		}
	}
}

// lookAtDelays notes when each new delay is over and forgets those that ended. It returns the delays that
// are over now, and when to look again if no delay changes before.
func lookAtDelays(snap *state.Snapshot, ends map[string]delayEnd, now time.Time) (over []command.DelayRef, next time.Time) {
	next = now.Add(time.Hour)
	delays, _ := snap.Delays()
	there := make(map[string]bool, len(delays))
	for _, d := range delays {
		there[d.Key] = true
		end, known := ends[d.Key]
		if !known || end.index != d.Index {
			end = delayEnd{d.Index, now.Add(d.Delay)}
		}
		if !now.Before(end.due) {
			over = append(over, command.DelayRef{Key: []byte(d.Key), Index: d.Index})
			end.due = now.Add(delayRetry)
		}
		ends[d.Key] = end
		next = earlier(next, end.due)
	}
	for key := range ends {
		if !there[key] {
			delete(ends, key)
		}
	}
	return over, next
}

// end lets keys be acquired again.
func (c *delayClock) end(ctx context.Context, delays []command.DelayRef) {
	within, cancel := context.WithTimeout(ctx, deedTime)
	defer cancel()
	_, err := c.applier.Apply(within, &command.EndDelays{Delays: delays})
	if failed := err != nil && ctx.Err() == nil; !c.failing.Swap(failed) && failed {
		c.log.Warn("cannot end lock delays, trying again", "error", err)
	}
}
