package doctor

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"muster/catalog/admission"
)

// checkStorage compares the stored data with its limit. Only servers know the size of the keys.
func checkStorage(_ context.Context, c *agentInfo) (out []Finding) {
	limit, _ := strconv.ParseUint(c.stat("storage", "limit"), 10, 64)
	if limit == 0 {
		return skip("no server states a limit")
	}
	const remedy = "delete what is not needed, give the servers more memory, or raise " + admission.LimitKey + " on them"
	var sizes []string
	for _, kind := range []string{"keys", "services"} {
		used, err := strconv.ParseUint(c.stat("storage", kind), 10, 64)
		text := fmt.Sprintf("%s take %s of %s", kind, formatSize(used), formatSize(limit))
		switch {
		case err != nil:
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
	var heaviest []string
	for n := 1; c.stat("callers", strconv.Itoa(n)) != ""; n++ {
		heaviest = append(heaviest, c.stat("callers", strconv.Itoa(n)))
	}
	switch refused := c.stat("callers", "refused"); {
	case refused == "":
		return skip("this agent's version does not count them")
	case refused != "0":
		return warn("repair or stop that program. `muster acl token read -id ACCESSOR` describes a token", "requests were refused. The heaviest: %s", strings.Join(heaviest, "; "))
	case len(heaviest) > 0:
		return ok("the heaviest: %s", strings.Join(heaviest, "; "))
	}
	return ok("none is heavy")
}
