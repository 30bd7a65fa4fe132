package doctor

import (
	"context"
	"maps"
	"slices"
	"strings"
)

// checkSecondaries reports whether the secondary DNS servers are up to date. Only the leader polls them.
func checkSecondaries(_ context.Context, c *agentInfo) []Finding {
	return evaluateSecondaries(c.self.Stats["dns_zone"], c.stat("consul", "leader") == "true", c.stat("consul", "leader_addr"))
}

func evaluateSecondaries(stats map[string]string, isLeader bool, leader string) []Finding {
	var out []Finding
	if keys := stats["settings_differ"]; keys != "" {
		out = warn("give all servers the same values, and reload those that differ from the leader", "this server refuses zone transfers, because its settings differ from the leader's: %s", keys)
	}
	var late, fine []string
	for _, name := range slices.Sorted(maps.Keys(stats)) {
		text := strings.TrimPrefix(name, "secondary ")
		switch state := stats[name]; {
		case text == name:
		case strings.HasSuffix(state, ", up to date"):
			fine = append(fine, text+" ("+strings.TrimSuffix(state, ", up to date")+")")
		default:
			late = append(late, text+" ("+state+")")
		}
	}
	switch {
	case len(late) > 0:
		out = append(out, warn("see that server's log. It must accept NOTIFY from the leader, and be able to copy the zone from every server",
			"not up to date: %s", shortList(late))...)
	case len(fine) > 0:
		out = append(out, ok("serial %s; up to date: %s", stats["serial"], shortList(fine))...)
	case len(out) == 0 && stats["serial"] == "":
		return ok("this agent provides no copies of the zones")
	case len(out) == 0 && !isLeader:
		return ok("serial %s; run doctor on the leader, %s, to see the secondaries", stats["serial"], leader)
	case len(out) == 0:
		return ok("serial %s; none are listed", stats["serial"])
	}
	return out
}
