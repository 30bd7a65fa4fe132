package probes

import (
	"testing"
	"time"

	"muster/catalog"
)

func TestUsualDurationFollowsMostProbes(t *testing.T) {
	var l lateness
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

func TestCalmTimeIsBoundedAndEnds(t *testing.T) {
	l := lateness{durations: []time.Duration{time.Millisecond}}
	now := time.Now()
	for range 100 {
		l.waiting(minOverdue, now)
		l.probed(attempt{}, catalog.Critical, now)
	}
	if l.calm != maxCalm {
		t.Errorf("after many relapses a check must be prompt for %v, want %v", l.calm, maxCalm)
	}

	l.waiting(minOverdue, now.Add(relapseWindow))
	if l.calm != 0 {
		t.Errorf("old relapses still cost %v", l.calm)
	}
}
