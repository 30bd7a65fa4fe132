package consul

import (
	"context"
	"errors"
	"fmt"
	"time"

	"muster/catalog/pkg/wait"
)

// side is one of the two catalogs.
type side interface {
	// current returns all rows, and a channel that is closed when they may have changed.
	current() (view, <-chan struct{})
	// apply makes changes, in order or concurrently, and returns an error if any failed.
	apply(ctx context.Context, changes []Change) error
}

// view is the last known content of a side.
type view struct {
	hosts  []Host
	known  bool // the last read succeeded
	resets int  // how often the side's index went backwards
}

// serviceCopier copies services from one side to the other.
type serviceCopier struct {
	from, to  side
	direction func() Direction
	// keep is how long copies stay while their source is unreachable. Zero means forever.
	keep   time.Duration
	report func(copies int, err error) // receives the status after each round

	lossGuard        lossGuard
	attempts         attempts
	unreachableSince time.Time // zero while from is reachable
}

const (
	// roundSize bounds the changes per round, so that a new failure does not wait behind a long list.
	roundSize = 512
	// idleInterval is the time between rounds when nothing changes.
	idleInterval = time.Minute
)

func (w *serviceCopier) run(ctx context.Context) {
	for ctx.Err() == nil {
		from, changedFrom := w.from.current()
		to, changedTo := w.to.current()
		began := time.Now()
		pause, more := w.round(ctx, from, to, began)
		if more {
			continue
		}
		// Comparing uses about half a core at most, however often rows change.
		if wait.Sleep(ctx, min(time.Since(began), maxCooldown)) != nil {
			return
		}
		timer := time.NewTimer(pause)
		select {
		case <-ctx.Done():
		case <-changedFrom:
		case <-changedTo:
		case <-timer.C:
		}
		timer.Stop()
	}
}

// round compares the sides and applies changes once. It returns the delay before the next round, or more if work
// remains.
func (w *serviceCopier) round(ctx context.Context, from, to view, now time.Time) (pause time.Duration, more bool) {
	if !to.known {
		return time.Second, false
	}
	d := w.direction()
	gone := false
	if from.known {
		w.unreachableSince = time.Time{}
	} else {
		if w.unreachableSince.IsZero() {
			w.unreachableSince = now
		}
		left := w.unreachableSince.Add(w.keep).Sub(now)
		if w.keep == 0 || left > 0 {
			return max(min(left, idleInterval), time.Second), false
		}
		from, gone = view{}, true
	}
	plan, lost, copies := d.Plan(from.hosts, to.hosts)
	var held error
	if !gone && w.lossGuard.holds(lost, copies, from.resets, now) && lost > 0 {
		plan = withoutLosses(plan)
		held = fmt.Errorf("%d of %d services are missing at once in the catalog of %s: they are kept until %s", lost, copies, d.From, w.lossGuard.until.UTC().Format(time.DateTime+"Z"))
	}
	due, next := w.attempts.due(plan, now)
	more = len(due) > roundSize
	due = due[:min(len(due), roundSize)]
	var err error
	if len(due) > 0 {
		err = w.to.apply(ctx, due)
		w.attempts.record(due, now)
	}
	if ctx.Err() != nil {
		return 0, false
	}
	if !gone {
		w.report(copies, errors.Join(held, err))
	}
	if held != nil {
		next = min(next, max(w.lossGuard.until.Sub(now), time.Second))
	}
	return min(next, idleInterval), more && err == nil
}

func withoutLosses(plan []Change) []Change {
	out := plan[:0:0]
	for _, c := range plan {
		if c.Remove == nil || c.Remove.lost == 0 {
			out = append(out, c)
		}
	}
	return out
}
