package probes

import (
	"fmt"
	"slices"
	"time"

	"muster/catalog"
)

// thresholds are the numbers of consecutive results that change a status. All are at least 1.
type thresholds struct {
	successes int // until a passing or warning result takes effect
	warnings  int // failures until passing becomes warning
	criticals int // failures until critical
	damping   damping
	fast      bool // every failure begins as a gap; see [catalog.CheckDefinition.IsFast]
}

func thresholdsOf(def *catalog.CheckDefinition) thresholds {
	t := thresholds{
		successes: max(def.SuccessBeforePassing, 1),
		warnings:  def.FailuresBeforeWarning,
		criticals: max(def.FailuresBeforeCritical, 1),
		damping:   dampingOf(def),
		fast:      def.IsFast(),
	}
	if t.warnings <= 0 {
		t.warnings = t.criticals
	}
	return t
}

// weighsFailures reports whether the rules of the default check apply; see flaky.go and [maxErrorGap]. A user who sets
// thresholds or flap_limit has chosen other rules.
func (t thresholds) weighsFailures() bool {
	return t.fast && t.successes == 1 && t.criticals == 1 && t.damping.limit == 0
}

// checkState is a check's status and the streak of results behind it. As in Consul, a warning counts as a success.
type checkState struct {
	status    catalog.Status
	undamped  catalog.Status // the status without flap damping
	successes int            // consecutive
	failures  int            // consecutive
	flaps     flapState
	// gapSince is when an unconfirmed failure began, or zero. The status is critical meanwhile, and the other fields keep
	// their values from before it.
	gapSince time.Time
	// retried says that a retry has ended a failure. Flapping counts that change only at the next probe.
	retried   bool
	flakiness flakiness // only if the thresholds weigh failures
}

// trigger says why a probe ran.
type trigger int

const (
	byInterval trigger = iota
	byRequest          // hold, pid or pid_file
	byListener         // the listener watch, or a retry that follows from it
	byRetry            // after a confirmed failure; see [schedule.planRetry]
	byRecheck          // see [Runner.Recheck]
)

const (
	// maxGap is how long a failure stays unconfirmed. Most restarts are shorter.
	maxGap = 2 * time.Second
	// maxErrorGap replaces it for error replies. A program that replies still runs, and may work under its locks. Its
	// database often stalls for a few seconds.
	maxErrorGap = 5 * time.Second
)

// confirmsAfter returns how old a gap must be before a failed probe confirms it.
//
// A program that resets some connections and answers others still runs too. If it resets half of them, all probes of 2 s
// fail about twice a minute. It would lose its locks each time, although it is only flaky.
func (v checkState) confirmsAfter(failure Result, t thresholds) time.Duration {
	stillRuns := failure.isErrorReply() || (v.flakiness.succeeded && failure.isReset())
	if t.weighsFailures() && stillRuns {
		return maxErrorGap
	}
	return maxGap
}

// next returns the state after a probe, and whether its result counted toward the thresholds.
//
// A failure that only the listener watch has seen is a gap, which the probes at the interval would probably have missed.
// The first success ends it as if nothing had failed. It becomes an ordinary failure when it lasts, or when another
// probe fails. A fast check sees as much as the watch, so only time confirms its failures.
func (v checkState) next(res Result, at time.Time, by trigger, t thresholds) (_ checkState, counted bool) {
	result := res.Status
	failed := result == catalog.Critical
	mayBeShort := failed && (by == byListener || t.fast)

	if failed && by == byRecheck {
		return v, false
	}

	if v.unconfirmed() {
		if mayBeShort && at.Sub(v.gapSince) < v.confirmsAfter(res, t) {
			return v, false
		}

		v.gapSince = time.Time{}
		if failed {
			return v.apply(result, at, t), true
		}
		v.flaps = v.flaps.afterGap(at, t.damping)
	} else if mayBeShort && v.failureTurnsCritical(by, t) {
		v.status = catalog.Critical
		v.gapSince = at
		return v, false
	}

	switch by {
	case byInterval:
		return v.apply(result, at, t), true
	case byRetry:
		t.damping = damping{}
		v, counted = v.applyExtra(result, at, t)
		v.retried = v.undamped != catalog.Critical
		return v, counted
	}
	return v.applyExtra(result, at, t)
}

// failureTurnsCritical reports whether one more failure makes a healthy check critical.
func (v checkState) failureTurnsCritical(by trigger, t thresholds) bool {
	switch {
	case v.status == catalog.Critical:
		return false
	case by == byInterval:
		return v.failures+1 >= t.criticals
	}
	return t.criticals == 1 // an extra probe extends no streak
}

// unconfirmed reports whether the check is critical only because of a gap.
func (v checkState) unconfirmed() bool { return !v.gapSince.IsZero() }

// initialState returns the state of a check that has a status but no results. A passing check starts at its success
// threshold, so that a first warning takes effect at once.
func initialState(status catalog.Status, t thresholds) checkState {
	v := checkState{status: status, undamped: status}
	if status == catalog.Passing {
		v.successes = t.successes
	}
	return v
}

// apply returns the state after one more result.
func (v checkState) apply(result catalog.Status, at time.Time, t thresholds) checkState {
	was := v.undamped
	if v.retried {
		was = catalog.Critical
		v.retried = false
	}

	v = v.applyThresholds(result, t)
	v.flaps = v.flaps.apply(was, v.undamped, result, at, t.damping)
	v.status = v.undamped
	if v.flaps.held {
		v.status = catalog.Critical
	}
	return v
}

