package probes

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
)

func TestWakeProbesAtOnce(t *testing.T) {
	for _, c := range []struct {
		name  string
		every time.Duration // between wakes
		n     int
		least int // probes within ten seconds, not counting the first
		most  int
	}{
		{"none", time.Second, 0, 0, 0},
		{"one", time.Second, 1, 1, 1},
		{"now and then", time.Second, 9, 9, 9},
		{"a few at once", time.Nanosecond, wakeBurst, 1, wakeBurst},
		{"a storm", time.Millisecond, 10_000, 100, 100 + wakeBurst},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := &spy{}
				r := newRunner(t, &recorder{}, nil, func(cfg *Config) { cfg.MaxInitialDelay = 1 })
				r.stubProbe(s.probe)
				r.Reconcile([]catalog.CheckDefinition{tcpCheck("c", time.Hour)}, nil)
				advance(time.Second)
				end := time.Now().Add(10 * time.Second)
				for range c.n {
					s.mu.Lock()
					before := len(s.starts)
					s.mu.Unlock()
					r.check("c").wake(wokenByProcess)
					synctest.Wait()
					if s.mu.Lock(); c.every >= time.Second && len(s.starts) != before+1 {
						t.Error("a wake was not followed by a probe at once")
					}
					s.mu.Unlock()
					<-time.After(c.every)
				}
				advance(time.Until(end))
				if n := len(s.starts) - 1; n < c.least || n > c.most {
					t.Errorf("%d probes, want %d to %d", n, c.least, c.most)
				}
				if s.peak > 1 {
					t.Errorf("%d probes overlapped", s.peak)
				}
				r.Close()
			})
		})
	}
}

// An event during a probe may have happened after the probe tested the target.
func TestWakeDuringAProbeIsNotLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &spy{takes: 10 * time.Second}
		r := newRunner(t, &recorder{}, nil, func(cfg *Config) { cfg.MaxInitialDelay = 1 })
		r.stubProbe(s.probe)
		r.Reconcile([]catalog.CheckDefinition{tcpCheck("c", time.Hour)}, nil)
		advance(5 * time.Second)
		r.check("c").wake(wokenByConnection)
		advance(6 * time.Second)
		if len(s.starts) != 2 || s.peak != 1 {
			t.Errorf("%d probes, %d at once, want 2 and 1", len(s.starts), s.peak)
		}
		r.Close()
	})
}

func TestWokenProbesDoNotWaitForSlowOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := &recorder{}
		r := newRunner(t, o, nil, func(cfg *Config) { cfg.MaxInitialDelay, cfg.MaxConcurrent = 1, 1 })
		r.stubProbe(func(ctx context.Context, def *catalog.CheckDefinition) Result {
			if def.ID == "slow" {
				<-ctx.Done()
			}
			return Result{catalog.Passing, ""}
		})
		r.Reconcile([]catalog.CheckDefinition{tcpCheck("quick", time.Hour)}, nil)
		advance(time.Second)
		slow := tcpCheck("slow", time.Hour)
		slow.Timeout = time.Hour
		r.Reconcile([]catalog.CheckDefinition{tcpCheck("quick", time.Hour), slow}, nil)
		advance(time.Second)
		o.take()
		r.check("quick").wake(wokenByConnection)
		advance(time.Millisecond)
		if got := o.take(); len(got) != 1 || got[0].id != "quick" {
			t.Errorf("reported %v, want the quick check", got)
		}
		r.Close()
	})
}

func TestBudget(t *testing.T) {
	b := newConnBudget(2)
	for i, want := range []bool{true, true, false, false} {
		if b.tryAcquire() != want {
			t.Errorf("take %d: not %v", i, want)
		}
	}
	b.release()
	if !b.tryAcquire() || b.tryAcquire() {
		t.Error("what was given back is not there, or twice")
	}
	if n := defaultMaxHeld(); n < 16 || n > 50_000 {
		t.Errorf("%d connections may be kept by default", n)
	}
}
