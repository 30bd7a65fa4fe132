package doctor

import (
	"context"
	"slices"
	"strings"
	"time"

	"muster/catalog"
	"muster/catalog/api"
)

// checkProbes reports the checks that the agent cannot probe, and the fast checks that are slow or flaky, or that overtax
// their targets. It reports nothing if there are none.
func checkProbes(ctx context.Context, c *agentInfo) []Finding {
	checks, err := c.Agent.AgentStandings(ctx, "")
	if err != nil {
		return skip("the agent does not list the state of its checks: %v", err)
	}
	return slices.Concat(evaluateUnprobed(checks), evaluateLateness(checks), evaluateStrain(checks))
}

// evaluateUnprobed gives the time and the error of the check that has been unprobed for longest. The others usually share
// its cause.
func evaluateUnprobed(checks []api.CheckStanding) []Finding {
	var ids []string
	var oldest *api.Unprobed
	for _, k := range checks {
		if k.Unprobed == nil {
			continue
		}

		ids = append(ids, k.CheckID)
		if oldest == nil || k.Unprobed.Since.Before(oldest.Since) {
			oldest = k.Unprobed
		}
	}
	if oldest == nil {
		return nil
	}

	return warn("remove that cause, such as a limit on processes (TasksMax) or on open files (LimitNOFILE). `muster checks` has each error",
		"the agent cannot probe %s since %s, so a dead instance would stay in DNS: %s",
		shortList(ids), oldest.Since.UTC().Format(time.RFC3339), oldest.Why)
}

func evaluateLateness(checks []api.CheckStanding) []Finding {
	var late []string
	for _, k := range checks {
		if k.Late {
			late = append(late, k.CheckID+" is "+catalog.LateCause(k.LateCause).Word())
		}
	}
	if late == nil {
		return nil
	}

	return warn("`muster why SERVICE` says what their probes see",
		"DNS prefers other instances, because of these checks: %s", shortList(late))
}

func evaluateStrain(checks []api.CheckStanding) []Finding {
	strained := map[catalog.Strain][]string{}
	for _, k := range checks {
		strain := catalog.Strain(k.Strain)
		strained[strain] = append(strained[strain], k.CheckID)
	}

	var facts, remedies []string
	if ids := strained[catalog.StrainRateLimited]; ids != nil {
		facts = append(facts, "the answer is 429, which hides failures, for "+shortList(ids))
		remedies = append(remedies, "exempt the path from the rate limit")
	}
	if ids := strained[catalog.StrainSlow]; ids != nil {
		facts = append(facts, "each probe keeps a worker busy for over half a second for "+shortList(ids))
		remedies = append(remedies, "probe a cheaper path")
	}
	if facts == nil {
		return nil
	}

	remedies = append(remedies, `or set an "interval" in the check, such as "30s"`)
	return warn(strings.Join(remedies, ", "), "a probe every second is too much: %s", strings.Join(facts, "; "))
}
