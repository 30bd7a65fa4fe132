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

	// An instance that has become slow must stay out through an incident, but a new version may be slower for good. So
	// slowness becomes the usual pace after newPaceAfter, and after a restart of the program already after restartedPaceAfter.
	newPaceAfter       = 10 * time.Minute
	restartedPaceAfter = 15 * time.Second
)

// slowness says whether the latest probe of a fast check is overdue. That is when it takes twice as long as usual.
//
// The first prompt reply ends the slowness, however often it returns. While a healthy instance waits outside, its
// partner has twice the load, and is the next to be slow.
type slowness struct {
	slow  bool
	since time.Time // of the current slowness

	durations []time.Duration // of the latest successful probes, oldest first
	overdue   bool            // the running probe is overdue
	wasSlow   bool            // the last successful probe was overdue, or may have been
	restarted bool            // the program may be a new one, and has not shown the usual pace yet
}

// waiting notes how long the running probe has taken, and reports whether the check becomes slow by that. Nothing is
// overdue before the first success, because the endpoint may always be that slow.
func (s *slowness) waiting(waited time.Duration, now time.Time) bool {
	if waited < minOverdue || len(s.durations) == 0 || waited < 2*s.usual() {
		return false
	}

	s.overdue = true
	if s.slow {
		return false
	}

	s.slow = true
	s.since = now
	return true
}

// turnedAway makes a check slow until its next prompt success.
func (s *slowness) turnedAway(now time.Time) {
	s.overdue = false
	if !s.slow {
		s.slow = true
		s.since = now
	}
}

// usual returns the usual duration, or 0 if there is none.
func (s *slowness) usual() time.Duration {
	if len(s.durations) == 0 {
		return 0
	}

	sorted := slices.Sorted(slices.Values(s.durations))
	return sorted[(len(sorted)-1)/2]
}

// roughlyUsual returns the usual duration for the next process of the agent, or 0 if there is none. It is coarse, because
// each change costs a write.
func (s *slowness) roughlyUsual() time.Duration {
	if len(s.durations) == 0 {
		return 0
	}

	const step = 500 * time.Millisecond
	return max(step, s.usual().Round(step))
}

// restart notes that the program may have been replaced. That shortens the wait for a new pace only if the program was
// prompt before. A short wait that has begun goes on.
//
// A restart is what operators try first on a slow instance, and it often does not help. If the same 5 s counted as usual
// afterwards, the instance would return to DNS. Of a slow pair, it would even push its partner out.
func (s *slowness) restart(now time.Time) {
	if s.wasSlow {
		return
	}

	s.restarted = true
	s.since = now
}

// probed notes the end of a probe. status is that of the check afterwards.
func (s *slowness) probed(a attempt, status catalog.Status, now time.Time) {
	overdue := s.overdue
	s.overdue = false

	switch {
	case succeeded(a.Status) && !overdue:
		s.learn(a)
	case succeeded(a.Status) && s.hasLasted(now) && a.showsPace():
		s.durations = nil
		s.learn(a)
	case succeeded(a.Status):
		s.wasSlow = true
	case a.Refused:
		// The watch sees no socket on another host, or behind NAT. A reset is no restart: an overloaded instance is
		// often slow and resets some connections, and must stay out.
		s.restart(now)
	}

	// A failure replaces the slowness, so that a restarted program returns with its first prompt success.
	if status == catalog.Critical {
		s.slow = false
	}
}

// hasLasted reports whether the current slowness is old enough to become the usual pace.
func (s *slowness) hasLasted(now time.Time) bool {
	if s.restarted {
		return now.Sub(s.since) >= restartedPaceAfter
	}
	return now.Sub(s.since) >= newPaceAfter
}

// learn counts a successful probe as a usual one.
func (s *slowness) learn(a attempt) {
	s.slow = false
	s.wasSlow = false
	s.restarted = false

	if a.showsPace() || len(s.durations) == 0 {
		kept := s.durations[max(0, len(s.durations)-usualProbes+1):]
		s.durations = append(kept, a.took+a.delay)
	}
}

// showsPace is false for a probe that was mostly the agent's own delay, because the target works on meanwhile.
func (a attempt) showsPace() bool { return a.delay <= a.took/2 }

// noteRestart tells a check that its program may have been replaced.
func (c *check) noteRestart() {
	c.runner.pauses.cutShort(&c.def)

	c.mu.Lock()
	defer c.mu.Unlock()
	c.slowness.restart(time.Now())
}

// noteRestartDuringProbe notes a restart that the schedule sees only after the probe that has just ended. That probe may
// be the first of a slower version, and must not count as slowness from before the restart. The caller holds mu.
func (c *check) noteRestartDuringProbe(now time.Time) {
	if len(c.listener.changes()) > 0 || len(c.recheck) > 0 {
		c.slowness.restart(now)
	}
}

// stillWaiting reports a fast check as slow once its running probe is overdue. Its status and output stay.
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
	if c.slowness.waiting(waited, now) && c.state.status.Healthy() {
		c.reportOrLog("", cmp.Or(c.output, "no answer since the agent started"), now)
	}
}
