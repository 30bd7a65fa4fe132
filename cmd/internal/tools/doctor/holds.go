package doctor

import (
	"context"
	"maps"
	"slices"
	"strings"

	"muster/catalog/api"
	"muster/catalog/client"
	"muster/catalog/stats"
	"muster/cmd/internal/terminal"
)

// checkHolds reports the holds that revoked hosts have left. It reports nothing if there are none.
func checkHolds(ctx context.Context, c *agentInfo) []Finding {
	if !c.stats().Has(stats.ACLGroup) || c.stats().Text(stats.LeaderAddr) == "" { // hosts have ACLs; other checks report the rest
		return nil
	}
	holds, err := c.Agent.Holds(ctx, client.Query{Stale: true})
	if err != nil {
		return warn("`muster maint -holds` asks again", "the servers do not list the holds: %v", err)
	}
	return evaluateHolds(holds)
}

func evaluateHolds(holds []api.Hold) (out []Finding) {
	for _, h := range holds {
		if h.HostRevoked {
			out = append(out, warn("with a management token, `muster "+LiftArguments(h.Selection)+"` lifts it. To keep it, set it again with -enable",
				"the hold on %s was set by %s, which is revoked", h.ID, h.Host)...)
		}
	}
	return out
}

// LiftArguments returns the arguments of the command that lifts a hold, quoted for a shell. A host chooses its
// selections, so they may hold any printable text.
func LiftArguments(s api.Selection) string {
	words := []string{"maint", "-disable"}
	add := func(flag, value string) {
		if value != "" {
			words = append(words, flag, terminal.ShellWord(value))
		}
	}
	add("-node", s.Node)
	add("-service-name", s.Service)
	add("-tag", s.Tag)
	for _, key := range slices.Sorted(maps.Keys(s.NodeMeta)) {
		add("-node-meta", key+"="+s.NodeMeta[key])
	}
	add("-region", s.Region)
	add("-zone", s.Zone)
	return strings.Join(words, " ")
}
