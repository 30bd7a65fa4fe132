package services

import (
	"slices"
	"strings"
	"testing"

	"muster/catalog/api"
)

func TestManyRecordsFollowTheCauses(t *testing.T) {
	for healthy, order := range map[int][]string{
		3:   {"a record", "disk full", "\nin", "\nout "},
		200: {"disk full", "\nout ", "\nin", "a record"},
	} {
		instances := slices.Repeat([]api.ExplainedInstance{{In: true}}, healthy)
		failing := api.ExplainedInstance{Verdict: "critical", Checks: []api.ExplainedCheck{{Against: true, Output: "disk full"}}}
		e := &api.Explanation{
			Answer: slices.Repeat([]string{"a record"}, healthy),
			Names:  []api.ExplainedName{{Considered: append(instances, failing)}},
		}

		var text strings.Builder
		printExplanation(&text, e, nil, false)

		var places []int
		for _, part := range order {
			places = append(places, strings.Index(text.String(), part))
		}
		if places[0] < 0 || !slices.IsSorted(places) {
			t.Errorf("%d instances: %q are at %v, want them in this order", healthy, order, places)
		}
	}
}
