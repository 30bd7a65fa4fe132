package doctor

import (
	"context"

	"muster/catalog/stats"
)

// checkReach names the hosts that an agent with dns_config.prefer_reachable cannot reach. Its callers get other
// instances, so nothing else may show that the network is broken.
func checkReach(_ context.Context, c *agentInfo) []Finding { return evaluateReach(c.stats()) }

func evaluateReach(info stats.Values) []Finding {
	count, _ := info.Int(stats.OutOfReach)
	if count == 0 {
		return nil
	}

	return warn("check the network between this host and those, and that no firewall blocks their gossip port",
		"the agent cannot reach %d of the hosts that its catalog has as alive, so its DNS answers prefer others: %s",
		count, info.Text(stats.OutOfReachHosts))
}
