package metrics

import (
	"fmt"
	"strconv"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

func TestSeriesGoWithTheirNames(t *testing.T) {
	reg := prometheus.NewRegistry()
	tags := newTags(reg)
	datacenters := newDatacenters(reg, "dc1")

	for round := range 3 {
		var conflicts []TagConflict
		for n := range 2 * maxTagConflicts {
			conflicts = append(conflicts, TagConflict{Service: fmt.Sprint("db", round), Rival: strconv.Itoa(n)})
		}
		tags.Set(conflicts)
		datacenters.Set(map[string]float64{fmt.Sprint("site", round): 0})
	}

	families, err := reg.Gather()
	if err != nil || len(families) != 2 {
		t.Fatalf("got %d metrics and the error %v, want 2", len(families), err)
	}

	want := map[string]int{"muster_tag_conflict": maxTagConflicts + 1, "muster_datacenter_age_seconds": 1}
	for _, f := range families {
		if len(f.Metric) != want[f.GetName()] {
			t.Errorf("%s has %d series, want %d", f.GetName(), len(f.Metric), want[f.GetName()])
		}
	}
}
