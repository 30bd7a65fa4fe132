package consul

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"time"

	"muster/catalog"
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

	switches         switches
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
	source := w.allowForSwitches(&d, from.hosts, to.hosts, now)
	plan, lost, copies := d.Plan(source, to.hosts)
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
		w.attempts.record(due, now, err)
		next = min(next, firstRepeat)
	}
	if ctx.Err() != nil {
		return 0, false
	}
	if !gone {
		w.report(copies, errors.Join(held, w.attempts.failure()))
	}
	if held != nil {
		next = min(next, max(w.lossGuard.until.Sub(now), time.Second))
	}
	return w.switches.untilNextEnd(now, min(next, idleInterval)), more && err == nil
}

// allowForSwitches returns the hosts to copy, and adjusts d to the hosts on which muster is replacing Consul's agent.
func (w *serviceCopier) allowForSwitches(d *Direction, from, to []Host, now time.Time) []Host {
	if d.From == OwnerConsul {
		w.switches.update(to, from, now)
		return w.switches.toMuster(d, from)
	}

	w.switches.update(from, to, now)
	return w.switches.toConsul(d, from)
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

// attempts remembers changes that were sent but are not visible yet. The destination's view may be stale, or it may
// reject a change or store it differently. Repeats of the same change therefore back off.
type attempts map[target]attempt

// target identifies the row that a change affects.
type target struct {
	remove                 bool
	node, service, checkID string
}

type attempt struct {
	change  Change
	backoff wait.Backoff
	retryAt time.Time
	err     error // of the round that last sent it
}

const (
	firstRepeat = time.Second
	lastRepeat  = time.Minute
)

func (c *Change) target() target {
	if r := c.Remove; r != nil {
		return target{true, catalog.Fold(r.Node), r.ServiceID, r.CheckID}
	}
	t := target{node: catalog.Fold(c.Register.Node.Name)}
	if i := c.Register.Instance; i != nil {
		t.service = i.ID
	}
	return t
}

// due returns the changes of a plan that are not backing off, and the time until the next one is due. It forgets
// changes that are no longer planned.
func (a *attempts) due(plan []Change, now time.Time) (out []Change, next time.Duration) {
	next = lastRepeat
	kept := make(attempts, min(len(plan), len(*a)))
	for _, c := range plan {
		of := c.target()
		last, sent := (*a)[of]
		if !sent || !sameChange(&last.change, &c) {
			out = append(out, c)
			continue
		}
		kept[of] = last
		if left := last.retryAt.Sub(now); left > 0 {
			next = min(next, left)
		} else {
			out = append(out, c)
		}
	}
	*a = kept
	return out, next
}

// failure returns the error of a change that is still planned, or nil.
func (a attempts) failure() error {
	var found attempt
	for _, last := range a {
		if last.err != nil && last.retryAt.After(found.retryAt) {
			found = last
		}
	}
	return found.err
}

// record notes that changes were sent, and with which outcome.
func (a attempts) record(sent []Change, now time.Time, err error) {
	for _, c := range sent {
		of := c.target()
		last, sent := a[of]
		if !sent {
			last.backoff = wait.Backoff{Min: firstRepeat, Max: lastRepeat}
		}
		last.change, last.retryAt, last.err = c, now.Add(last.backoff.Next()), err
		a[of] = last
	}
}

func sameChange(a, b *Change) bool {
	if a.Remove != nil {
		return true // the caller matched the target
	}
	return reflect.DeepEqual(a.Register, b.Register)
}

// lossGuard delays removals when a side may have lost rows by accident: after a restore, with a new data directory, or
// with a token that can read less than before. The delay gives agents time to register again.
type lossGuard struct {
	settle time.Duration // how long removals are delayed
	until  time.Time     // zero if nothing is delayed
	resets int           // index resets seen so far
}

const (
	// SettleTime is how long copies are kept after a suspected data loss. Consul agents sync with their servers every
	// minute, or every few minutes in clusters of thousands.
	SettleTime = 10 * time.Minute
	// fewRows is how many rows may vanish at once without suspicion.
	fewRows = 10
)

// holds reports whether removals must wait. Of copies rows, lost have vanished without a replacement. resets counts how
// often the side's index went backwards.
func (c *lossGuard) holds(lost, copies, resets int, now time.Time) bool {
	switch {
	case resets != c.resets, c.until.IsZero() && lost > fewRows && 2*lost > copies:
		c.until, c.resets = now.Add(c.settle), resets
	case !now.Before(c.until) && lost == 0:
		c.until = time.Time{}
	}
	return now.Before(c.until)
}
