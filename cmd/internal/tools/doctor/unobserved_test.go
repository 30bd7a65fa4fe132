package doctor

import (
	"testing"

	"muster/catalog/api"
)

func TestUnobserved(t *testing.T) {
	checks := []api.UnobservedCheck{{Node: "rds", CheckID: "up", Why: "it is off"}, {Node: "nas", CheckID: "ping", Why: "it is full"}}

	for _, c := range []findingsCase{
		{"one check", evaluateUnobserved(1, checks[:1]), "warn no agent probes 1 external check (up on rds), because it is off"},
		{"two reasons", evaluateUnobserved(2, checks),
			"warn no agent probes 2 external checks (up on rds, ping on nas), the first because it is off"},
		{"no names", evaluateUnobserved(2, nil), "warn no agent probes 2 external checks: see external_probes.enabled"},
		{"no agent", checkUnobserved(t.Context(), &agentInfo{}), ""},
	} {
		c.check(t)
	}
}
