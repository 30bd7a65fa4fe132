package services

import (
	"strings"
	"testing"

	"muster/catalog/api"
)

func TestWhySaysThatNoAgentProbes(t *testing.T) {
	const said = "\ndb on rds: check \"up\" is passing, but no agent probes it\n    It keeps this status"

	for want, unobserved := range map[string]*api.UnobservedCheck{
		said + ", because it is off\n":                                  {Why: "it is off", Certain: true},
		said + " unless another program writes it, because it is off\n": {Why: "it is off"},
		"": nil,
	} {
		check := api.ExplainedCheck{CheckID: "up", Status: "passing", Unobserved: unobserved}

		var got strings.Builder
		printChecks(&got, &api.ExplainedInstance{ID: "db", Node: "rds", In: true, Checks: []api.ExplainedCheck{check}}, false)
		if got.String() != want {
			t.Errorf("why prints %q, want %q", &got, want)
		}
	}
}
