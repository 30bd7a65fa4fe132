package apibackend

import (
	"testing"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/source"
	"muster/dns/resolve"
)

func TestExplainCopies(t *testing.T) {
	copies := []source.Copy{
		{Name: "prod", Node: "k8s-prod", Outdated: "agent a: it has stopped"},
		{Name: "stage", Node: "k8s-stage", Refused: []source.Refusal{{Service: "db", Text: "Permission denied"}}},
	}
	for _, c := range []struct {
		name, service, datacenter, node string
		outdated, refused               int
	}{
		{name: "a pod of the outdated cluster", service: "web", node: "k8s-prod", outdated: 1},
		{name: "a machine", service: "web", node: "vm"},
		{name: "an unknown service", service: "web", datacenter: "dc1", outdated: 1},
		{name: "another datacenter", service: "db", datacenter: "dc2"},
		{name: "no service"},
		{name: "a refused service", service: "DB", node: "vm", refused: 1},
	} {
		var step resolve.Step
		step.Service, step.Datacenter = c.service, c.datacenter
		if c.node != "" {
			step.Considered = append(step.Considered, new(resolve.Considered))
			step.Considered[0].Node = &catalog.Node{Name: c.node, Datacenter: "dc1"}
		}
		var out api.ExplainedName
		if explainCopies(copies, "dc1", &step, &out); len(out.Outdated) != c.outdated || len(out.Refused) != c.refused {
			t.Errorf("%s: outdated %q, refused %q", c.name, out.Outdated, out.Refused)
		}
	}
}
