package federation

import (
	"testing"

	"muster/catalog"
)

// Each poll sets the standings. Only a difference may outdate cached answers.
func TestStandingsChangeOnlyIfTheyDiffer(t *testing.T) {
	var s Views
	s.setStandings(nil, true)
	for _, step := range []struct {
		others           []catalog.Standing
		partial, changes bool
	}{
		{nil, true, false},
		{nil, false, true},
		{[]catalog.Standing{{Name: "us"}}, false, true},
		{[]catalog.Standing{{Name: "us"}}, false, false},
		{[]catalog.Standing{{Name: "us", Status: catalog.FailoverLost}}, false, true},
	} {
		before := s.Standings()
		s.setStandings(step.others, step.partial)
		if changed := s.Standings() != before; changed != step.changes {
			t.Errorf("%+v: changed %v", step, changed)
		}
	}
}
