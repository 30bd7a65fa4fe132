package probes

import (
	"cmp"
	"slices"
	"time"

	"muster/catalog"
)

const (
	// minOverdue is the least time after which a probe is overdue. It leaves room for one lost SYN, which TCP repeats
	// after a second.
	minOverdue = 1250 * time.Millisecond
	// usualProbes is the number of successful probes whose median is the usual duration.
	usualProbes = 31
	// newPaceAfter is how long a check must be late before its overdue probes count as usual.
	newPaceAfter = 10 * time.Minute
)

// lateness says whether a fast check is late because of its pace. A probe is overdue when it takes twice as long as usual.
//
// The first prompt reply ends the lateness, however often it returns. While a healthy instance waits outside, its
// partner has twice the load, and is the next to be slow.
type lateness struct {
	late  bool
	since time.Time // of the current lateness

	durations []time.Duration // of the latest successful probes, oldest first
	overdue   bool            // the running probe is overdue
}

// waiting notes how long the running probe has taken, and reports whether the check becomes late by that. Nothing is
// overdue before the first success, because the endpoint may always be that slow.
func (l *lateness) waiting(waited time.Duration, status catalog.Status, now time.Time) bool {
	if waited < minOverdue || len(l.durations) == 0 || waited < 2*l.usual() {
		return false
	}

	l.overdue = true
	if l.late || !status.Healthy() {
		return false
	}

	l.late = true
	l.since = now
	return true
}

// usual returns the usual duration, or 0 if there is none.
func (l *lateness) usual() time.Duration {
	if len(l.durations) == 0 {
		return 0
	}

	sorted := slices.Sorted(slices.Values(l.durations))
	return sorted[(len(sorted)-1)/2]
}

// roughlyUsual returns the usual duration for the next process of the agent, or 0 if there is none. It is coarse, because
// each change costs a write.
func (l *lateness) roughlyUsual() time.Duration {
	if len(l.durations) == 0 {
		return 0
	}

	const step = 500 * time.Millisecond
	return max(step, l.usual().Round(step))
}

// probed notes the end of a probe. status is that of the check afterwards.
func (l *lateness) probed(a attempt, status catalog.Status, now time.Time) {
	prompt := succeeded(a.Status) && !l.overdue
	l.overdue = false

	// An instance that has become slow must stay out through an incident. But a new version may be slower for good.
	isNewPace := succeeded(a.Status) && l.late && now.Sub(l.since) >= newPaceAfter

	// The target works on while the agent is delayed, so a probe that was mostly delay says little about its pace.
	isTimed := a.delay <= a.took/2 || len(l.durations) == 0
	if (prompt || isNewPace) && isTimed {
		kept := l.durations[max(0, len(l.durations)-usualProbes+1):]
		l.durations = append(kept, a.took+a.delay)
	}

	// A failure replaces the lateness, so that a restarted program returns with its first success.
	if prompt || status == catalog.Critical {
		l.late = false
	}
}

// stillWaiting reports a fast check as late once its running probe is overdue. Its status and output stay.
func (c *check) stillWaiting(waited time.Duration) {
	if !c.thresholds.fast {
		return
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stopped {
		return
	}

	now := time.Now()
	if c.lateness.waiting(waited, c.state.status, now) {
		c.reportOrLog("", cmp.Or(c.output, "no answer since the agent started"), now)
	}
}
