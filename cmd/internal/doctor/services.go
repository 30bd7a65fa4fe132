package doctor

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/client"
)

func checkServices(ctx context.Context, c *agentInfo) []Finding {
	services, err := c.Agent.AgentServices(ctx, client.Query{})
	if err != nil {
		return fail("see the agent's log", "%v", err)
	}
	return evaluateServices(services)
}

// evaluateServices finds mistyped addresses, which DNS leaves out. It reports nothing if there are none.
func evaluateServices(services map[string]api.AgentService) []Finding {
	var bad []string
	for id, s := range services {
		if catalog.MistypedIP(s.Address) {
			bad = append(bad, fmt.Sprintf("%s (%s)", id, s.Address))
		}
	}
	if len(bad) == 0 {
		return nil
	}
	slices.Sort(bad)
	return fail("register them again with an IP address or the name of a host", "DNS leaves out services with a mistyped address: %s", strings.Join(bad, ", "))
}
