package simulation

import (
	"time"

	"muster/cmd/internal/simulation/model"
	"muster/cmd/internal/simulation/plan"
)

// hang lets an instance with a fast check answer nothing at some hosts, for less than its timeout. The model expects
// that only DNS changes, so the usual checks cover statuses, locks and roles.
func (c *cluster) hang(s plan.Step) bool {
	var hosts []*host
	for _, h := range c.named(s.At) {
		r, exists := h.instances()[s.Instance]
		if exists && r.check == "fast" && h.answers() && c.mustSucceed(h) && h.backends[r.ID].status != model.Critical {
			hosts = append(hosts, h)
		}
	}
	if len(hosts) == 0 {
		return false
	}

	c.observe(3 * time.Second) // the agents learn how long a probe usually takes

	until := time.Now().Add(time.Duration(s.Time))
	for _, h := range hosts {
		h.backends[s.Instance].hangsUntil.Store(&until)
		c.world.Hangs(h.Label, s.Instance, until)
	}
	c.observe(time.Until(until) + time.Second)
	return true
}

// doubtLateness allows late instances after a pause. Unlike a real pause, it stops an agent's probes and not its timers.
func (c *cluster) doubtLateness(h *host) {
	for id, r := range h.instances() {
		if r.check == "fast" {
			c.world.MayBeLate(h.Label, id)
		}
	}
}
