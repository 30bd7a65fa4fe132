package state

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/health"
)

// The census reads packed rows in one pass. It must agree with the entries from which DNS answers.
func TestCensusAgreesWithEntries(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		one := func(of ...string) string { return rapid.SampledFrom(of).Draw(rt, "") }
		status := func() catalog.Status { return catalog.Status(one("passing", "warning", "critical")) }
		s := New()
		apply(t, s, &command.SetLevel{Level: rapid.SampledFrom([]int{4, catalog.Level}).Draw(rt, "level"), Lineage: catalog.Lineage{1}})
		var exclusions []Exclusion
		for range rapid.IntRange(1, 30).Draw(rt, "steps") {
			node, id := one("a", "B", "c"), one("1", "10", "2", "X")
			r := instance(node, "10.0.0.1", id, one("web", "WEB", "db"))
			switch one("check", "check", "late", "stand-by", "bare", "node", "agent", "maintenance", "overlay") {
			case "check":
				r.Checks = []*catalog.Check{{ID: one("a", "z") + id, ServiceID: id, Status: status(), Output: "HTTP GET /: 200 OK"}}
			case "late":
				r.Checks = []*catalog.Check{{ID: "a" + id, ServiceID: id, Status: catalog.Passing, Condition: health.Late}}
			case "stand-by":
				r.Instance.DNS = &catalog.InstanceDNS{Priority: 5}
			case "node":
				r.Instance, r.Checks = nil, []*catalog.Check{{ID: "disk", Status: status()}}
			case "agent":
				r.Checks = []*catalog.Check{health.NodeCheck(node, catalog.Condition(one("alive", "unheard", "dead")))}
			case "maintenance":
				r.Checks = []*catalog.Check{{ID: catalog.ServiceMaintenancePrefix + id, ServiceID: id, Status: catalog.Critical}}
			case "overlay":
				kind := rapid.SampledFrom([]ExclusionKind{Failed, Removed, HostDown}).Draw(rt, "kind")
				exclusions = append(exclusions, Exclusion{Node: node, ID: id, Kind: kind})
			}
			if r.Instance != nil && id != "2" {
				r.Instance.Tags, r.Instance.Meta = []string{"v1", id}, map[string]string{"team": node}
				r.Instance.Locality = &catalog.Locality{Region: "eu", Zone: "a"}
			}
			if r.Instance != nil && id != "X" {
				r.Instance.Guard = &catalog.Guard{WhenAllCritical: catalog.AnswerAll, BrakePercent: 50, BrakeWindow: time.Minute}
			}
			apply(t, s, r)
		}
		overlay := NewOverlay(s)
		overlay.Set(exclusions)
		snap := overlay.Snapshot()

		var want []ServiceCensus
		names, _ := snap.ServiceNames(9)
		for _, name := range names {
			var groups []health.Group
			for _, e := range snap.Entries(name) {
				groups = append(groups, health.Group{Instance: health.Of(e.Instance, e.Checks, snap.Transition(e.Node.Name, e.Instance.ID)), Count: 1})
			}
			want = append(want, ServiceCensus{Service: catalog.Fold(name), Census: health.Count(groups, tablesOf(snap).brake(name).Holds(), health.Settings{})})
		}
		got := snap.Census().Services
		if !slices.EqualFunc(got, want, func(a, b ServiceCensus) bool { return a.Service == b.Service && a.Census == b.Census }) {
			rt.Errorf("%+v, want %+v", got, want)
		}
	})
}

func TestCensusFindsMaintenanceWithoutEnd(t *testing.T) {
	s := zonedState(t)
	maintain := func(node, id, notes string) *command.Register {
		c := &catalog.Check{ID: catalog.NodeMaintenance, ServiceID: id, Status: catalog.Critical, Notes: notes}
		if id != "" {
			c.ID = catalog.ServiceMaintenancePrefix + id
		}
		return &command.Register{Node: catalog.Node{Name: node}, SkipNodeUpdate: true, Checks: []*catalog.Check{c}}
	}
	apply(t, s,
		holdOn(catalog.Selection{Service: "db"}),
		maintain("n1", "", "disks (until they arrive)"),
		maintain("n2", "", "disks (until 2027-01-02T03:04:05Z)"), // as every release writes it
		maintain("n1", "web-n1", catalog.MaintenanceNotes("deployment", time.Unix(1e9, 0))),
		maintain("n2", "web-n2", catalog.MaintenanceNotes("deployment", time.Time{})),
	)
	if got := s.Snapshot().Census().EndlessMaintenance; !slices.Equal(got, []string{"n1"}) {
		t.Errorf("nodes: %q", got)
	}
	want := []ServiceCensus{{"db", health.Census{Maintenance: 1}, 0, true}, {"web", health.Census{Maintenance: 2}, 1, true}}
	if got := s.Snapshot().Census().Services; !slices.Equal(got, want) {
		t.Errorf("%+v, want %+v", got, want)
	}
}
