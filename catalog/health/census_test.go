package health

import (
	"testing"

	"muster/catalog"
)

func TestCensus(t *testing.T) {
	var (
		passing  = Instance{Status: catalog.Passing}
		warning  = Instance{Status: catalog.Warning}
		critical = Instance{Status: catalog.Critical}
		held     = Instance{Status: catalog.Maintenance}
		guarded  = Instance{Status: catalog.Critical, Guarded: true, Failed: true}
		rumoured = Instance{Status: catalog.Critical, Evidence: HostDown}
		removed  = Instance{Status: catalog.Maintenance, Evidence: Removed}
	)
	for _, tt := range []struct {
		name                string
		instances           []Group
		braked, onlyPassing bool
		want                Census
		status              catalog.Status
	}{
		{name: "half fail", instances: []Group{{passing, 1}, {warning, 1}, {critical, 2}},
			want: Census{Passing: 1, Warning: 1, Critical: 2, InDNS: 2, Failing: 2}, status: catalog.Passing},
		{name: "more than half fail", instances: []Group{{passing, 1}, {critical, 2}},
			want: Census{Passing: 1, Critical: 2, InDNS: 1, Failing: 2}, status: catalog.Warning},
		{name: "all are in maintenance", instances: []Group{{held, 3}},
			want: Census{Maintenance: 3}, status: catalog.Passing},
		{name: "the last one outside maintenance fails", instances: []Group{{held, 3}, {critical, 1}},
			want: Census{Maintenance: 3, Critical: 1, Failing: 1}, status: catalog.Critical},
		{name: "a brake keeps all in DNS", instances: []Group{{guarded, 3}}, braked: true,
			want: Census{Critical: 3, InDNS: 3, Failing: 3}, status: catalog.Critical},
		{name: "only_passing leaves none", instances: []Group{{warning, 2}}, onlyPassing: true,
			want: Census{Warning: 2, Failing: 2}, status: catalog.Critical},
		{name: "gossip alone fails none", instances: []Group{{passing, 1}, {rumoured, 2}},
			want: Census{Passing: 3, InDNS: 1}, status: catalog.Passing},
		{name: "deregistered ones do not count", instances: []Group{{passing, 1}, {removed, 2}},
			want: Census{Passing: 1, InDNS: 1}, status: catalog.Passing},
	} {
		if got := Count(tt.instances, tt.braked, Settings{OnlyPassing: tt.onlyPassing}); got != tt.want || got.Status() != tt.status {
			t.Errorf("%s: %+v is %s, want %+v and %s", tt.name, got, got.Status(), tt.want, tt.status)
		}
	}
}
