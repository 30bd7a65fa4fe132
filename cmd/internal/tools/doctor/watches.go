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
	report(stats.FinalHandlers, "Repair the handler. Then change the key's value, or send the event again. "+
		"Neither a reload nor writing the same value repeats this run")
	return out
}
