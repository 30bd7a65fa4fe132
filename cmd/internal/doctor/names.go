package doctor

import (
	"context"
	"maps"
	"slices"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/client"
)

// checkNames finds services and nodes whose names are not valid in DNS.
func checkNames(ctx context.Context, c *agentInfo) []Finding {
	services, err := c.Agent.Services(ctx, client.Query{})
	if err != nil {
		return fail("see the agent's log", "%v", err)
	}
	nodes, err := c.Agent.Nodes(ctx, client.Query{})
	if err != nil {
		return fail("see the agent's log", "%v", err)
	}
	return evaluateNames(slices.Sorted(maps.Keys(services)), nodes)
}

func evaluateNames(services []string, nodes []api.Node) []Finding {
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
		return warn("to find them by DNS, give them names of letters, digits, - and _", "these names are not valid in DNS, so only HTTP has them: %s", shortList(bad))
	}
	return ok("DNS has a name for every service and node")
}
