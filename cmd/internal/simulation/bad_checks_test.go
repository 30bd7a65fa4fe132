package simulation

import (
	"maps"
	"slices"
	"time"

	"muster/cmd/internal/simulation/model"
	"muster/cmd/internal/simulation/plan"
)

// badCheck adds a check with a wrong port to all instances of a service that agents of Home hold, and takes it back
// after a time.
func (c *cluster) badCheck(s plan.Step) bool {
	type target struct {
		*host
		id string
	}

	var targets []target
	for _, h := range c.hosts {
		if c.homeAgent(h.Label) == nil || !c.mustSucceed(h) {
			continue
		}
		instances := h.instances()
		for _, id := range slices.Sorted(maps.Keys(instances)) {
			if r := instances[id]; r.Service == s.Name && !r.Revocable && !r.TagRules {
				targets = append(targets, target{h, id})
			}
		}
	}
	if len(targets) == 0 {
		return false
	}

	name := model.Question{Kind: model.ServiceName, Datacenter: model.Home, Subject: s.Name, Type: "SRV"}
	c.world.Advance()
	c.world.RollOutBadCheck(s.Name, len(targets))
	for _, t := range targets {
		check := object{"ID": model.BadCheckID(t.id), "Name": "bad", "ServiceID": t.id, "TCP": "127.0.0.1:1", "Interval": "10s"}
		c.accepted(t.host, t.callWith(secret("services"), "PUT", "/v1/agent/check/register", jsonOf(check)), false)
		c.world.BadCheck(t.Label, t.id, true)
		c.world.Advance() // the brake may be on from here, and then keeps an instance that only_passing has left out
		for _, h := range c.observers() {
			c.checkAnswer(h, name, way{transport: "udp"})
		}
	}

	c.observe(time.Duration(s.Time))

	c.world.TakeBackBadCheck()
	for _, t := range targets {
		c.accepted(t.host, t.callWith(secret("services"), "PUT", "/v1/agent/check/deregister/"+model.BadCheckID(t.id), ""), false)
		c.world.BadCheck(t.Label, t.id, false)
	}
	c.observe(model.ChangeTime)
	return true
}
