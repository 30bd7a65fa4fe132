package doctor

import (
	"context"
	"fmt"
	"strings"

	"muster/catalog/admission"
	"muster/catalog/stats"
)

// checkStorage compares the stored data with its limit. Only servers know the size of the keys.
func checkStorage(_ context.Context, c *agentInfo) (out []Finding) {
	limit, _ := c.stats().Uint(stats.StorageLimit)
	if limit == 0 {
		return skip("no server states a limit")
	}
	const remedy = "delete what is not needed, give the servers more memory, or raise " + admission.LimitKey + " on them"
	var sizes []string
	for _, kind := range []stats.Uint{stats.StoredKeys, stats.StoredServices} {
		used, known := c.stats().Uint(kind)
		text := fmt.Sprintf("%s take %s of %s", stats.Name(kind), formatSize(used), formatSize(limit))
		switch {
		case !known:
		case used >= limit:
			out = append(out, fail(remedy, "%s, so more are refused", text)...)
		case used >= limit/4*3:
			out = append(out, warn(remedy, "%s", text)...)
		default:
			sizes = append(sizes, text)
		}
	}
	if len(out) > 0 {
		return out
	}
	return ok("%s", strings.Join(sizes, ", "))
}

// checkCallers names the programs that have asked the most of this agent within the last minute.
func checkCallers(_ context.Context, c *agentInfo) []Finding {
	info := c.stats()

	var heaviest []string
	for rank := 1; info.Text(stats.Caller(rank)) != ""; rank++ {
		heaviest = append(heaviest, info.Text(stats.Caller(rank)))
	}

	refused, counted := info.Int(stats.CallersRefused)
	switch {
	case !counted:
		return skip("this agent's version does not count them")
	case refused > 0:
		return warn("repair or stop that program. `muster acl token read -id ACCESSOR` describes a token", "requests were refused. The heaviest: %s", strings.Join(heaviest, "; "))
	case len(heaviest) > 0:
		return ok("the heaviest: %s", strings.Join(heaviest, "; "))
	}
	return ok("none is heavy")
}
