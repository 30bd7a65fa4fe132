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

func lookAtServices(ctx context.Context, c *chart) []Finding {
	services, err := c.Agent.AgentServices(ctx, client.Query{})
	if err != nil {
		return fail("see the agent's log", "%v", err)
	}
	return judgeServices(services)
}

// judgeServices finds addresses that DNS has no answer for. It says nothing when there are none.
func judgeServices(services map[string]api.AgentService) []Finding {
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
