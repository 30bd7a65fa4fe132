package doctor

import (
	"context"
	"maps"
	"slices"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/client"
)

// lookAtNames looks for services and nodes that DNS has no name for.
func lookAtNames(ctx context.Context, c *chart) []Finding {
	services, err := c.Agent.Services(ctx, client.Query{})
	if err != nil {
		return fail("see the agent's log", "%v", err)
	}
	nodes, err := c.Agent.Nodes(ctx, client.Query{})
	if err != nil {
		return fail("see the agent's log", "%v", err)
	}
	return judgeNames(slices.Sorted(maps.Keys(services)), nodes)
}

func judgeNames(services []string, nodes []api.Node) []Finding {
	var bad []string
	for _, name := range services {
		if catalog.ValidServiceName(name) != nil {
			bad = append(bad, "service "+name)
		}
	}
	for _, n := range nodes {
		if catalog.ValidNodeName(n.Node) != nil {
			bad = append(bad, "node "+n.Node)
		}
	}
	if len(bad) > 0 {
		return warn("to find them by DNS, give them names of letters, digits, - and _", "these names are not valid in DNS, so only HTTP has them: %s", some(bad))
	}
	return ok("DNS has a name for every service and node")
}
