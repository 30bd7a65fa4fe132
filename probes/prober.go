package probes

import (
	"context"
	"fmt"
	"time"

	"muster/catalog"
	"muster/catalog/pkg/owndelay"
)

const (
	// lookInterval separates two looks at a running probe.
	lookInterval = 250 * time.Millisecond
	// stopGrace is how long a probe may take to return after its deadline. Its own result says more than ours.
	stopGrace = 2 * lookInterval

	// minPause is the own delay between two looks from which the agent has paused, and was not only slow.
	minPause = time.Second
	// minFairTime is the least running time in which the agent can finish a probe of a prompt target.
	minFairTime = time.Second
	// maxExtraTime limits what one repetition adds to the timeout.
	maxExtraTime = 10 * time.Second
)

// prober runs the probes of one check, one at a time. The probing goroutine owns it.
//
// A probe cannot always be stopped. A script that writes to a frozen disk survives SIGKILL, and no deadline interrupts
// a stat on a dead NFS server. So each probe has its own goroutine, and the prober fails it at the deadline whether it
// returns or not. The next probe starts only when that one has ended, so a check has one stuck probe at most.
type prober struct {
	check    *check
	run      probe
	done     func()        // releases what the probes share
	fallback time.Duration // the kind's default timeout

	running  chan Result   // of the probe that has not returned yet, or nil
	lastTook time.Duration // by the last successful probe
	timedOut bool          // the last probe took all its time
}

// attempt is a probe with its result.
type attempt struct {
	Result
	start  time.Time
	took   time.Duration // while the agent ran
	delay  time.Duration // the rest of its time; see [owndelay]
	paused bool          // the agent has paused meanwhile

	doubted *Result // the failure because of which this probe ran, or nil
}

func newProber(c *check, fallback time.Duration, open opener) *prober {
	run, done := open(&c.def, c.runner.egress)
	return &prober{check: c, run: run, done: done, fallback: fallback}
}

// close does not wait for a stuck probe.
func (p *prober) close() {
	if p.running == nil {
		p.done()
		return
	}

	go func() {
		<-p.running
		p.done()
	}()
}

// probeOnce waits for a slot and runs one probe. ok is false if ctx ended, in which case the result is meaningless.
func (p *prober) probeOnce(ctx context.Context, extra bool) (a attempt, ok bool) {
	c := p.check
	if !extra {
		done := c.runner.restraint.await(ctx)
		defer done()
	}

	release, ok := c.acquireSlot(ctx, extra)
	if !ok {
		return a, false
	}

	a = p.tryFairly(ctx)
	release()
	if ctx.Err() != nil {
		return a, false
	}

	c.recordMetrics(a.Result, a.took)
	if succeeded(a.Status) {
		p.lastTook = a.took
	}
	c.listener.probed(a.Status)
	return a, true
}

// tryFairly runs a probe, and repeats it if the agent itself may have caused its failure.
//
// A starved agent may need longer than a timeout to send a request and to read the reply. So a timeout counts only if
// the agent has run for a fair part of it. Otherwise the next probe gets more time, to allow for the delay. A timeout that
// counted only running time would keep a hung instance for minutes.
func (p *prober) tryFairly(ctx context.Context) attempt {
	timeout, note := p.timeout(time.Now())
	cause := fmt.Errorf("no answer within %v%s", timeout, note)
	fairTime := p.fairTime(timeout)

	for first := true; ; first = false {
		a := p.try(ctx, timeout, cause)
		a.timedOut = a.Unanswered && a.took+a.delay >= timeout
		p.timedOut = a.timedOut
		if !a.Unanswered || ctx.Err() != nil {
			return a
		}

		switch {
		case first && a.paused: // the reply may have come long ago, or the target has given up on the agent
		case p.timedOut && a.took < fairTime:
			timeout += a.delayFor(fairTime)
		default:
			return a
		}
	}
}

// fairTime returns for how long the agent must have run before a timeout counts. It is 0 for a check that has failed
// already: more time would bring an instance back that is slower than its timeout.
func (p *prober) fairTime(timeout time.Duration) time.Duration {
	if v := p.check.current(); v.status == catalog.Critical && !v.unconfirmed() {
		return 0
	}

	forAgent := min(timeout/2, minFairTime)
	forTarget := min(timeout, 2*p.lastTook)
	return max(forAgent, forTarget)
}

