package services

import (
	"strings"
	"testing"

	"muster/catalog/api"
	"muster/catalog/health"
)

func TestWhyTellsARelapseFromSlowness(t *testing.T) {
	for _, c := range []struct{ name, cause, output, want string }{
		{"slowness", "slow", "200 OK", "much longer than usual"},
		{"a relapse", "relapse", health.FlakyOutput("503"), "failed, passed and failed again"},
		{"its last error", "relapse", health.FlakyOutput("503"), "The last error:\n    503\n"},
		{"an agent without output, or of 0.4.0", "", "", "slow, or some of them fail"},
	} {
		check := api.ExplainedCheck{Late: true, LateCause: c.cause, Output: c.output}

		var out strings.Builder
		printChecks(&out, &api.ExplainedInstance{Late: true, Checks: []api.ExplainedCheck{check}}, false)
		if !strings.Contains(out.String(), c.want) {
			t.Errorf("%s: %q lacks %q", c.name, out.String(), c.want)
		}
	}
}
