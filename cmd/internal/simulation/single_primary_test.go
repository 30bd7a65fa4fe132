package simulation

import (
	"net/http"
	"slices"
	"strings"

	"muster/cmd/internal/simulation/model"
	"muster/cmd/internal/simulation/plan"
)

// succession registers an instance with single_primary at two clients, and fails over from the first to the second. The
// former primary must then get the tag back only by force-primary. At the end, the step deregisters both instances.
func (c *cluster) succession(s plan.Step) bool {
	former, heir := c.homeAgent(s.At), c.homeAgent(s.To)
	if former == nil || heir == nil || former.Server || heir.Server || !c.world.AllCurrent() {
		return false
	}
	if !c.mustSucceed(former) || !c.mustSucceed(heir) || c.world.HasTagRules() {
		return false
	}

	for _, h := range []*host{former, heir} {
		c.register(plan.Step{At: h.Label, Instance: s.Instance, Fields: plan.Fields{TagRules: true, SinglePrimary: true}})
		c.promote(plan.Step{At: h.Label, Instance: s.Instance, Off: h == heir})
	}
	c.observe(model.StartTime)

	// An earlier step may have left a host in maintenance, or its check failing.
	if c.world.SurelyReports(former.Label, s.Instance, true) && c.world.SurelyReports(heir.Label, s.Instance, false) {
		c.playSuccession(former, heir, s.Instance)
	}

	for _, h := range []*host{former, heir} {
		c.promote(plan.Step{At: h.Label, Instance: s.Instance, Off: true})
		c.deregister(plan.Step{At: h.Label, Instance: s.Instance})
	}
	return true
}

func (c *cluster) playSuccession(former, heir *host, id string) {
	cutOff := plan.Step{At: former.Label}
	repair := func() {
		c.repairNetwork(cutOff)
		c.observe(model.HealTime + model.StartTime + model.GraceTime)
	}
	c.requireTagAt(former, id, "at the start")

	c.partition(cutOff)
	c.observe(model.DeathTime)
	c.promote(plan.Step{At: heir.Label, Instance: id})
	repair()
	c.requireTagAt(heir, id, "after the failover")
	c.requireForce(former, id, http.StatusConflict)

	c.partition(cutOff)
	c.observe(model.DeathTime)
	c.requireForce(former, id, http.StatusInternalServerError, http.StatusServiceUnavailable)
	repair()

	c.maintenance(plan.Step{At: heir.Label, Instance: id})
	c.observe(model.GraceTime + 2*model.ChangeTime)
	c.requireTagAt(heir, id, "while the primary is in maintenance")

	c.requireForce(former, id, http.StatusOK)
	c.maintenance(plan.Step{At: heir.Label, Instance: id, Off: true})
	c.observe(model.GraceTime)
	c.requireTagAt(former, id, "after force-primary")
}

// requireTagAt requires that only one host's instance has the exclusive tag in the catalog.
func (c *cluster) requireTagAt(want *host, id, when string) {
	service, _, _ := strings.Cut(id, "-")
	type row struct{ Node string }
	rows, err := decode[[]row](want.call("GET", "/v1/catalog/service/"+service+"?consistent&tag="+model.PrimaryTag, ""))
	must(err)

	if !slices.Equal(rows, []row{{want.Node}}) {
		broken("only a replica succeeds a single primary", "%s, the tag is at %v, and not at %s", when, rows, want.Node)
	}
}

func (c *cluster) requireForce(at *host, id string, statuses ...int) {
	answer := at.call("PUT", "/v1/agent/service/force-primary/"+id, "")
	if !slices.Contains(statuses, answer.status) {
		broken("the servers decide on force-primary", "%s answers %v, and not with one of %v", at.Label, answer, statuses)
	}
}