// applyExtra is apply for a probe between intervals. Its result can start a streak but not extend one, because
// thresholds count probes that are an interval apart.
func (v checkState) applyExtra(result catalog.Status, at time.Time, t thresholds) (next checkState, counted bool) {
	switch {
	case result == catalog.Critical && v.failures > 0:
		v.failures-- // the result replaces the last one
	case result != catalog.Critical && v.successes > 0:
		v.successes--
	default:
		counted = true
	}
	return v.apply(result, at, t), counted
}

// applyThresholds counts one result. A failure never improves the status: after a single success, reaching
// failures_before_warning again does not turn critical into warning.
func (v checkState) applyThresholds(result catalog.Status, t thresholds) checkState {
	if result != catalog.Critical {
		v.successes, v.failures = v.successes+1, 0
		if v.successes >= t.successes {
			v.undamped = result
		}
		return v
	}
	v.successes, v.failures = 0, v.failures+1
	switch {
	case v.failures >= t.criticals:
		v.undamped = catalog.Critical
	case v.failures >= t.warnings && v.undamped == catalog.Passing:
		v.undamped = catalog.Warning
	}
	return v
}

// output returns the check's output in at most limit bytes. It adds notes if the status differs from the result. The
// flapping note comes first, because it overrides any result.
func (v checkState) output(result Result, t thresholds, limit int) string {
	flapping, held := v.flaps.note(t.damping), v.thresholdNote(result, t)
	space := max(0, limit-len(flapping)-len(held))
	return flapping + truncate(result.Output, space) + held
}

// thresholdNote describes the progress toward a threshold. It is empty if the status matches the result.
func (v checkState) thresholdNote(res Result, t thresholds) string {
	switch result := res.Status; {
	case v.unconfirmed() && res.Refused:
		return "\n(unconfirmed: this may be a restart)"
	case v.unconfirmed(), v.undamped == result:
		return ""
	case result == catalog.Critical && v.failures == 0:
		return fmt.Sprintf("\n(%s: an extra probe after a drain does not count)", v.undamped)
	case result == catalog.Critical:
		return fmt.Sprintf("\n(%s: failure %d of %d in a row)", v.undamped, v.failures, t.criticals)
	default:
		return fmt.Sprintf("\n(%s: success %d of %d in a row)", v.undamped, v.successes, t.successes)
	}
}

// damping defines flapping: more than limit transitions to or from critical within window. A flapping check is held
// critical until it has had no failure for quiet. Transitions between passing and warning do not count, because DNS
// returns the instance in both.
type damping struct {
	limit         int // 0 disables damping
	window, quiet time.Duration
}

func dampingOf(def *catalog.CheckDefinition) damping {
	var d damping
	d.limit, d.window, d.quiet = def.Flapping()
	return d
}

// crashLoopGaps is the number of gaps within the window from which they count as flapping, each as two transitions.
const crashLoopGaps = 5

// flapState holds the recent changes that flap detection needs. Its slices are replaced, never modified.
type flapState struct {
	transitions []time.Time // the latest limit+1
	gaps        []time.Time // when the latest gaps ended
	lastFailure time.Time
	held        bool
}

// apply returns the state after one more result, which would move the undamped status from was to is.
func (f flapState) apply(was, is, result catalog.Status, at time.Time, d damping) flapState {
	if d.limit == 0 {
		return f
	}
	if result == catalog.Critical {
		f.lastFailure = at
	}
	switch {
	case f.held && is != catalog.Critical && at.Sub(f.lastFailure) >= d.quiet:
		return flapState{}
	case f.held || (was == catalog.Critical) == (is == catalog.Critical):
		return f
	}
	f.transitions = appendLatest(f.transitions, at, d.limit+1)
	f.held = f.flapping(at, d)
	return f
}

// afterGap returns the state after a gap has ended.
func (f flapState) afterGap(at time.Time, d damping) flapState {
	if d.limit == 0 {
		return f
	}
	f.gaps, f.lastFailure = appendLatest(f.gaps, at, max(crashLoopGaps, d.limit/2+1)), at
	f.held = f.flapping(at, d)
	return f
}

// flapping reports whether the window that ends now holds too many transitions.
func (f flapState) flapping(now time.Time, d damping) bool {
	inWindow := func(times []time.Time) (n int) {
		for _, at := range times {
			if now.Sub(at) <= d.window {
				n++
			}
		}
		return n
	}
	transitions := inWindow(f.transitions)
	if gaps := inWindow(f.gaps); gaps >= crashLoopGaps {
		transitions += 2 * gaps
	}
	return transitions > d.limit
}

// appendLatest returns a copy of times with one more, and at most n in all.
func appendLatest(times []time.Time, at time.Time, n int) []time.Time {
	return append(slices.Clone(times[max(0, len(times)-n+1):]), at)
}

// note returns the output prefix of a flapping check, or "".
func (f flapState) note(d damping) string {
	if !f.held {
		return ""
	}
	return fmt.Sprintf("flapping: %d changes in %v, held critical until %v without a failure\n", d.limit+1, d.window, d.quiet)
}
