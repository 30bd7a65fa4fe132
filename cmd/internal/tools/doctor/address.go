package doctor

import (
	"context"

	"muster/catalog/stats"
)

// checkAddress finds out whether the agent has an address at which other agents reach it.
func checkAddress(_ context.Context, c *agentInfo) []Finding {
	if why := c.stats().Text(stats.AddressMissing); why != "" {
		const remedy = "repair the network, or set bind_addr to an address of this host. The agent then joins by itself"
		return fail(remedy, "the agent has no address for the cluster, so other hosts cannot use its services: %s", why)
	}
	if why := c.stats().Text(stats.AddressReason); why != "" {
		return ok("%s, because %s", c.stats().Text(stats.Address), why)
	}
	return nil
}

// needsAddress keeps the checks of the cluster from blaming the servers for an agent that contacts none.
func needsAddress(c *agentInfo) string {
	if c.stats().Flag(stats.WaitsForAddress) {
		return "the agent waits for an address"
	}
	return ""
}
