package tags

import (
	"testing"

	"muster/catalog"
	"muster/catalog/health"
)

func TestOccupancy(t *testing.T) {
	with := func(rule catalog.TagRule, tags ...string) func(catalog.Status) Candidate {
		rule.Tag = "primary"
		rule.Exclusive = true
		return func(status catalog.Status) Candidate {
			return Candidate{&catalog.Instance{Tags: tags, TagRules: []catalog.TagRule{rule}}, health.Instance{Status: status}}
		}
	}
	holder := with(catalog.TagRule{ClaimIndex: 1, HeldIndex: 1}, "primary")
	resigned := with(catalog.TagRule{HeldIndex: 1})
	replica := with(catalog.TagRule{})
	const (
		up      = catalog.Passing
		dead    = catalog.Critical
		drained = catalog.Maintenance
	)

	for name, tt := range map[string]struct {
		instances []Candidate
		want      Occupancy
	}{
		"only a replica is dead":              {[]Candidate{holder(up), replica(dead)}, Held},
		"the holder dies with its tag":        {[]Candidate{holder(dead), replica(up)}, Vacant},
		"the holder is demoted":               {[]Candidate{resigned(up), replica(up)}, Vacant},
		"the holder is deregistered":          {[]Candidate{replica(up)}, Vacant},
		"the holder is drained and stopped":   {[]Candidate{resigned(drained), replica(dead)}, Suspended},
		"a drained replica is no excuse":      {[]Candidate{resigned(up), replica(drained)}, Vacant},
		"a drained holder releases its lock":  {[]Candidate{replica(drained), replica(up)}, Suspended},
		"a lock's holder dies during a drain": {[]Candidate{replica(dead), replica(drained)}, Vacant},
	} {
		if got := OccupancyOf("primary", tt.instances, health.Settings{}); got != tt.want {
			t.Errorf("%s: occupancy %d, want %d", name, got, tt.want)
		}
	}
}
