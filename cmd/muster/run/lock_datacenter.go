package run

import (
	"context"
	"fmt"
	"strings"

	"muster/catalog/client"
)

// lockClient returns the client for locks in a datacenter, and the node for their session. An empty node means the
// agent's own. A session needs a node in its datacenter, so a remote lock uses one of the servers there.
func lockClient(ctx context.Context, agent *client.Client, dc string) (remote *client.Client, node string, err error) {
	if dc == "" {
		return agent, "", nil
	}
	self, err := agent.Self(ctx)
	if err != nil {
		return nil, "", err
	}
	if strings.EqualFold(self.Config.Datacenter, dc) {
		return agent, "", nil
	}
	remote = agent.In(dc)
	servers, err := remote.Health(ctx, "consul", true, client.Query{})
	if err != nil {
		return nil, "", fmt.Errorf("datacenter %s: %w", dc, err)
	}
	if len(servers) == 0 {
		return nil, "", fmt.Errorf("datacenter %s has no healthy server", dc)
	}
	return remote, servers[0].Node.Node, nil
}
