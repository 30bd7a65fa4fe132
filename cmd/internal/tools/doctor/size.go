package doctor

import (
	"fmt"

	"muster/catalog/api"
	"muster/cmd/internal/terminal"
)

// leastSize is the size of a cluster without any setting.
const leastSize = 3

// EvaluateSize warns if the servers are more or fewer than the size of their cluster.
func EvaluateSize(health *api.AutopilotHealth) []Finding {
	const command = "`muster operator autopilot set-config -min-quorum %d`"

	size := health.Size
	seats := len(health.Servers)
	healthy := 0
	for _, s := range health.Servers {
		if s.Healthy {
			healthy++
		}
	}

	switch {
	case size > 0 && healthy > size:
		grown := api.GrownSize(size, healthy)
		remedy := fmt.Sprintf("that is right during a replacement. To keep %d servers, run "+command, grown, grown)

		return warn(remedy, "%d servers run, and the size of the cluster is %d: a dead server beyond the size loses its vote",
			healthy, size)
	case size > leastSize && seats < size:
		remedy := fmt.Sprintf("add servers, or run "+command+". Lower bootstrap_expect too, where a server has a higher one",
			shrunkSize(seats))

		return warn(remedy, "the cluster has %s, and its size is %d: a replaced server keeps its vote, which can cost the quorum",
			terminal.Count(seats, "server"), size)
	}

	return nil
}

// shrunkSize returns the size to advise for fewer servers. It is odd, for the reason that [api.GrownSize] gives.
func shrunkSize(servers int) int {
	if servers%2 == 0 {
		servers--
	}

	return max(servers, leastSize)
}
