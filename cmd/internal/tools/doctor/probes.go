package doctor

import (
	"context"
	"slices"
	"strings"
	"time"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/stats"
)

// checkProbes reports the checks that learn nothing of their instance, and the fast checks that are slow or flaky, or that
// overtax their targets. It reports nothing if there are none.
func checkProbes(ctx context.Context, c *agentInfo) []Finding {
	checks, err := c.Agent.AgentStandings(ctx, "")
	if err != nil {
		return skip("the agent does not list the state of its checks: %v", err)
	}

	return slices.Concat(evaluateUnprobed(checks), evaluateTurnedAway(checks), evaluateStray(c.stats().Text(stats.StrayChecks)),
		evaluateLateness(checks), evaluateStrain(checks))
}

// unprobedOf returns the checks that databases turn away, or else the other unprobed ones. It also returns the time and
// the error of the oldest, because the others usually share its cause.
func unprobedOf(checks []api.CheckStanding, turnedAway bool) (ids []string, oldest *api.Unprobed) {
	for _, k := range checks {
		if k.Unprobed == nil || k.Unprobed.TurnedAway != turnedAway {
			continue
		}

		ids = append(ids, k.CheckID)
		if oldest == nil || k.Unprobed.Since.Before(oldest.Since) {
			oldest = k.Unprobed
		}
	}
	return ids, oldest
}

func evaluateTurnedAway(checks []api.CheckStanding) []Finding {
	ids, oldest := unprobedOf(checks, true)
	if oldest == nil {
		return nil
	}

	why, _, _ := strings.Cut(oldest.Why, "\n")
	return warn("free some connections, or correct the account or its password_file. `muster checks` has each message",
		"a database turns away %s since %s, so the agent knows only that it runs: %s",
		shortList(ids), oldest.Since.UTC().Format(time.RFC3339), why)
}

func evaluateStray(instances string) []Finding {
	if instances == "" {
		return nil
	}

	return warn("in the service's file, write {self} for the check's address and port, or {self:PORT} for another port",
		"checks probe another instance of their service, so their own stays in DNS when it dies: %s", instances)
}

func evaluateUnprobed(checks []api.CheckStanding) []Finding {
	ids, oldest := unprobedOf(checks, false)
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
		isTurnedAway := k.Unprobed != nil && k.Unprobed.TurnedAway // that has its own finding
		if k.Late && !isTurnedAway {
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
