package dns_test

import (
	"maps"
	"testing"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/dynamic"
	"muster/catalog/state"
	"muster/metrics"
)

// TestRepeatedUpdate checks that a repeated message gets the same rcode and changes nothing.
func TestRepeatedUpdate(t *testing.T) {
	state := state.New()
	u, _ := newZoneUpdater(t, state, nil)
	registry := metrics.New(metrics.Build{})
	u.Metrics = registry.Updates
	u.apply(&command.SetLevel{Level: catalog.Level, Lineage: catalog.Lineage{1}})
	u.apply(&command.SetTSIGKey{Key: dynamic.Key{Name: "all", Algorithm: "hmac-sha256", Secret: tsigSecret, Names: []string{"*"}}})
	first := u.sign("all", "consul.", []string{"a.consul."}, "a.consul. 60 A 192.0.2.5")
	second := u.sign("all", "consul.", []string{"a.consul."}, "a.consul. 60 A 192.0.2.6")
	for _, step := range []struct {
		message signed
		want    string
	}{{first, "NOERROR"}, {first, "NOERROR"}, {second, "YXDOMAIN a.consul. exists"}, {second, "YXDOMAIN the same message was refused before"}} {
		if got := u.exchange(step.message); got != step.want {
			t.Errorf("%s, want %s", got, step.want)
		}
	}
	records, _ := state.Snapshot().Records("")
	drop := &command.DropRecords{}
	for _, r := range records {
		drop.Records = append(drop.Records, command.DroppedRecord{ID: r.ID, ModifyIndex: r.ModifyIndex})
	}
	u.apply(drop)
	for _, replayed := range []signed{first, second} {
		u.exchange(replayed)
	}
	if records, _ := state.Snapshot().Records(""); len(records) > 0 {
		t.Errorf("a recorded message writes %d records", len(records))
	}
	reading, err := registry.Read()
	if err != nil {
		t.Fatal(err)
	}
	counted := map[string]float64{}
	for _, c := range reading.Counters {
		if c.Name == "muster_dns_updates_total" && c.Value > 0 {
			counted[c.Labels["result"]] = c.Value
		}
	}
	if want := map[string]float64{"made": 1, "refused": 1, "repeated": 4}; !maps.Equal(counted, want) {
		t.Errorf("counted %v, want %v", counted, want)
	}
}
