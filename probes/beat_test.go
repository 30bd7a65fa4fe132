package probes

import (
	"context"
	"fmt"
	"net"
	"net/netip"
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

// startLog is a probe that dials its target, and notes when. Every target listens.
type startLog struct {
	status catalog.Status

	mu     sync.Mutex
	starts map[string][]time.Time // by check
}

func (l *startLog) probe(ctx context.Context, def *catalog.CheckDefinition) Result {
	watchOf(ctx).dialing(def.TCP)

	l.mu.Lock()
	defer l.mu.Unlock()
	l.starts[def.ID] = append(l.starts[def.ID], time.Now())

	return Result{Status: l.status}
}

func (*startLog) lookup(_ []netip.AddrPort, ids []socketID) error {
	for i := range ids {
		ids[i] = 1
	}
	return nil
}

func (*startLog) close() {}

func TestWhichProbesMeetAtTheSecond(t *testing.T) {
	ownPort := func(i int) string { return fmt.Sprint("127.0.0.1:", 9000+i) }

	for _, c := range []struct {
		name     string
		checks   int
		target   func(int) string
		interval time.Duration
		status   catalog.Status
		meet     bool
	}{
		{"a few services", 5, ownPort, time.Second, catalog.Passing, true},
		{"at a long interval", 5, ownPort, 10 * time.Second, catalog.Passing, true},
		{"many services", fewTargets + 1, ownPort, time.Second, catalog.Passing, false},
		{"checks of one backend", 5, func(int) string { return ownPort(0) }, time.Second, catalog.Passing, false},
		{"targets on other hosts", 5, func(i int) string { return fmt.Sprint("192.0.2.9:", 9000+i) }, time.Second, catalog.Passing, false},
		{"checks that do not pass", 5, ownPort, time.Second, catalog.Warning, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				origin := time.Now()
				log := &startLog{status: c.status, starts: map[string][]time.Time{}}
				r := newRunner(t, &recorder{}, nil, func(cfg *Config) { cfg.Beat, cfg.MaxInitialDelay = wait.NewBeat(), 1 })
				r.listeners = newListenerPoller(log, r.cfg.Logger)
				r.listeners.addresses = func() ([]net.Addr, error) { return nil, nil }
				r.stubProbe(log.probe)

				// Each check starts 60 ms after the one before, and none in the first slot of the second.
				advance(2 * slot)
				for i := range c.checks {
					def := tcpCheck(fmt.Sprint(i), c.interval)
					def.TCP = c.target(i)
					r.Change([]catalog.CheckDefinition{def}, nil, nil)
					advance(60 * time.Millisecond)
				}
				advance(20 * c.interval)

				log.mu.Lock()
				defer log.mu.Unlock()

				atTheSecond := 0
				for id, starts := range log.starts {
					if starts[len(starts)-1].Sub(origin)%time.Second == 0 {
						atTheSecond++
					}
					for i := 1; i < len(starts); i++ {
						if gap := starts[i].Sub(starts[i-1]); gap < c.interval*9/10-slot/2 || gap > c.interval+slot/2 {
							t.Errorf("two probes of check %s are %v apart", id, gap)
						}
					}
				}

				if met := atTheSecond == c.checks; met != c.meet || (!met && atTheSecond > 1) {
					t.Errorf("%d of %d checks are probed at the second, want them to meet: %t", atTheSecond, c.checks, c.meet)
				}
			})
		})
	}
}
