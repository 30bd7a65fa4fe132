package simulation

import (
	"sync/atomic"
	"time"

	"muster/cmd/internal/simulation/model"
	"muster/cmd/internal/simulation/plan"
)

// steadyHosts returns the hosts of a step at which its instance has a fast check that works. It waits until their agents
// know how long a probe usually takes, and have forgotten earlier errors.
func (c *cluster) steadyHosts(s plan.Step) (hosts []*host) {
	for _, h := range c.named(s.At) {
		r, exists := h.instances()[s.Instance]
		if exists && r.check == "fast" && h.answers() && c.mustSucceed(h) && h.backends[r.ID].status != model.Critical {
			hosts = append(hosts, h)
		}
	}

	if len(hosts) > 0 {
		c.observe(3 * time.Second)
	}
	return hosts
}

// hang lets an instance with a fast check answer nothing at some hosts, for less than its timeout. The model expects
// that only DNS changes, so the usual checks cover statuses, locks and roles.
func (c *cluster) hang(s plan.Step) bool {
	hosts := c.steadyHosts(s)
	if len(hosts) == 0 {
		return false
	}

	until := time.Now().Add(time.Duration(s.Time))
	for _, h := range hosts {
		h.backends[s.Instance].hangsUntil.Store(&until)
		c.world.Hangs(h.Label, s.Instance, until)
	}
	c.observe(time.Until(until) + time.Second)
	return true
}

// relapse is like hang, but the instance answers every other request with an error.
func (c *cluster) relapse(s plan.Step) bool {
	hosts := c.steadyHosts(s)
	if len(hosts) == 0 {
		return false
	}

	until := time.Now().Add(time.Duration(s.Time))
	for _, h := range hosts {
		h.backends[s.Instance].errors.Store(&errorReplies{every: 2, until: until})
		c.world.Relapses(h.Label, s.Instance, until)
	}
	c.observe(time.Until(until) + 4*time.Second)
	return true
}

// failProbes lets an instance with a fast check answer every request with an error for a while.
func (c *cluster) failProbes(s plan.Step) bool {
	hosts := c.steadyHosts(s)
	if len(hosts) == 0 {
		return false
	}

	lasts := time.Duration(s.Time)
	before := map[*host]model.Status{}
	for _, h := range hosts {
		b := h.backends[s.Instance]
		before[h] = b.status
		b.status = model.Critical
		b.errors.Store(&errorReplies{every: 1, until: time.Now().Add(time.Hour)})

		c.world.RepliesWithErrors(h.Label, s.Instance, lasts)
		c.registered(h)
	}
	c.observe(lasts)

	for _, h := range hosts {
		b := h.backends[s.Instance]
		b.status = before[h]
		b.errors.Store(nil)
		c.registered(h)
	}
	c.observe(4 * time.Second)
	return true
}

// errorReplies says which requests of a backend fail: the first, and then one in every so many.
type errorReplies struct {
	every    int64
	until    time.Time
	requests atomic.Int64
}

// failsNext counts a request. With nil, none fails.
func (e *errorReplies) failsNext() bool {
	if e == nil || time.Now().After(e.until) {
		return false
	}

	earlier := e.requests.Add(1) - 1
	return earlier%e.every == 0
}
