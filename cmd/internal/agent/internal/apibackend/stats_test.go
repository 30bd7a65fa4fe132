package apibackend

import (
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
	"muster/catalog/stats"
	"muster/catalog/view"
	"muster/consensus/gossip"
)

func TestDatacenterState(t *testing.T) {
	members := []gossip.Member{
		{Datacenter: "dc2", Status: gossip.Alive}, {Datacenter: "DC2", Status: gossip.Failed}, {Datacenter: "dc2", Status: gossip.Left}, {Datacenter: "dc3", Status: gossip.Alive},
	}
	for _, tc := range []struct {
		name   string
		copied view.Status
		began  time.Duration // ago
		lost   time.Duration // ago; 0: reachable
		age    string
	}{
		{"current", view.Status{Ready: true, Index: 7, Age: time.Second}, time.Hour, 0, "1s"},
		{"stale", view.Status{Ready: true, Index: 7, Age: time.Minute}, time.Hour, time.Minute, "1m0s"},
		{"older than this agent", view.Status{Ready: true, Index: 7, Age: time.Hour}, time.Second, time.Hour, "1h0m0s"},
		{"not heard of yet", view.Status{}, time.Second, 0, ""},
		{"never heard of", view.Status{}, time.Hour, time.Hour, ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				got := datacenterState("dc2", members, tc.copied, 5*time.Second, time.Now().Add(-tc.began))
				if got.Servers != 2 || got.Alive != 1 || got.CopyIndex != tc.copied.Index || got.CopyAge != tc.age || (got.LostSince != nil) != (tc.lost > 0) {
					t.Fatalf("%+v", got)
				}
				if tc.lost > 0 && time.Since(*got.LostSince) != tc.lost {
					t.Errorf("lost since %v", got.LostSince)
				}
			})
		})
	}
}

func TestStatsOfHoldsAndConflicts(t *testing.T) {
	register := func(node, service string, rules ...catalog.TagRule) command.Command {
		return &command.Register{Node: catalog.Node{Name: node, Address: "10.0.0.1"}, Instance: &catalog.Instance{ID: service, Name: service, TagRules: rules}}
	}
	s, primary := state.New(), catalog.TagRule{Tag: "primary", Exclusive: true}
	for n, c := range []command.Command{
		&command.SetLevel{Level: catalog.Level, Lineage: catalog.Lineage{1}},
		register("a", "db", primary), register("b", "db", primary), register("a", "web"),
		&command.SetHold{Hold: catalog.Hold{Selection: catalog.Selection{Service: "web"}}, Force: true},
	} {
		if _, err := s.Apply(uint64(n+1), c); err != nil {
			t.Fatal(err)
		}
	}
	const conflict = `a/db has "primary" of db, and b/db claims it too`
	for node, want := range map[string]map[string]string{"a": {"held_here": "1", "tag_conflicts": conflict}, "b": {"tag_conflicts": conflict}} {
		got := stats.Values{}
		if addHoldsAndConflicts(got, s.Snapshot(), node); !maps.Equal(got["catalog"], want) {
			t.Errorf("%s: %v, want %v", node, got, want)
		}
	}
}
