package probes

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
)

// spy is a probe that records when it is called and how many calls overlap.
type spy struct {
	takes time.Duration // unless it times out first

	mu      sync.Mutex
	starts  []time.Time
	running int
	peak    int
}

func (s *spy) probe(ctx context.Context, _ *catalog.CheckDefinition) Result {
	s.enter()
	defer s.leave()
	select {
	case <-time.After(s.takes):
		return Result{Status: catalog.Passing, Output: "ok"}
	case <-ctx.Done():
		return errorResult(ctx, "spy", ctx.Err())
	}
}

func (s *spy) enter() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.starts = append(s.starts, time.Now())
	s.running++
	s.peak = max(s.peak, s.running)
}

func (s *spy) leave() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.running--
}

// gaps returns the times from each start to the next.
func (s *spy) gaps() []time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	var out []time.Duration
	for i := 1; i < len(s.starts); i++ {
		out = append(out, s.starts[i].Sub(s.starts[i-1]))
	}
	return out
}

func TestSchedule(t *testing.T) {
	const sec = time.Second
	for _, c := range []struct {
		name              string
		interval, timeout time.Duration
		takes             time.Duration
		gaps              []time.Duration // within 35 s
	}{
		{"every interval", 10 * sec, 0, 0, []time.Duration{10 * sec, 10 * sec, 10 * sec}},
		{"the time a probe takes is not added", 10 * sec, 0, 7 * sec, []time.Duration{10 * sec, 10 * sec, 10 * sec}},
		{"one that overruns is followed at once", 10 * sec, 15 * sec, 12 * sec, []time.Duration{12 * sec, 12 * sec}},
		{"the timeout is the interval unless stated", 5 * sec, 0, time.Hour, []time.Duration{5 * sec, 5 * sec, 5 * sec, 5 * sec, 5 * sec, 5 * sec}},
		{"a timeout over the interval delays the next", 10 * sec, 30 * sec, time.Hour, []time.Duration{30 * sec}},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began, o, s := time.Now(), &recorder{}, &spy{takes: c.takes}
				r := newRunner(t, o, nil, nil)
				r.stubProbe(s.probe)
				def := tcpCheck("c", c.interval)
				def.Timeout = c.timeout
				r.Reconcile([]catalog.CheckDefinition{def}, nil)
				advance(34*sec + 900*time.Millisecond)
				if got := s.gaps(); !slices.Equal(got, c.gaps) {
					t.Errorf("probes came after %v, want %v", got, c.gaps)
				}
				if first := s.starts[0].Sub(began); first >= 500*time.Millisecond {
					t.Errorf("the first probe came after %v", first)
				}
				if s.peak != 1 {
					t.Errorf("%d probes of one check overlapped", s.peak)
				}
				r.Close()
			})
		})
	}
}

func TestFirstProbesSpreadOut(t *testing.T) {
	for _, c := range []struct {
		name                        string
		checks                      int
		interval, firstWithin, want time.Duration
	}{
		{"a few start at once", 100, 10 * time.Second, 0, 500 * time.Millisecond},
		{"or within the configured time", 100, 10 * time.Second, 2 * time.Second, 2 * time.Second},
		{"or within their interval", 100, 100 * time.Millisecond, 2 * time.Second, 100 * time.Millisecond},
		{"many take turns", 1000, time.Minute, 0, 9500 * time.Millisecond},
		{"which fit into their interval", 1000, 2 * time.Second, 0, 2500 * time.Millisecond},
	} {
		synctest.Test(t, func(t *testing.T) {
			began, s, known := time.Now(), &spy{}, sync.Map{}
			r := newRunner(t, &recorder{}, nil, func(cfg *Config) { cfg.MaxInitialDelay = c.firstWithin })
			r.stubProbe(func(ctx context.Context, def *catalog.CheckDefinition) Result {
				if _, again := known.LoadOrStore(def.ID, true); again {
					return Result{Status: catalog.Passing, Output: "ok"}
				}
				return s.probe(ctx, def)
			})
			var defs []catalog.CheckDefinition
			for i := range c.checks {
				defs = append(defs, tcpCheck(fmt.Sprint(i), c.interval))
			}
			r.Reconcile(defs, nil)
			advance(c.want)
			r.Close()
			first, last := s.starts[0].Sub(began), s.starts[c.checks-1].Sub(began)
			if first > c.want/4 || last < c.want*3/4 || last > c.want {
				t.Errorf("%s: first probes came between %v and %v, want them spread over %v", c.name, first, last, c.want)
			}
		})
	}
}

func TestProbesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// The first probes start about 10 ms apart. At this length, ten of them would run at once without the bound.
		o, s := &recorder{}, &spy{takes: 100 * time.Millisecond}
		r := newRunner(t, o, nil, func(cfg *Config) { cfg.MaxConcurrent = 7 })
		r.stubProbe(s.probe)
		var defs []catalog.CheckDefinition
		for i := range 1000 {
			defs = append(defs, tcpCheck(fmt.Sprint(i), 20*time.Second))
		}
		r.Reconcile(defs, nil)
		advance(20 * time.Second)
		seen := map[string]bool{}
		for _, s := range o.take() {
			seen[s.id] = s.status == catalog.Passing
		}
		if len(seen) != 1000 || s.peak != 7 {
			t.Errorf("%d of 1000 checks were probed, %d at once, want 7", len(seen), s.peak)
		}
		r.Close()
	})
}

// Time spent waiting for a slot does not count toward the timeout.
func TestWaitingForASlotIsNoTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, s := &recorder{}, &spy{takes: 900 * time.Millisecond}
		r := newRunner(t, o, nil, func(cfg *Config) { cfg.MaxConcurrent = 1 })
		r.stubProbe(s.probe)
		r.Reconcile([]catalog.CheckDefinition{tcpCheck("a", time.Second), tcpCheck("b", time.Second), tcpCheck("c", time.Second)}, nil)
		advance(10 * time.Second)
		r.Close()
		if got := o.statuses(); strings.Contains(got, "critical") || !strings.Contains(got, "passing") {
			t.Errorf("got %s, want passing only", got)
		}
	})
}

func TestTimeouts(t *testing.T) {
	for _, c := range []struct{ stated, interval, want time.Duration }{
		{0, time.Minute, 10 * time.Second},
		{0, 2 * time.Second, 2 * time.Second},
		{time.Second, 2 * time.Second, time.Second},
		{5 * time.Second, 2 * time.Second, 5 * time.Second},
	} {
		def := catalog.CheckDefinition{Timeout: c.stated, Interval: c.interval}
		if got := timeoutOf(&def, 10*time.Second); got != c.want {
			t.Errorf("timeout %v, interval %v: %v, want %v", c.stated, c.interval, got, c.want)
		}
	}
}

