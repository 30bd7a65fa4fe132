package doctor

import (
	"context"
	"maps"
	"slices"
	"strings"

	"muster/catalog/pkg/sockets"
	"muster/catalog/stats"
	"muster/cmd/internal/bridges"
)

// checkListeners reports nothing while the agent listens on all its addresses.
func checkListeners(_ context.Context, c *agentInfo) []Finding {
	return evaluateListeners(c.missingListeners())
}

// missingListeners returns why the agent does not listen, by "PROTOCOL ADDRESS" or "KEY TEMPLATE".
func (c *agentInfo) missingListeners() map[string]string {
	return c.stats().List(stats.NotListening)
}

// lacksListener reports whether the agent says that it does not listen on "ip:port".
func (c *agentInfo) lacksListener(address string) bool {
	for what := range c.missingListeners() {
		if strings.HasSuffix(what, " "+address) {
			return true
		}
	}

	return false
}

func evaluateListeners(missing map[string]string) []Finding {
	var out []Finding
	for _, what := range slices.Sorted(maps.Keys(missing)) {
		why := missing[what]
		if why == sockets.ErrAbsent.Error() {
			const remedy = "the agent adds it when it comes, as with a bridge of containers. If it never will, correct the configuration"
			out = append(out, warn(remedy, "the agent waits for %s: %s", what, why)...)
			continue
		}

		if bridges.SaysKeptOut(why) {
			out = append(out, fail(bridges.Remedy, "at %s, %s", what, why)...)
			continue
		}

		const remedy = "remove the cause, or correct the configuration. The agent keeps trying"
		out = append(out, fail(remedy, "the agent cannot listen on %s: %s", what, why)...)
	}

	return out
}
