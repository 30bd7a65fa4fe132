package apibackend

import (
	"testing"
	"testing/synctest"
	"time"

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
