package probes

import (
	"context"
	"time"

	"muster/catalog/pkg/wait"
)

// A fast check sees every stray error of a working instance, and every stray success of a broken one. If each of them
// decided, the working one would leave DNS several times a minute. One that fails half of its requests would be back
// with the next retry, and so be in nearly all answers.
//
// So one error reply changes nothing, and errors that return make the instance late. They do not make it critical: if
// all instances fail some requests, callers are still better off with them than with an empty name.

const (
	// secondProbeDelay is the time from the start of a probe with a first error reply to the start of the next.
	secondProbeDelay = 100 * time.Millisecond
	// A slower error than maxPromptError counts at once, because a second one would keep the instance in DNS for too long.
	maxPromptError = 200 * time.Millisecond
	// steadyProbes is the number of regular probes that must pass in a row before errors are forgotten.
	steadyProbes = 3
)

// recentErrors finds a relapse: an error reply, a success and another error reply. The zero value remembers none.
type recentErrors struct {
	seen      bool
	last      string // the output of the last one
	recovered bool   // a probe has succeeded since the first one
	relapsed  bool
	passed    int // regular probes since the last one
}

// after returns what is remembered after one more probe.
func (e recentErrors) after(res Result, regular bool) recentErrors {
	switch {
	case res.isErrorReply():
		return recentErrors{seen: true, last: res.Output, recovered: e.recovered, relapsed: e.recovered}
	case res.Unanswered: // the program may restart, and the new one returns with its first success
		return recentErrors{}
	case !e.seen:
		return e
	}

	e.recovered = true
	if regular {
		e.passed++
	}
	if e.passed == steadyProbes {
		return recentErrors{}
	}
	return e
}

// probeUntilSure is like probeOnce, but it repeats a probe whose error the check doubts. The second probe then stands
// for both.
func (p *prober) probeUntilSure(ctx context.Context, extra bool) (_ attempt, ok bool) {
	first, ok := p.probeOnce(ctx, extra)
	if !ok || !p.check.doubts(first) {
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

// doubts reports whether a probe has brought a first error reply, which needs a second one.
func (c *check) doubts(a attempt) bool {
	if !c.thresholds.weighsErrors() || !a.isErrorReply() {
		return false
	}
	return a.took <= maxPromptError && c.current().status.Healthy()
}

// noteErrors updates the recent errors. The caller holds mu.
func (c *check) noteErrors(a attempt, by trigger) {
	regular := by == byInterval
	if a.doubted != nil {
		c.state.errors = c.state.errors.after(*a.doubted, regular)
		regular = false
	}

	c.state.errors = c.state.errors.after(a.Result, regular)
}
