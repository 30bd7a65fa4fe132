package federation

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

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

// All times are in seconds, and a copy is too old after 5.
func TestPresumptions(t *testing.T) {
	type look struct {
		at, own, us, ap time.Duration
		want            string
	}
	for name, looks := range map[string][]look{
		"a datacenter is lost":                {{3, 0, 3, 0, ""}, {9, 0, 9, 0, ""}},
		"all others are lost":                 {{9, 0, 9, 9, ""}},
		"one is lost without a quorum here":   {{9, 9, 9, 0, ""}},
		"the servers are lost":                {{2, 2, 2, 2, ""}, {3, 3, 4, 3, "ap us"}, {90, 90, 91, 90, "ap us"}},
		"the quorum is lost first":            {{60, 60, 9, 9, "ap us"}},
		"a datacenter is lost first":          {{6, 0, 6, 0, ""}, {96, 90, 96, 90, "ap"}},
		"the agent starts without servers":    {{0, 90, 96, 90, "ap"}},
		"the servers return, and us does not": {{9, 9, 9, 9, "ap us"}, {10, 0, 10, 10, "ap us"}, {14, 0, 14, 0, ""}},
	} {
		var p presumptions
		for _, l := range looks {
			const s = time.Second
			p = p.next(time.Unix(0, 0).Add(l.at*s), l.own*s, map[string]time.Duration{"us": l.us * s, "ap": l.ap * s}, 5*s)
			if got := strings.Join(slices.Sorted(maps.Keys(p)), " "); got != l.want {
				t.Errorf("%s: at %d, presumed are %q, want %q", name, l.at, got, l.want)
			}
		}
	}
}
