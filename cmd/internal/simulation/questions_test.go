package simulation

import (
	"cmp"

	"muster/cmd/internal/simulation/model"
	"muster/cmd/internal/simulation/plan"
)

// someQuestion draws a question for an agent. Most are about services.
func (c *cluster) someQuestion(h *host) model.Question {
	q := model.Question{
		Kind: model.ServiceName, Datacenter: h.Datacenter, Subject: pick(c, plan.Services...), Type: pick(c, "A", "AAAA", "SRV", "SRV"), Spelling: c.rng.IntN(3),
	}
	if c.Remote && c.rng.IntN(3) == 0 {
		q.Datacenter, q.Spelling = pick(c, model.Home, model.Remote), c.rng.IntN(2)
	}
	switch c.rng.IntN(24) {
	case 0:
		q.Subject = pick(c, "anchor", plan.RareService)
	case 1, 2:
		q.Kind, q.Tags = model.TagName, pick(c, plan.Tags...)
	case 3:
		q.Kind, q.Tags = model.TagsName, pick(c, "v1.v2", "v2.v1")
	case 4:
		q.Kind = model.PortName
	case 5:
		q.Kind, q.Tags = model.RFC2782Name, pick(c, "", "v1")
	case 6:
		q.Kind, q.Type = model.BrowseName, pick(c, "SRV", "PTR")
	case 7, 8:
		q.Kind, q.Datacenter, q.Subject = model.QueryName, h.Datacenter, pick(c, plan.Queries...)
	case 9, 10:
		q.Kind, q.Subject, q.Type = model.NodeName, pick(c, c.world.NodeNames(q.Datacenter)...), pick(c, "A", "A", "AAAA", "TXT")
	case 11:
		q.Kind, q.Subject = model.AddressName, pick(c, c.world.Addresses()...)
	case 12:
		q.Kind, q.Subject = model.ServersName, "consul"
	case 13, 14:
		q.Kind, q.Datacenter, q.Subject, q.Type = model.ReverseName, h.Datacenter, pick(c, c.world.Addresses()...), "PTR"
	case 15:
		q.Kind, q.Datacenter, q.Subject, q.Type = model.OwnName, h.Datacenter, pick(c, ownNames...), "A"
	case 16:
		q.Kind, q.Type = model.BrowseName, "PTR"
		q.Instance = pick(c, append(c.world.Expect(h.Label, q).May, `nothing\.nobody`)...)
		q.Kind, q.Type = model.InstanceName, "SRV"
	case 17:
		q.Kind, q.Datacenter = pick(c, model.ListName, model.NameServersName, model.ZoneName, model.ParentName, model.MeshName), h.Datacenter
		q.Type = cmp.Or(map[model.Kind]string{model.ListName: "PTR", model.ZoneName: "SOA"}[q.Kind], "A")
	case 18:
		q.Kind, q.Datacenter, q.Tags, q.Type = model.AllName, h.Datacenter, pick(c, "", "", "v1"), "SRV"
	case 19:
		q.Kind, q.Datacenter, q.Tags = model.NearestName, h.Datacenter, pick(c, "", "", "v1")
	}
	return q
}

// ownNames are the configured record, and those of the step "update".
var ownNames = []string{"www", "a.dhcp", "b.dhcp"}

// askAboutAll asks an agent one question or more about each service, query, node and own record of its datacenter.
func (c *cluster) askAboutAll(h *host) {
	ask := func(kind model.Kind, subjects []string, types ...string) {
		for _, subject := range subjects {
			for _, qtype := range types {
				c.checkAnswer(h, model.Question{Kind: kind, Datacenter: h.Datacenter, Subject: subject, Type: qtype}, way{transport: "udp"})
			}
		}
	}
	ask(model.ServiceName, plan.ServiceNames, "A", "SRV")
	if c.Remote {
		ask(model.AllName, plan.Services, "SRV")
	}
	ask(model.QueryName, plan.Queries, "SRV")
	ask(model.NodeName, c.world.NodeNames(h.Datacenter), "A")
	ask(model.OwnName, ownNames, "A")
}

// askAboutParts asks an agent for the names that show a part of a service, or are derived from several.
func (c *cluster) askAboutParts(h *host) {
	ask := func(q model.Question) {
		q.Datacenter = h.Datacenter
		c.checkAnswer(h, q, way{transport: "udp"})
	}
	for _, service := range plan.Services {
		for _, tag := range plan.Tags {
			ask(model.Question{Kind: model.TagName, Subject: service, Tags: tag, Type: "SRV"})
		}
		ask(model.Question{Kind: model.PortName, Subject: service, Type: "SRV"})
		ask(model.Question{Kind: model.BrowseName, Subject: service, Type: "PTR"})
		ask(model.Question{Kind: model.NearestName, Subject: service, Type: "SRV"})
	}
	ask(model.Question{Kind: model.ListName, Type: "PTR"})
	if c.world.Calm() { // otherwise each may wait for a recursor
		addresses := c.world.Addresses()
		for range 4 {
			ask(model.Question{Kind: model.ReverseName, Subject: pick(c, addresses...), Type: "PTR"})
		}
	}
}
