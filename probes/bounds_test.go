package probes

import (
	"testing"
	"time"

	"muster/catalog"
)

func TestUsualDurationFollowsMostProbes(t *testing.T) {
	var l slowness
	for _, step := range []struct {
		name       string
		probes     int
		took, want time.Duration
	}{
		{"a long run", 1000, time.Millisecond, time.Millisecond},
		{"one outlier", 1, time.Minute, time.Millisecond},
		{"the endpoint has become slow", usualProbes / 2, time.Second, time.Second},
	} {
		a := attempt{took: step.took}
		a.Status = catalog.Passing
		for range step.probes {
			l.probed(a, catalog.Passing, time.Now())
		}

		if got := l.usual(); got != step.want {
			t.Errorf("%s: the usual duration is %v, want %v", step.name, got, step.want)
		}
	}
}
