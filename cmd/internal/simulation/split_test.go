package simulation

import (
	"slices"
	"strings"
	"time"

	"muster/cmd/internal/simulation/model"
	"muster/cmd/internal/simulation/plan"
)

// split cuts the link between two clients, which both keep their servers and have an instance with its own address. The
// first has prefer_reachable, so it must leave out the other's instance, and take it back after the repair.
//
// The model is not asked: in bad weather it allows any host to be missing, and demands that of none.
func (c *cluster) split(s plan.Step) bool {
	if !c.observeUntil(c.world.Quiet) {
		return false
	}

	near := c.homeAgent(s.At)
	far := c.homeAgent(s.To)
	if near == nil || far == nil || !near.PreferReachable || near.PreferLocal {
		return false
	}

	own, hasOwn := near.instances()[s.Instance]
	other, hasOther := far.instances()[s.Instance]
	if !hasOwn || !hasOther || own.Address == "" || other.Address == "" || other.TagRules {
		return false
	}

	name := model.Question{Kind: model.ServiceName, Datacenter: model.Home, Subject: own.Service, Type: "SRV"}
	records := func() []string {
		r := c.ask(near, name.Name(), name.Type, way{transport: "tcp"})
		all, _ := recordsOf(r.Answer, r.Extra, name.Name(), name.Type)
		return all
	}
	has := func(address string) bool {
		return slices.ContainsFunc(records(), func(srv string) bool { return strings.HasSuffix(srv, " "+address) })
	}

	c.observe(time.Second)
	const maxInstances = 4 // with more, the own one may be less than a quarter
	if !has(own.Address) || !has(other.Address) || own.Priority != other.Priority || len(records()) > maxInstances {
		return false
	}

	c.partition(plan.Step{At: s.At, To: s.To})
	c.observe(time.Duration(len(c.hosts))*time.Second + 3*time.Second) // a turn for each host, and the losses
	if has(other.Address) || !has(own.Address) {
		broken("an agent with prefer_reachable leaves out a host that it cannot reach", "%s, cut from %s: %q", s.At, s.To, records())
	}

	c.repairNetwork(s)
	c.observe(model.ReachTime)
	if !has(other.Address) {
		broken("answers are whole soon after a link is repaired", "%s, without %s: %q", s.At, s.To, records())
	}
	return true
}
