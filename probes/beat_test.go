package probes

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/pkg/wait"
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
				r := newRunner(t, &recorder{}, nil, func(cfg *Config) { cfg.Beat = wait.NewBeat() })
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
					together = together && gap%slot == 0
				}
				if together != c.together {
					t.Errorf("all probes start on a beat: %t, want %t", together, c.together)
				}
			})
		})
	}
}

// startLog is a probe that notes when it runs.
type startLog struct {
	status catalog.Status

	mu     sync.Mutex
	starts map[string][]time.Time // by check
}

func (l *startLog) probe(_ context.Context, def *catalog.CheckDefinition) Result {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.starts[def.ID] = append(l.starts[def.ID], time.Now())

	return Result{Status: l.status}
}

// In each case, the checks begin 100, 200, 300 ms and so on into a second.
func TestAFewChecksTakeABeatEach(t *testing.T) {
	for _, c := range []struct {
		name     string
		interval time.Duration
		status   catalog.Status
		want     []int64 // for each check, the millisecond of the second at which it is probed in the end
	}{
		{"five checks", time.Second, catalog.Passing, []int64{0, 200, 400, 600, 800}},
		{"at a long interval", 10 * time.Second, catalog.Passing, []int64{0, 200, 400, 600, 800}},
		{"more checks stay apart as they are", time.Second, catalog.Passing, []int64{100, 200, 300, 400, 500, 600}},
		{"so do checks that do not pass", time.Second, catalog.Warning, []int64{100, 200, 300}},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				origin := time.Now()
				log := &startLog{status: c.status, starts: map[string][]time.Time{}}
				r := newRunner(t, &recorder{}, nil, func(cfg *Config) {
					cfg.Beat = wait.NewBeat()
					cfg.MaxInitialDelay = 1
				})
				r.stubProbe(func(ctx context.Context, def *catalog.CheckDefinition) Result {
					defer time.Sleep(700 * time.Millisecond) // until all checks exist
					return log.probe(ctx, def)
				})

				for i := range c.want {
					advance(slot)
					r.Change([]catalog.CheckDefinition{tcpCheck(fmt.Sprint(i), c.interval)}, nil, nil)
				}
				advance(20 * c.interval)
				r.Close()

				for i, want := range c.want {
					starts := log.starts[fmt.Sprint(i)]
					if got := starts[len(starts)-1].Sub(origin).Milliseconds() % 1000; got != want {
						t.Errorf("check %d is probed %d ms into the second, want %d", i, got, want)
					}

					for n := 1; n < len(starts); n++ {
						if gap := starts[n].Sub(starts[n-1]); gap < c.interval*9/10 || gap > c.interval {
							t.Errorf("two probes of check %d are %v apart", i, gap)
						}
					}
				}
			})
		})
	}
}
