package probes

import (
	"context"
	"time"

	"muster/catalog"
	"muster/catalog/pkg/wait"
)

// A fast check sees every stray failure of a working instance, and every stray success of a broken one. If each of them
// decided, the working one would leave DNS several times a minute, and the broken one would keep coming back.
//
// So one failure changes nothing, and failures that keep returning make the instance flaky. They do not make it
// critical: if all instances fail some requests, callers are still better off with them than with an empty name.

const (
	// secondProbeDelay is the time from the start of a probe with a first failure to the start of the next.
	secondProbeDelay = 150 * time.Millisecond
	// A slower failure than maxPromptFailure counts at once, because a second one would keep the instance in DNS for too long.
	maxPromptFailure = 200 * time.Millisecond

	// A failure adds failureScore, and a success takes 1 off. So the score rises if more than a third of the probes fail.
	// An instance that only sheds load fails fewer, and its peers could not take its share.
	failureScore = 2
	flakyScore   = 6
)

// flakiness scores the recent probes of a check. The zero value remembers none.
type flakiness struct {
	score       int
	flaky       bool   // from flakyScore until 0
	lastFailure string // its output

	// succeeded says that a probe has succeeded since the first failure. Failures without one between them are a single
	// outage, after which the instance must return at once.
	succeeded bool
}

// after returns the state after one more probe.
func (f flakiness) after(res Result) flakiness {
	if succeeded(res.Status) {
		if f.score <= 1 {
			return flakiness{}
		}

		f.score--
		f.succeeded = true
		return f
	}

	f.score = min(f.score+failureScore, flakyScore)
	f.lastFailure = res.Output
	if f.succeeded && f.score == flakyScore {
		f.flaky = true
	}
	return f
}

// probeUntilSure is like probeOnce, but it repeats a regular probe whose failure the check doubts. The second probe then
// stands for both.
func (p *prober) probeUntilSure(ctx context.Context, by trigger) (_ attempt, ok bool) {
	first, ok := p.probeOnce(ctx, by != byInterval)
	if !ok || by != byInterval || !p.check.doubts(first) {
		return first, ok
	}

	if wait.Sleep(ctx, secondProbeDelay-first.took) != nil {
		return first, false
	}

	second, ok := p.probeOnce(ctx, true)
	second.start = first.start
	second.doubted = &first.Result
	return second, ok
}

// doubts reports whether a probe has brought a first failure, which needs a second one.
func (c *check) doubts(a attempt) bool {
	if !c.thresholds.weighsFailures() || a.Status != catalog.Critical {
		return false
	}
	if a.took > maxPromptFailure || !c.current().status.Healthy() {
		return false
	}

	// The probe may have come before the watch's next look. A second one would then keep a dead instance in DNS for
	// longer than the watch alone.
	return !(a.Refused && c.listener.seesClosed())
}

// score counts the probes of an attempt towards flakiness. The caller holds mu.
func (c *check) score(a attempt) {
	if a.doubted != nil {
		c.state.flakiness = c.state.flakiness.after(*a.doubted)
	}
	c.state.flakiness = c.state.flakiness.after(a.Result)
}
