package cluster

import (
	"context"
	"slices"
	"time"

	"muster/catalog/api"
	"muster/catalog/client"
	"muster/cmd/internal/tools/doctor"
)

// sizeTimeout limits how long the advice on the size delays a leave.
const sizeTimeout = 2 * time.Second

// sizeAfterLeave returns what doctor will say about the size of the cluster once an agent has left. It must ask before,
// because the agent stops. The leave does not depend on it, so there is no advice without a leader or operator:read.
func sizeAfterLeave(ctx context.Context, agent *client.Client) []doctor.Finding {
	ctx, cancel := context.WithTimeout(ctx, sizeTimeout)
	defer cancel()

	self, err := agent.Self(ctx)
	if err != nil || !self.Config.Server {
		return nil
	}

	health, err := agent.AutopilotHealth(ctx, client.Query{})
	if err != nil {
		return nil
	}

	health.Servers = slices.DeleteFunc(health.Servers, func(s api.AutopilotServerHealth) bool { return s.ID == self.Config.NodeID })
	if len(health.Servers) == 0 {
		return nil
	}

	return doctor.EvaluateSize(health)
}