// delayFor returns the delay to expect within a running time, if the agent stays as busy as in this attempt.
func (a attempt) delayFor(running time.Duration) time.Duration {
	const margin = 1.5

	ratio := float64(a.delay) / float64(max(a.took, time.Millisecond))
	return time.Duration(min(margin*ratio*float64(running), float64(maxExtraTime)))
}

// try runs a probe until it returns or its time is over.
func (p *prober) try(ctx context.Context, timeout time.Duration, cause error) attempt {
	a := attempt{start: time.Now()}
	watch := p.check.runner.cfg.OwnDelay.Stopwatch()

	ctx, cancel := context.WithTimeoutCause(ctx, timeout, cause)
	defer cancel()

	res := p.result(ctx, func() time.Duration { return a.measure(watch) })
	a.Result = res
	a.measure(watch)

	return a
}

// measure updates the times of a running attempt, and returns how long it has taken.
func (a *attempt) measure(watch owndelay.Stopwatch) time.Duration {
	took, delay := watch.Read()
	if delay-a.delay >= minPause {
		a.paused = true
	}

	a.took = took
	a.delay = delay
	return took
}

// result starts a probe as soon as the last one has ended, and waits for it. It calls measure at each look.
func (p *prober) result(ctx context.Context, measure func() time.Duration) Result {
	looks := time.NewTicker(lookInterval)
	defer looks.Stop()

	for p.running != nil {
		select {
		case <-p.running: // its result is outdated
			p.running = nil
		case <-looks.C:
			measure()
		case <-ctx.Done():
			return stuckResult(ctx)
		}
	}

	c := p.check
	running := make(chan Result, 1)
	p.running = running
	go func() {
		watched := context.WithValue(ctx, listenerWatchKey{}, c.listener)
		running <- c.recoverPanic(func() Result { return p.run(watched, &c.def) })
	}()

	var inTime time.Duration // the last reading before the deadline
	for {
		select {
		case res := <-running:
			p.running = nil
			return res
		case <-looks.C:
		}

		waited := measure()
		switch {
		case ctx.Err() == nil:
			inTime = waited
			c.stillWaiting(waited)
		case waited-inTime > stopGrace:
			return stuckResult(ctx)
		}
	}
}

func stuckResult(ctx context.Context) Result {
	output := fmt.Sprintf("%v, and the probe cannot be stopped. A disk or a network file system may hang", context.Cause(ctx))
	return Result{Status: catalog.Critical, Output: output, Unanswered: true}
}

// timeout returns the time for a probe that starts now, and a note on a value that the user does not expect.
func (p *prober) timeout(now time.Time) (_ time.Duration, note string) {
	def := &p.check.def
	timeout := timeoutOf(def, p.fallback)

	// A probe that hangs must not keep a gap open. But a service under load may refuse one probe, and be slow for the
	// next. A fast check sees that often, and must not end sessions for it. So it waits for one whole timeout first.
	mayCut := p.timedOut || !def.IsFast()
	if v := p.check.current(); v.unconfirmed() && mayCut {
		left := max(0, v.gapSince.Add(maxGap).Sub(now)) + max(quickRetry, 2*p.lastTook)
		if left < timeout {
			return left.Round(time.Millisecond), fmt.Sprintf(" (the check has failed for %v)", maxGap)
		}
	}

	if def.Timeout == 0 && timeout < p.fallback {
		return timeout, " (the default timeout is cut to the interval; set timeout to wait longer)"
	}
	return timeout, ""
}

// acquireSlot waits for a probe slot, and returns false if ctx ends first. Extra probes may also use extraSlots, so
// that slow targets do not delay them.
func (c *check) acquireSlot(ctx context.Context, extra bool) (release func(), ok bool) {
	r := c.runner
	slots := r.slots
	if c.thresholds.fast {
		slots = r.fastSlots
	}

	var spare chan struct{} // a nil channel is never ready
	if extra {
		spare = r.extraSlots
	}
	select {
	case slots <- struct{}{}:
		return func() { <-slots }, true
	case spare <- struct{}{}:
		return func() { <-r.extraSlots }, true
	case <-ctx.Done():
		return nil, false
	}
}

// timeoutOf returns the timeout of the definition. The default is fallback, capped at the interval. The check
// of a tag has no cap: its interval is short so that a switchover shows soon, and a busy primary still has its role.
func timeoutOf(def *catalog.CheckDefinition, fallback time.Duration) time.Duration {
	if _, timeout := def.Times(); timeout > 0 {
		return timeout
	}
	if catalog.IsTagCheck(def.ID) {
		return fallback
	}
	return min(fallback, max(def.Interval, catalog.MinInterval))
}
