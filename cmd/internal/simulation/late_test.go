package simulation

import (
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"muster/cmd/internal/simulation/model"
	"muster/cmd/internal/simulation/plan"
)

// workingHosts returns those of the named hosts at which an instance has a fast check that works.
func (c *cluster) workingHosts(names, instance string) (hosts []*host) {
	for _, h := range c.named(names) {
		r, exists := h.instances()[instance]
		if exists && r.Fast && h.answers() && c.mustSucceed(h) && h.backends[r.ID].status != model.Critical {
			hosts = append(hosts, h)
		}
	}
	return hosts
}

// steadyHosts returns the working hosts of a step. It waits until their agents know how long a probe usually takes, and
// have forgotten earlier failures.
func (c *cluster) steadyHosts(s plan.Step) []*host {
	hosts := c.workingHosts(s.At, s.Instance)
	if len(hosts) > 0 {
		c.observe(model.ForgetTime)
	}
	return hosts
}

// hang lets an instance with a fast check answer nothing at some hosts, for less than its timeout. At the other hosts of
// To, it is flaky meanwhile. The model expects that only DNS changes, so the usual checks cover statuses, locks and roles.
func (c *cluster) hang(s plan.Step) bool {
	hosts := c.steadyHosts(s)
	if len(hosts) == 0 {
		return false
	}

	beside := slices.DeleteFunc(c.workingHosts(s.To, s.Instance), func(h *host) bool { return slices.Contains(hosts, h) })
	endTurns := func() {}
	if len(beside) > 0 {
		endTurns = c.failByTurns(beside, s)
		c.observe(model.FlakyTime)
	}

	until := time.Now().Add(time.Duration(s.Time))
	for _, h := range hosts {
		h.backends[s.Instance].hangsUntil.Store(&until)
		c.world.Hangs(h.Label, s.Instance)
	}
	c.observe(time.Until(until))

	for _, h := range hosts {
		c.world.HangEnds(h.Label, s.Instance)
	}
	c.observe(2 * time.Second)

	endTurns()
	return true
}

// flaky is like hang, but the instance fails every other request.
func (c *cluster) flaky(s plan.Step) bool {
	if time.Duration(s.Time) < model.FlakyTime {
		return false
	}

	hosts := c.steadyHosts(s)
	if len(hosts) == 0 {
		return false
	}

	end := c.failByTurns(hosts, s)
	c.observe(time.Duration(s.Time))
	end()
	return true
}

// failByTurns lets the instance of a step fail every other request. end stops that, and waits until it is sound.
func (c *cluster) failByTurns(hosts []*host, s plan.Step) (end func()) {
	for _, h := range hosts {
		h.backends[s.Instance].failures.Store(&failures{every: 2, resets: s.Value == plan.Reset})
		c.world.FailsByTurns(h.Label, s.Instance)
	}

	return func() {
		for _, h := range hosts {
			h.backends[s.Instance].failures.Store(nil)
			c.world.TurnsEnd(h.Label, s.Instance)
		}
		c.observe(model.ForgetTime)
	}
}

// failProbes lets an instance with a fast check fail every request for a while.
func (c *cluster) failProbes(s plan.Step) bool {
	hosts := c.steadyHosts(s)
	if len(hosts) == 0 {
		return false
	}

	lasts := time.Duration(s.Time)
	resets := s.Value == plan.Reset
	before := map[*host]model.Status{}
	for _, h := range hosts {
		b := h.backends[s.Instance]
		before[h] = b.status
		b.status = model.Critical
		b.failures.Store(&failures{every: 1, resets: resets})

		if !resets {
			c.world.RepliesWithErrors(h.Label, s.Instance, lasts)
		}
		c.registered(h)
	}
	c.observe(lasts)

	for _, h := range hosts {
		b := h.backends[s.Instance]
		b.status = before[h]
		b.failures.Store(nil)
		c.registered(h)
	}
	c.observe(4 * time.Second)
	return true
}

// failures says which requests of a backend fail: the first, and then one in every so many.
type failures struct {
	every    int64
	resets   bool // a failure ends the connection without a reply
	requests atomic.Int64
}

// strike counts a request, and fails it if its turn has come. It reports whether it has. With nil, none fails.
func (f *failures) strike(w http.ResponseWriter) bool {
	if f == nil {
		return false
	}

	earlier := f.requests.Add(1) - 1
	if earlier%f.every != 0 {
		return false
	}

	if f.resets {
		panic(http.ErrAbortHandler)
	}
	w.WriteHeader(http.StatusServiceUnavailable)
	return true
}
