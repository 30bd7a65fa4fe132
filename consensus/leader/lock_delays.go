package leader

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"muster/catalog/command"
	"muster/catalog/pkg/wait"
	"muster/catalog/state"
)

// delayClock ends lock delays while this server leads.
//
// It appends the command that ends a delay at the moment the delay is over, and does not wait for the commit. A later
// attempt to acquire the key follows that command in the log and succeeds, however slow the disks are. So delays are
// exact without a clock in the replicated state. A new leader does not know when a delay began, and starts it again.
type delayClock struct {
	applier  applier
	snapshot func() *state.Snapshot
	log      *slog.Logger

	sending sync.WaitGroup
	failing atomic.Bool // only the first of consecutive failures is logged
}

// delayRetry is when the command is sent again if the delay still exists.
const delayRetry = time.Second

// delayEnd is when a delay is over.
type delayEnd struct {
	index uint64 // identifies the delay, because a key may get a new one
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
		over, next := dueDelays(snap, ends, began)
		for part := range slices.Chunk(over, maxBatch) {
			c.sending.Go(func() { c.end(ctx, part) })
		}
		// Thousands of locks may be lost one by one. This pause limits the loop to half a core.
		if wait.Sleep(ctx, time.Since(began)) != nil {
			return
		}
		if wait.SleepOrWake(ctx, time.Until(next), changed) != nil {
			return
		}
	}
}

// dueDelays starts timers for new delays and drops those of ended ones. It returns the delays that are over, and when
// to check again if nothing changes.
func dueDelays(snap *state.Snapshot, ends map[string]delayEnd, now time.Time) (over []command.DelayRef, next time.Time) {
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

// end commits the end of delays.
func (c *delayClock) end(ctx context.Context, delays []command.DelayRef) {
	within, cancel := context.WithTimeout(ctx, applyTimeout)
	defer cancel()
	_, err := c.applier.Apply(within, &command.EndDelays{Delays: delays})
	if failed := err != nil && ctx.Err() == nil; !c.failing.Swap(failed) && failed {
		c.log.Warn("cannot end lock delays, trying again", "error", err)
	}
}
