package doctor

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"muster/catalog/api"
	"muster/cmd/internal/terminal"
)

// LostDatacenters says of each datacenter that is out of reach since when, and how old the copy of its catalog is.
func LostDatacenters(others map[string]api.OtherDatacenter) []string {
	var out []string
	for _, dc := range slices.Sorted(maps.Keys(others)) {
		if d := others[dc]; d.LostSince != nil {
			held := "there is no copy of its catalog"
			if d.CopyAge != "" {
				held = "the copy of its catalog is " + d.CopyAge + " old"
			}
			out = append(out, fmt.Sprintf("%s since %s (%s)", dc, d.LostSince.UTC().Format(time.RFC3339), held))
		}
	}
	return out
}

func lookAtDatacenters(_ context.Context, c *chart) []Finding {
	return judgeDatacenters(c.self.Datacenters)
}

func judgeDatacenters(others map[string]api.OtherDatacenter) []Finding {
	if lost := LostDatacenters(others); len(lost) > 0 {
		return warn("check that its servers run, and can be reached on port 8302 (TCP and UDP) and 8300 (TCP). "+
			"If it is gone for good: `muster force-leave -wan -prune SERVER.DATACENTER` for each of its servers, which `muster members -wan` lists",
			"out of reach, so answers about it are stale: %s", strings.Join(lost, "; "))
	}
	if len(others) == 0 {
		return ok("no other is known")
	}
	return ok("%s in reach: %s", terminal.Count(len(others), "other"), some(slices.Sorted(maps.Keys(others))))
}
