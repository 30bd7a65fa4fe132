package probes

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"golang.org/x/time/rate"

	"muster/catalog"
)

const (
	// A service often listens before it is ready. During startupWindow after its socket opens, a failed probe is
	// retried after startupRetry.
	startupWindow = 30 * time.Second
	startupRetry  = 250 * time.Millisecond
)

// periodic returns the runFunc of a kind that probes its target at an interval. fallback is the default timeout.
func periodic(fallback time.Duration, open opener) runFunc {
	return func(ctx context.Context, c *check) {
		run, done := open(&c.def, c.runner.cfg.Allow)
		defer done()
		defer c.startWakers(ctx)()
		defer c.listener.close()
		s := newSchedule(c)
		defer s.timer.Stop()
		for s.wait(ctx) {
			extra := time.Now().Before(s.due)
			start, res, ok := c.probeOnce(ctx, run, fallback, extra)
			if !ok {
				return
			}
			counted := !extra
			if !c.handleInconclusive(res) {
				counted = c.applyResult(res, time.Now(), extra)
				c.waker.observe(res.Status)
			}
			s.probed(start, res.Status, counted)
		}
	}
}

// schedule decides when a check is probed. The probing goroutine owns it, so probes never overlap.
//
// A regular probe starts one interval after the start of the last counted probe, or at once if that one took longer.
// Delays are shorter until the first success; see [pacer]. Extra probes run in between, after a wake-up and while the
// service starts.
type schedule struct {
	check      *check
	pace       pacer
	limit      *rate.Limiter // limits probes caused by wake-ups
	timer      *time.Timer
	due        time.Time      // time of the next regular probe
	starting   time.Time      // end of the startup window
	lastResult catalog.Status // of the last probe; empty if inconclusive
}

func newSchedule(c *check) *schedule {
	s := &schedule{
		check: c, pace: newPacer(max(c.def.Interval, catalog.MinInterval), c.succeeded, c.startedWith),
		limit: rate.NewLimiter(rate.Every(catalog.MinInterval), wakeBurst), due: time.Now(),
	}
	if !c.edited { // an edited check still has its old target's status, so probe it at once
		s.due = s.soon()
	}
	s.timer = time.NewTimer(time.Until(s.due))
	return s
}

// soon returns a random time in the near future, so that checks registered together spread out.
func (s *schedule) soon() time.Time {
	return time.Now().Add(rand.N(min(s.pace.interval, s.check.runner.cfg.MaxInitialDelay)))
}

// wait returns true when a probe is due, and false when ctx ends.
func (s *schedule) wait(ctx context.Context) bool {
	c := s.check
	for {
		select {
		case <-ctx.Done():
			return false
		case <-s.timer.C:
			return true
		case <-c.waker.woken:
			return s.limit.Wait(ctx) == nil
		case <-c.listener.changes():
			s.starting = time.Time{}
			if c.listener.state() == catalog.ListenerWatched {
				s.starting = time.Now().Add(startupWindow)
			}
			c.wake(wokenByListener)
		case <-c.reregistered:
			if s.lastResult == catalog.Critical {
				s.pace.retry, s.due = initialRetry, s.soon()
				s.arm(time.Now())
			}
		}
	}
}

// probed schedules the probe after one that began at start.
func (s *schedule) probed(start time.Time, result catalog.Status, counted bool) {
	s.lastResult = result
	if counted {
		s.due = start.Add(s.pace.nextDelay(result, s.check.status()))
	}
	if succeeded(result) {
		s.starting = time.Time{}
	}
	s.arm(start)
}

// arm sets the timer to the next regular probe or, during the startup window, to a retry after last.
func (s *schedule) arm(last time.Time) {
	next := s.due
	if retry := last.Add(startupRetry); retry.Before(s.starting) && retry.Before(next) {
		next = retry
	}
	s.check.next.Store(next.UnixNano())
	s.timer.Reset(time.Until(next))
}

// probeOnce waits for a slot and runs one probe. ok is false if ctx ended, in which case the result is meaningless.
func (c *check) probeOnce(ctx context.Context, run probe, fallback time.Duration, extra bool) (start time.Time, res Result, ok bool) {
	release, ok := c.runner.acquireSlot(ctx, extra)
	if !ok {
		return start, res, false
	}
	start = time.Now()
	timeout, note := timeoutOf(&c.def, fallback), ""
	if c.def.Timeout == 0 && timeout < fallback {
		note = " (the default timeout is cut to the interval; set timeout to wait longer)"
	}
	timeoutCtx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("no answer within %v%s", timeout, note))
	defer cancel()
	res = c.recoverPanic(func() Result { return run(context.WithValue(timeoutCtx, listenerWatchKey{}, c.listener), &c.def) })
	release()
	if ctx.Err() != nil {
		return start, res, false
	}
	c.recordMetrics(res, time.Since(start))
	c.listener.probed(res.Status)
	return start, res, true
}

// acquireSlot waits for a probe slot, and returns false if ctx ends first. Extra probes may also use extraSlots, so
// that slow targets do not delay them.
func (r *Runner) acquireSlot(ctx context.Context, extra bool) (release func(), ok bool) {
	var spare chan struct{} // a nil channel is never ready
	if extra {
		spare = r.extraSlots
	}
	select {
	case r.slots <- struct{}{}:
		return func() { <-r.slots }, true
	case spare <- struct{}{}:
		return func() { <-r.extraSlots }, true
	case <-ctx.Done():
		return nil, false
	}
}

// timeoutOf returns the timeout of the definition. The default is fallback, capped at the interval.
func timeoutOf(def *catalog.CheckDefinition, fallback time.Duration) time.Duration {
	if def.Timeout > 0 {
		return def.Timeout
	}
	return min(fallback, max(def.Interval, catalog.MinInterval))
}
