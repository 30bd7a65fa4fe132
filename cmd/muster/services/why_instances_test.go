package services

import (
	"strings"
	"testing"

	"muster/catalog/api"
	"muster/catalog/health"
)

func TestWhyTellsFlakyFromSlow(t *testing.T) {
	for _, c := range []struct{ name, cause, output, want string }{
		{"a slow check", "slow", "200 OK", "but slow\n    Its latest probe takes over twice as long as usual."},
		{"a flaky check", "relapse", health.FlakyOutput("503"), "but flaky\n    Its failures keep returning."},
		{"its last failure", "relapse", health.FlakyOutput("503"), "succeed.\n    The last failure:\n      503\n"},
		{"an agent of 0.4.0", "", "", "but slow or flaky\n"},
	} {
		check := api.ExplainedCheck{Late: true, LateCause: c.cause, Output: c.output}

		var out strings.Builder
		printChecks(&out, &api.ExplainedInstance{Late: true, Checks: []api.ExplainedCheck{check}}, true)
		if !strings.Contains(out.String(), c.want) {
			t.Errorf("%s: %q lacks %q", c.name, out.String(), c.want)
		}
		if strings.Contains(out.String(), "relapse") {
			t.Errorf("%s: %q shows the prefix for 0.5.0", c.name, out.String())
		}
	}
}