func TestTimeoutCutToTheIntervalIsNamed(t *testing.T) {
	for _, c := range []struct {
		stated, interval time.Duration
		want             string
	}{
		{0, 2 * time.Second, "spy: no answer within 2s (the default timeout is cut to the interval; set timeout to wait longer)"},
		{2 * time.Second, 2 * time.Second, "spy: no answer within 2s"},
		{0, time.Minute, "spy: no answer within 10s"},
	} {
		synctest.Test(t, func(t *testing.T) {
			o, def := &recorder{}, tcpCheck("c", c.interval)
			def.Timeout = c.stated
			r := newRunner(t, o, nil, nil)
			r.stubProbe((&spy{takes: time.Hour}).probe)
			r.Reconcile([]catalog.CheckDefinition{def}, nil)
			advance(11 * time.Second)
			if got := o.take()[0].output; got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func TestChangedTargetIsProbedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, def := &recorder{}, tcpCheck("c", time.Hour)
		r := newRunner(t, o, nil, nil)
		r.stubProbe(scripted("PC"))
		r.Reconcile([]catalog.CheckDefinition{def}, nil)
		advance(time.Second)
		def.TCP = "127.0.0.1:2"
		r.Reconcile([]catalog.CheckDefinition{def}, map[string]catalog.Status{"c": catalog.Passing})
		synctest.Wait()
		if got := o.statuses(); got != "passing critical" {
			t.Errorf("reported %q", got)
		}
	})
}

// TestNewCheckRetriesQuickly registers services before they listen.
func TestNewCheckRetriesQuickly(t *testing.T) {
	const sec = time.Second
	for _, c := range []struct {
		interval, listens time.Duration
		gaps              []time.Duration // within 110 s; retries come up to an eighth sooner
	}{
		{30 * sec, 2 * sec, []time.Duration{1 * sec, 2 * sec, 30 * sec, 30 * sec, 30 * sec}},
		{30 * sec, time.Hour, []time.Duration{1 * sec, 2 * sec, 4 * sec, 8 * sec, 16 * sec, 30 * sec, 30 * sec}},
		{3 * sec, 20 * sec, nil}, // never later than the interval
	} {
		synctest.Test(t, func(t *testing.T) {
			began, s := time.Now(), &spy{}
			r := newRunner(t, &recorder{}, nil, nil)
			r.stubProbe(func(ctx context.Context, def *catalog.CheckDefinition) Result {
				res := s.probe(ctx, def)
				if time.Since(began) < c.listens {
					res.Status = catalog.Critical
				}
				return res
			})
			r.Reconcile([]catalog.CheckDefinition{tcpCheck("c", c.interval)}, nil)
			advance(110 * time.Second)
			r.Close()
			gaps := s.gaps()
			if slices.Max(gaps) > c.interval {
				t.Errorf("interval %v: gaps are %v", c.interval, gaps)
			}
			about := func(got, want time.Duration) bool { return got <= want && got >= want*7/8 }
			if c.gaps != nil && !slices.EqualFunc(gaps, c.gaps, about) {
				t.Errorf("listens after %v: probes came after %v, want %v", c.listens, gaps, c.gaps)
			}
		})
	}
}

// TestRegisteredAgainIsProbedSoon registers a failed service again.
func TestRegisteredAgainIsProbedSoon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := &recorder{}
		r := newRunner(t, o, nil, nil)
		r.stubProbe(scripted("PCCP"))
		def := tcpCheck("c", 30*time.Second)
		def.ServiceID = "web"
		r.Reconcile([]catalog.CheckDefinition{def}, nil)
		advance(35 * time.Second)
		if got := o.statuses(); got != "passing critical" {
			t.Fatalf("at first: %s", got)
		}
		r.Registered("other")
		advance(5 * time.Second)
		if got := o.statuses(); got != "" {
			t.Errorf("after another check came: %s", got)
		}
		r.Registered("c")
		advance(1600 * time.Millisecond)
		if got := o.statuses(); got != "critical passing" {
			t.Errorf("after it was registered again: %s", got)
		}
		r.Registered("c")
		advance(5 * time.Second)
		if got := o.statuses(); got != "" {
			t.Errorf("a passing check was probed early: %s", got)
		}
	})
}

// TestLoadOfManyChecksIsSpread counts the probes per second after the first round.
func TestLoadOfManyChecksIsSpread(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began, seconds, mu := time.Now(), make([]int, 21), sync.Mutex{}
		r := newRunner(t, &recorder{}, nil, nil)
		r.stubProbe(func(context.Context, *catalog.CheckDefinition) Result {
			mu.Lock()
			defer mu.Unlock()
			seconds[int(time.Since(began)/time.Second)]++
			return Result{Status: catalog.Passing, Output: ""}
		})
		var defs []catalog.CheckDefinition
		for i := range 1000 {
			defs = append(defs, tcpCheck(fmt.Sprint(i), 10*time.Second))
		}
		r.Reconcile(defs, nil)
		advance(20 * time.Second)
		r.Close()
		if peak := slices.Max(seconds[11:20]); peak > 200 {
			t.Errorf("probes by second: %v, want about 100 in each", seconds)
		}
	})
}

func TestWakeProbesAtOnce(t *testing.T) {
	for _, c := range []struct {
		name  string
		every time.Duration // between wakes
		n     int
		least int // probes within ten seconds, not counting the first
		limit int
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
				if n := len(s.starts) - 1; n < c.least || n > c.limit {
					t.Errorf("%d probes, want %d to %d", n, c.least, c.limit)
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
			return Result{Status: catalog.Passing, Output: ""}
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
