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
	// A service often listens before it is ready. For startupFor after its socket opens, a
	// failed probe is repeated after startupRetry.
	startupFor   = 30 * time.Second
	startupRetry = 250 * time.Millisecond
)

// atIntervals is the behaviour of a kind that probes its target. fallback is the timeout of checks that state none.
func atIntervals(fallback time.Duration, open opener) behaviour {
	return func(ctx context.Context, c *check) {
		look, done := open(&c.def, c.runner.cfg.Allow)
		defer done()
		defer c.startWakers(ctx)()
		defer c.listener.close()
		s := newSchedule(c)
		defer s.timer.Stop()
		for s.wait(ctx) {
			extra := time.Now().Before(s.due)
			start, res, ok := c.once(ctx, look, fallback, extra)
			if !ok {
				return
			}
			counted := !extra
			if !c.blind(res) {
				counted = c.judge(res, time.Now(), extra)
				c.waker.saw(res.Status)
			}
			s.probed(start, res.Status, counted)
		}
	}
}

// schedule decides when a check is probed. It belongs to the goroutine that probes.
//
// A regular probe starts an interval after the last probe that counted, or at once if that one took
// longer. Until a check has succeeded once, the pauses are shorter; see [pacer]. Extra probes run in
// between: when something wakes the check, and while its service starts. Probes never overlap.
type schedule struct {
	check    *check
	pace     pacer
	limit    *rate.Limiter // of probes that are woken
	timer    *time.Timer
	due      time.Time      // of the next regular probe
	starting time.Time      // until when the service may be starting
	saw      catalog.Status // by the last probe; empty: nothing
}

func newSchedule(c *check) *schedule {
	s := &schedule{
		check: c, pace: newPacer(max(c.def.Interval, catalog.MinInterval), c.succeeded, c.crowd),
		limit: rate.NewLimiter(rate.Every(catalog.MinInterval), wakeBurst), due: time.Now(),
	}
	if !c.edited { // an edited check still has the status of its old target
		s.due = s.soon()
	}
	s.timer = time.NewTimer(time.Until(s.due))
	return s
}

// soon returns a random time in the near future, so that checks registered together spread out.
func (s *schedule) soon() time.Time {
	return time.Now().Add(rand.N(min(s.pace.interval, s.check.runner.cfg.FirstWithin)))
}

// wait returns true when it is time for a probe, and false when ctx is done.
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
				s.starting = time.Now().Add(startupFor)
			}
			c.wake(wokenByListener)
		case <-c.anew:
			if s.saw == catalog.Critical {
				s.pace.retry, s.due = retryFirst, s.soon()
				s.set(time.Now())
			}
		}
	}
}

// probed schedules the probe after one that began at start.
func (s *schedule) probed(start time.Time, saw catalog.Status, counted bool) {
	s.saw = saw
	if counted {
		s.due = start.Add(s.pace.after(saw, s.check.status()))
	}
	if succeeded(saw) {
		s.starting = time.Time{}
	}
	s.set(start)
}

// set sets the timer to the next regular probe or, while the service starts, to a retry after last.
func (s *schedule) set(last time.Time) {
	next := s.due
	if retry := last.Add(startupRetry); retry.Before(s.starting) && retry.Before(next) {
		next = retry
	}
	s.check.next.Store(next.UnixNano())
	s.timer.Reset(time.Until(next))
}

// once waits for a slot and probes the target. It returns when the probe
// started, and false if ctx ended first: a probe cut short has seen nothing.
func (c *check) once(ctx context.Context, look probe, fallback time.Duration, extra bool) (start time.Time, res Result, ok bool) {
	release, ok := c.runner.slot(ctx, extra)
	if !ok {
		return start, res, false
	}
	start = time.Now()
	timeout, note := timeoutOf(&c.def, fallback), ""
	if c.def.Timeout == 0 && timeout < fallback {
		note = " (the default timeout is cut to the interval; set timeout to wait longer)"
	}
	within, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("no answer within %v%s", timeout, note))
	defer cancel()
	res = c.guarded(func() Result { return look(context.WithValue(within, listenerWatchKey{}, c.listener), &c.def) })
	release()
	if ctx.Err() != nil {
		return start, res, false
	}
	c.count(res, time.Since(start))
	c.listener.probed(res.Status)
	return start, res, true
}

// slot waits for leave to probe; release gives it back. An extra probe
// has further slots, so that slow targets do not keep it waiting. False: ctx ended.
func (r *Runner) slot(ctx context.Context, extra bool) (release func(), ok bool) {
	var spare chan struct{} // nil is never ready
	if extra {
		spare = r.spare
	}
	select {
	case r.slots <- struct{}{}:
		return func() { <-r.slots }, true
	case spare <- struct{}{}:
		return func() { <-r.spare }, true
	case <-ctx.Done():
		return nil, false
	}
}

// timeoutOf is how long a probe may take: what the definition states, else fallback but not over the interval.
func timeoutOf(def *catalog.CheckDefinition, fallback time.Duration) time.Duration {
	if def.Timeout > 0 {
		return def.Timeout
	}
	return min(fallback, max(def.Interval, catalog.MinInterval))
}
