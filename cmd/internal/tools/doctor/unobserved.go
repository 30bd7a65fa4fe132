package doctor

import (
	"context"

	"muster/catalog/api"
	"muster/cmd/internal/terminal"
)

const unobservedRemedy = "a dead instance stays in DNS meanwhile. See MusterChecksUnobserved in the runbook"

// checkUnobserved reports the checks of nodes without an agent that nobody probes. It reports nothing if there are none.
func checkUnobserved(ctx context.Context, c *agentInfo) []Finding {
	if c.self == nil {
		return nil
	}

	values, err := c.ask.metrics()
	if err != nil {
		return nil // the check "descriptors" reports that
	}
	count, _ := metricValue(values, "muster_checks_unobserved", map[string]string{"datacenter": c.settings.Datacenter})
	if count == 0 {
		return nil
	}

	var named []api.UnobservedCheck
	if all, err := c.Agent.DNSExceptions(ctx); err == nil { // with DNS off, the count must do
		named = all.Unobserved
	}
	return evaluateUnobserved(int(count), named)
}

// evaluateUnobserved reports count checks, of which the agent has named those that the token may read.
func evaluateUnobserved(count int, named []api.UnobservedCheck) []Finding {
	text := "no agent probes " + terminal.Count(count, "external check")
	if len(named) == 0 {
		return warn(unobservedRemedy, "%s: see external_probes.enabled", text)
	}

	var names []string
	reason := "because"
	for _, c := range named {
		names = append(names, c.CheckID+" on "+c.Node)
		if c.Why != named[0].Why {
			reason = "the first because"
		}
	}
	return warn(unobservedRemedy, "%s (%s), %s %s", text, shortList(names), reason, named[0].Why)
}
