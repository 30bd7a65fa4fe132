package doctor

import (
	"context"

	"muster/catalog/pkg/owndelay"
	"muster/catalog/stats"
)

// cpuFirst replaces advice about the network, if the agent's own delay can explain a finding.
const cpuFirst = "see the finding about the CPU first"

// checkCPU reports a starved agent. It reports nothing about one that runs on time.
func checkCPU(_ context.Context, c *agentInfo) []Finding { return evaluateCPU(c.stats()) }

func evaluateCPU(info stats.Values) []Finding {
	if !info.Flag(stats.Starved) {
		return nil
	}

	delay, _ := info.Duration(stats.OwnDelay)
	return warn(owndelay.Advice, "the agent is short of CPU: it could not run for %s of the last %s", delay, owndelay.Window)
}
