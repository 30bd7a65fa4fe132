package doctor

import (
	"context"
	"maps"
	"slices"
	"strings"

	"muster/catalog/stats"
	"muster/cmd/internal/bridges"
)

// checkListeners reports nothing while the agent listens on all its addresses.
func checkListeners(_ context.Context, c *agentInfo) []Finding {
	return evaluateListeners(c.stats())
}

// lacksListener reports whether the agent says that it does not listen on "ip:port".
func (c *agentInfo) lacksListener(address string) bool {
	for what := range c.stats().List(stats.NotListening) {
		if strings.HasSuffix(what, " "+address) {
			return true
		}
	}

	return false
}

func evaluateListeners(info stats.Values) []Finding {
	var out []Finding
	for _, what := range slices.Sorted(maps.Keys(info.List(stats.NotListening))) {
		why := info.Problem(stats.NotListeningOn(what))

		switch why.Code {
		case stats.AddressAbsent:
			const remedy = "the agent adds it when it comes, as with a bridge of containers. If it never will, correct the configuration"
			out = append(out, warn(remedy, "the agent waits for %s: %s", what, why.Text)...)
		case stats.KeptOut:
			out = append(out, fail(bridges.Remedy, "at %s, %s", what, why.Text)...)
		default:
			const remedy = "remove the cause, or correct the configuration. The agent keeps trying"
			out = append(out, fail(remedy, "the agent cannot listen on %s: %s", what, why.Text)...)
		}
	}

	return out
}
