package probes

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
)

func TestBatchedProbesKeepTheirPace(t *testing.T) {
	const checks = 50
	for _, c := range []struct {
		name     string
		interval time.Duration
		together bool
	}{
		{"one second", time.Second, true},
		{"ten seconds", 10 * time.Second, true},
		{"a short interval", 500 * time.Millisecond, false},
		{"an odd interval", 1030 * time.Millisecond, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := &spy{takes: time.Millisecond}
				r := newRunner(t, &recorder{}, nil, func(cfg *Config) { cfg.Batch = true })
				r.stubProbe(s.probe)

				var defs []catalog.CheckDefinition
				for i := range checks {
					defs = append(defs, tcpCheck(fmt.Sprint(i), c.interval))
				}
				r.Reconcile(defs, nil)
				advance(3 * c.interval)

				before := len(s.gaps())
				advance(20 * c.interval)
				gaps := s.gaps()[before:]
				if len(gaps) != 20*checks {
					t.Errorf("%d probes in 20 intervals, want %d", len(gaps), 20*checks)
				}

				together := true
				for _, gap := range gaps {
					together = together && gap%beat == 0
				}
				if together != c.together {
					t.Errorf("all probes start on a beat: %t, want %t", together, c.together)
				}
			})
		})
	}
}
