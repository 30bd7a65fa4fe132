package doctor

import (
	"context"
	"strings"

	"muster/catalog/api"
	"muster/catalog/client"
)

func checkHistories(ctx context.Context, c *agentInfo) []Finding {
	members, err := c.Agent.Members(ctx, false, "")
	if err != nil {
		return fail("see the agent's log", "%v", err)
	}
	return evaluateHistories(members)
}

// evaluateHistories finds servers whose raft history differs from the cluster's.
func evaluateHistories(members []api.AgentMember) []Finding {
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
