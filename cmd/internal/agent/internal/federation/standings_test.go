package federation

import (
	"testing"

	"muster/catalog"
	"muster/dns/resolve"
)

// Each poll sets the standings. Only a difference may outdate cached answers.
func TestStandingsChangeOnlyIfTheyDiffer(t *testing.T) {
	var s standings
	s.set(nil, true)
	for _, step := range []struct {
		others           []resolve.Standing
		partial, changes bool
	}{
		{nil, true, false},
		{nil, false, true},
		{[]resolve.Standing{{Name: "us"}}, false, true},
		{[]resolve.Standing{{Name: "us"}}, false, false},
		{[]resolve.Standing{{Name: "us", Status: catalog.FailoverLost}}, false, true},
	} {
		before := s.list.Load()
		s.set(step.others, step.partial)
		if changed := s.list.Load() != before; changed != step.changes {
			t.Errorf("%+v: changed %v", step, changed)
		}
	}
}
