package apibackend

import (
	"testing"

	"muster/catalog/api"
)

func TestMarkDeregistered(t *testing.T) {
	for _, tc := range []struct {
		check       api.ExplainedCheck
		why, reason string
	}{
		{api.ExplainedCheck{Uncommitted: true, Output: "This agent knows that it is deregistered."}, "deregistered", "1 instance: 1 deregistered or in maintenance"},
		{api.ExplainedCheck{Uncommitted: true, Output: "This agent knows that it is in maintenance."}, "in maintenance", "1 instance: 1 in maintenance"},
		{api.ExplainedCheck{Output: "A script says that it is deregistered."}, "in maintenance", "1 instance: 1 in maintenance"},
	} {
		considered := []api.ExplainedInstance{{Why: "in maintenance", Checks: []api.ExplainedCheck{tc.check}}}
		e := api.Explanation{Reason: "1 instance: 1 in maintenance", Names: []api.ExplainedName{{Considered: considered}}}
		markDeregistered(&e)
		if considered[0].Why != tc.why || e.Reason != tc.reason {
			t.Errorf("%s: got %q and %q, want %q and %q", tc.check.Output, considered[0].Why, e.Reason, tc.why, tc.reason)
		}
	}
}
