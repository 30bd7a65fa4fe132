package simulation

import (
	"net/http"
	"time"

	"muster/catalog/api"
	"muster/cmd/internal/simulation/model"
	"muster/cmd/internal/simulation/plan"
)

// hold sets a hold in dc1, with force. Only in calm weather does it get an end, because only a reply tells that time.
func (c *cluster) hold(s plan.Step) bool {
	h := c.answering(s.At)
	if h == nil || h.open() {
		return false
	}
	request := api.HoldRequest{Selection: api.Selection{Service: s.Name, Zone: s.Zone}, Force: true}
	if len(s.Tags) > 0 {
		request.Selection.Tag = s.Tags[0]
	}
	if s.To != "" {
		switch hosts := c.named(s.To); {
		case len(hosts) == 0:
			return false
		case s.Value == "rack" && hosts[0].Rack != "":
			request.Selection.NodeMeta = map[string]string{"rack": hosts[0].Rack}
		default:
			request.Selection.Node = hosts[0].Node
		}
	}
	if c.mustSucceed(h) {
		request.Expires = time.Duration(s.Time)
	}
	r := h.callHome("PUT", "/v1/holds", jsonOf(request))
	outcome, m := c.accepted(h, r, false), model.Maintenance{On: true}
	if outcome == model.Done {
		m.Until = parsed[api.HoldPreview](r).Until
	} else if request.Expires > 0 { // the weather has turned
		c.world.HoldChanged(outcome, holdOf(request.Selection), model.Maintenance{On: true, Until: time.Now()})
	}
	c.world.HoldChanged(outcome, holdOf(request.Selection), m)
	return true
}

// liftHolds lifts all holds that dc1 lists.
func (c *cluster) liftHolds(s plan.Step) bool {
	h := c.answering(s.At)
	if h == nil || h.open() {
		return false
	}
	r := h.callHome("GET", "/v1/holds", "")
	if r.status != http.StatusOK {
		if c.mustSucceed(h) {
			broken("requests succeed in calm weather", "%s cannot list the holds: %v", h.Label, r)
		}
		return false
	}
	holds := parsed[[]api.Hold](r)
	for _, hold := range holds {
		c.world.HoldChanged(c.accepted(h, h.callHome("PUT", "/v1/holds/lift", jsonOf(hold.Selection)), false), holdOf(hold.Selection), model.Maintenance{})
	}
	return len(holds) > 0
}

func holdOf(s api.Selection) model.Hold {
	return model.Hold{Node: s.Node, Service: s.Service, Tag: s.Tag, Rack: s.NodeMeta["rack"], Zone: s.Zone}
}
