package consul

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// side is one of the two catalogs.
type side interface {
	// look returns all rows, and a channel that is closed when there may be others.
	look() (view, <-chan struct{})
	// change carries out changes in their order, or several at once, and returns the errors of those that failed.
	change(ctx context.Context, changes []Change) error
}

// view is what is known of a side.
type view struct {
	hosts  []Host
	known  bool // there is an answer, and none since has failed
	resets int  // how often the side began to count anew
}

// way copies from one side to the other, as long as it runs.
type way struct {
	from, to  side
	direction func() Direction
	// keep is how long copies stay while the side that they are from does not answer. 0: for ever.
	keep   time.Duration
	report func(copies int, err error) // how it stands, after each round

	caution  caution
	attempts attempts
	silent   time.Time // since when from has not answered
}

const (
	// roundSize is how many changes are made before the catalogs are compared again, so that news need not wait for
	// the rest of a long list.
	roundSize = 512
	// idleRound is between comparisons when nothing changes.
	idleRound = time.Minute
)

func (w *way) run(ctx context.Context) {
	for ctx.Err() == nil {
		from, changedFrom := w.from.look()
		to, changedTo := w.to.look()
		began := time.Now()
		pause, more := w.round(ctx, from, to, began)
		if more {
			continue
		}
		wait(ctx, nil, min(time.Since(began), longestRest)) // at most half a processor goes into comparing, however often something changes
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

// round compares and changes once. It returns after how long to do so again if nothing changes, or that there is more to do at once.
func (w *way) round(ctx context.Context, from, to view, now time.Time) (pause time.Duration, more bool) {
	if !to.known {
		return time.Second, false
	}
	d := w.direction()
	gone := false
	if from.known {
		w.silent = time.Time{}
	} else {
		if w.silent.IsZero() {
			w.silent = now
		}
		left := w.silent.Add(w.keep).Sub(now)
		if w.keep == 0 || left > 0 {
			return max(min(left, idleRound), time.Second), false
		}
		from, gone = view{}, true
	}
	plan, lost, copies := d.Plan(from.hosts, to.hosts)
	var held error
	if !gone && w.caution.holds(lost, copies, from.resets, now) && lost > 0 {
		plan = withoutLosses(plan)
		held = fmt.Errorf("%d of %d services are missing at once in the catalog of %s: they are kept until %s", lost, copies, d.From, w.caution.until.UTC().Format(time.DateTime+"Z"))
	}
	due, next := w.attempts.due(plan, now)
	more = len(due) > roundSize
	due = due[:min(len(due), roundSize)]
	var err error
	if len(due) > 0 {
		err = w.to.change(ctx, due)
		w.attempts.note(due, now)
	}
	if ctx.Err() != nil {
		return 0, false
	}
	if !gone {
		w.report(copies, errors.Join(held, err))
	}
	if held != nil {
		next = min(next, max(w.caution.until.Sub(now), time.Second))
	}
	return min(next, idleRound), more && err == nil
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

// wait returns after a time, or when something happens or ctx ends.
func wait(ctx context.Context, happens <-chan struct{}, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-happens:
	case <-timer.C:
	}
}
