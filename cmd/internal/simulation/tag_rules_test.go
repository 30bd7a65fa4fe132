package simulation

import (
	"cmp"
	"slices"
	"time"

	"muster/cmd/internal/simulation/model"
	"muster/cmd/internal/simulation/plan"
	"muster/cmd/internal/simulation/workload"
)

// tagRules returns the rules of an instance. One follows the lock of a host.
func tagRules(lockOf string, singlePrimary bool) []object {
	return []object{
		{"Tag": model.PrimaryTag, "Exclusive": true, "SinglePrimary": singlePrimary, "Check": object{"TTL": "24h"}},
		{"Tag": model.LeaderTag, "Lock": model.Lock{Node: lockOf}.Key()},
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

	// A replica denies the role until its promotion.
	if !s.Off && !h.backends[r.ID].promoted && c.reportRole(h, r.ID) {
		c.world.Promoting(h.Label, r.ID)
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

// challenges are the faults of a holder that has a rival.
var challenges = map[string]struct {
	cut            string // "servers", or empty for the holder's host
	onlyTCP        bool   // only TCP to and from the servers is cut, so gossip goes on
	lasts          time.Duration
	resigns, moves bool
	failsOver      bool // during the fault the holder resigns, the rival is promoted, and the holder claims the tag again
	losesLock      bool // a session on the holder's host expires during the fault, while it has a lock
}{
	"blip":        {lasts: 2500 * time.Millisecond},
	"outage":      {cut: "servers", lasts: 36 * time.Second},
	"failover":    {cut: "servers", lasts: 20 * time.Second, failsOver: true},
	"blocked":     {onlyTCP: true, lasts: 30 * time.Second},
	"lost-lock":   {onlyTCP: true, lasts: 40 * time.Second, losesLock: true, moves: true},
	"absence":     {lasts: model.DeathTime + model.GraceTime + 2*time.Second, moves: true},
	"resignation": {onlyTCP: true, lasts: 30 * time.Second, resigns: true, moves: true},
}

// challenge lets the holder of a contested tag suffer a fault, and requires that the tag stays or moves.
func (c *cluster) challenge(s plan.Step) bool {
	h, server, fault := c.homeAgent(s.At), c.homeAgent("leader"), challenges[s.Value]
	if h == nil || server == nil {
		return false
	}
	rivalAt, rival, contested := c.world.Contested(h.Label, s.Instance)
	if !contested {
		return false
	}

	holds := func() bool {
		type node struct {
			Services map[string]struct{ Tags []string }
		}
		n, err := decode[node](server.call("GET", "/v1/catalog/node/"+h.Node+"?stale", ""))
		must(err)
		return slices.Contains(n.Services[s.Instance].Tags, model.PrimaryTag)
	}
	if !holds() {
		return false
	}

	// The workload takes locks on the holder's host, and the loss of one would move the tag.
	if fault.onlyTCP && c.stopWorkload() != nil {
		defer c.startWorkload()
		c.observe(workload.SessionLifetime)
	}

	c.observe(model.DeathTime) // the rival's promotion comes well before the fault
	if fault.losesLock {
		h.abandonLock()
	}
	if fault.onlyTCP {
		c.drop(plan.Step{At: h.Label, To: "servers", Name: "tcp"})
		c.drop(plan.Step{At: "servers", To: h.Label, Name: "tcp"})
	} else {
		c.partition(plan.Step{At: cmp.Or(fault.cut, h.Label)})
	}
	if fault.resigns {
		c.promote(plan.Step{At: h.Label, Instance: s.Instance, Off: true})
	}
	if fault.failsOver {
		c.promote(plan.Step{At: rivalAt, Instance: rival, Off: true})
		c.promote(plan.Step{At: h.Label, Instance: s.Instance, Off: true})
		c.promote(plan.Step{At: rivalAt, Instance: rival})
		c.promote(plan.Step{At: h.Label, Instance: s.Instance})
	}
	c.observe(fault.lasts)
	during := holds()
	c.repairNetwork(s)
	c.observe(model.HealTime + model.StartTime + model.GraceTime)

	after := holds()
	if during == fault.moves || after == (fault.moves || fault.failsOver) {
		broken("a tag moves only with its role", "%s on %s has it during the %s: %t, and afterwards: %t", s.Instance, h.Label, s.Value, during, after)
	}
	return true
}

// abandonLock takes a lock with a session that nobody renews, and that therefore expires after 20 s.
func (h *host) abandonLock() {
	session, err := decode[struct{ ID string }](h.demand("PUT", "/v1/session/create", `{"TTL": "10s", "Behavior": "delete"}`))
	must(err)
	h.demand("PUT", "/v1/kv/locks/abandoned?acquire="+session.ID, "")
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
