package simulation

import (
	"time"

	"muster/cmd/internal/simulation/model"
	"muster/cmd/internal/simulation/plan"
)

// tagRules returns the rules of an instance on a host.
func tagRules(h *host) []object {
	return []object{
		{"Tag": model.PrimaryTag, "Exclusive": true, "Check": object{"TTL": "24h"}},
		{"Tag": model.LeaderTag, "Lock": model.Lock{Node: h.Label}.Key()},
	}
}

// promote changes what the check of an instance's exclusive tag finds. Then it asks all agents for both tags.
func (c *cluster) promote(s plan.Step) bool {
	h := c.answering(s.At)
	if h == nil {
		return false
	}
	r, exists := h.instances()[s.Instance]
	if !exists || !r.TagRules {
		return false
	}
	h.backends[r.ID].promoted = !s.Off
	c.registered(h)
	c.observe(model.ChangeTime + 100*time.Millisecond)
	for _, at := range c.observers() {
		for _, tag := range []string{model.PrimaryTag, model.LeaderTag} {
			if at.Datacenter == h.Datacenter {
				c.checkAnswer(at, model.Question{Kind: model.TagName, Datacenter: at.Datacenter, Subject: r.Service, Tags: tag, Type: "SRV"}, way{transport: "udp"})
			}
		}
	}
	return true
}

// reportRole sends the heartbeat of an instance's exclusive tag, and reports whether the agent has taken it.
func (c *cluster) reportRole(h *host, id string) bool {
	verb := map[bool]string{true: "pass", false: "fail"}[h.backends[id].promoted]
	return c.accepted(h, h.call("PUT", "/v1/agent/check/"+verb+"/_service_tag:"+id+":"+model.PrimaryTag, ""), false) == model.Done
}

// requireOnePrimary holds at every agent and in any weather.
func requireOnePrimary(at *host, q model.Question, records []string) {
	if q.Kind == model.TagName && q.Tags == model.PrimaryTag && len(records) > 1 {
		broken("an exclusive tag has one holder", "%s answers %s with %q", at.Label, q.Name(), records)
	}
}
