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

	// A check that is late again within relapseWindow must be prompt for minCalm before it returns. That time doubles
	// with each relapse, up to maxCalm.
	relapseWindow = time.Minute
	minCalm       = 4 * time.Second
	maxCalm       = 32 * time.Second
)

// lateness says whether a fast check is late. A probe is overdue when it takes twice as long as usual.
//
// Each change costs a raft entry, a log line and an event. An endpoint whose every third reply is slow would cause
// one every few seconds. So the first prompt reply ends only the first lateness, and a relapse needs a calm time.
type lateness struct {
	late bool

	durations   []time.Duration // of the latest successful probes, oldest first
	overdue     bool            // the running probe is overdue
	lastOverdue time.Time       // when the last overdue probe ended
	ended       time.Time       // when the check was last late
	calm        time.Duration   // how long its probes must be prompt now
}

// waiting notes how long the running probe has taken, and reports whether the check becomes late by that. Nothing is
// overdue before the first success, because the endpoint may always be that slow.
func (l *lateness) waiting(waited time.Duration, now time.Time) bool {
	if waited < minOverdue || len(l.durations) == 0 || waited < 2*l.usual() {
		return false
	}

	l.overdue = true
	if l.late {
		return false
	}

	l.late = true
	if now.Sub(l.ended) < relapseWindow {
		l.calm = min(max(2*l.calm, minCalm), maxCalm)
	} else {
		l.calm = 0
	}
	return true
}

func (l *lateness) usual() time.Duration {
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
	if succeeded(a.Status) && !a.paused {
		kept := l.durations[max(0, len(l.durations)-usualProbes+1):]
		l.durations = append(kept, a.took)
	}

	prompt := succeeded(a.Status) && !l.overdue
	if l.overdue {
		l.overdue = false
		l.lastOverdue = now
	}

	// A failure replaces the lateness, so that a restarted program returns with its first success.
	isCalm := prompt && now.Sub(l.lastOverdue) >= l.calm
	if l.late && (isCalm || status == catalog.Critical) {
		l.late = false
		l.ended = now
	}
}

// stillWaiting reports a fast check as late once its running probe is overdue. Its status and output stay.
func (c *check) stillWaiting(waited time.Duration) {
	if !c.thresholds.fast {
		return
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stopped || !c.state.status.Healthy() {
		return
	}

	now := time.Now()
	if c.lateness.waiting(waited, now) {
		c.reportOrLog("", cmp.Or(c.output, "no answer since the agent started"), now)
	}
}
