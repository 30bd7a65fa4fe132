package doctor

import (
	"context"
	"strings"

	"muster/catalog/api"
	"muster/catalog/client"
)

func lookAtHistories(ctx context.Context, c *chart) []Finding {
	members, err := c.Agent.Members(ctx, false, "")
	if err != nil {
		return fail("see the agent's log", "%v", err)
	}
	return judgeHistories(members)
}

// judgeHistories looks for servers whose data is not that of the cluster.
func judgeHistories(members []api.AgentMember) []Finding {
	groups := client.Histories(members)
	if len(groups) < 2 {
		return ok("all servers have the same history")
	}
	var others []string
	for _, g := range groups[1:] {
		others = append(others, g.String())
	}
	return fail("choose the data to keep. Each server with other data "+rejoinRemedy,
		"servers hold different data: %v, but %s", groups[0], strings.Join(others, ", "))
}
