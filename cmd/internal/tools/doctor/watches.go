package doctor

import (
	"context"
	"maps"
	"slices"

	"muster/catalog/stats"
)

// checkWatches reports nothing while the handlers of all watches succeed.
func checkWatches(_ context.Context, c *agentInfo) []Finding {
	const seeLog = "the agent's log has the handler's output. "

	var out []Finding
	report := func(list stats.List, remedy string) {
		for _, text := range slices.Sorted(maps.Values(c.stats().List(list))) {
			out = append(out, warn(seeLog+remedy, "%s", text)...)
		}
	}

	report(stats.RepeatableHandlers, "Repair the handler, and run `muster reload`, which runs it again")
	report(stats.FinalHandlers, "Repair the handler, and write the key or send the event again, because a reload does not repeat this run")
	return out
}
