package timeline

import (
	"time"

	"muster/catalog/api"
)

// expiryLag is the least time between the two readings of the clock that must both find an event too old.
const expiryLag = time.Hour

// expiry says up to which date events may be deleted.
//
// A single server has no majority that could contradict its clock. If that jumps a month ahead for a few seconds, all
// events look too old. So an event goes only if it also looked too old an hour before, by the monotonic clock. Queries
// hide old events anyway.
type expiry struct {
	noted   time.Time // the common time at notedAt; zero at first
	notedAt time.Time
	before  time.Time // the value of noted before that
}

// reached returns a date that has surely passed, given the common time. It is zero during the first hour.
func (e *expiry) reached(common time.Time) time.Time {
	common = common.Round(0) // compare dates, and not monotonic readings
	if e.notedAt.IsZero() || time.Since(e.notedAt) >= expiryLag {
		e.before = e.noted
		e.noted = common
		e.notedAt = time.Now()
	}

	// Both readings count, so one that was taken during a jump deletes nothing.
	if e.noted.Before(common) {
		common = e.noted
	}
	if e.before.Before(common) {
		return e.before
	}
	return common
}

// cutoff returns the date before which events are deleted. It is zero if none may be. The caller holds fileMu.
func (t *Timeline) cutoff() time.Time {
	now, agreed := time.Now(), true
	if t.cfg.Now != nil {
		now, agreed = t.cfg.Now()
	}
	if !agreed {
		return time.Time{}
	}

	reached := t.expiry.reached(now)
	if reached.IsZero() {
		return reached
	}
	return reached.UTC().Add(-t.cfg.MaxAge)
}

// inFuture reports whether a date is too far ahead of this machine's clock to be explained by the usual skew.
func inFuture(date time.Time) bool { return time.Until(date) > maxSkew }

// maxSkew is more than the clocks of servers that agree can differ.
const maxSkew = 6 * time.Minute

// reopen moves the beginning back to an entry's time, if the history began under a clock that was ahead. Otherwise all
// events would be hidden until the true time has caught up. A gap event says so. The caller holds mu.
func (t *Timeline) reopen(index uint64, when time.Time) {
	if !inFuture(t.at.Begins) || t.at.Begins.Sub(when) <= maxSkew {
		return
	}

	t.at.Begins = when.Truncate(time.Millisecond)
	t.queue.add(api.HistoryEvent{
		Time: when, Index: index, Kind: api.HistoryCluster, Action: api.ActionGap,
		Detail: "the clock was set back, and earlier events have later dates",
	})
}

// lastSign returns when the leader was last known to work. Dates in the future say nothing about that. The caller holds mu.
func (t *Timeline) lastSign() time.Time {
	var last time.Time
	for _, sign := range []time.Time{t.at.Time, t.confirmed} {
		if sign.After(last) && !inFuture(sign) {
			last = sign
		}
	}
	return last
}
