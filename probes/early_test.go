package probes

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
)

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
			t.Errorf("after another service came: %s", got)
		}
		r.Registered("web")
		advance(1600 * time.Millisecond)
		if got := o.statuses(); got != "critical passing" {
			t.Errorf("after it was registered again: %s", got)
		}
		r.Registered("web")
		advance(5 * time.Second)
		if got := o.statuses(); got != "" {
			t.Errorf("a check that passes was hastened: %s", got)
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
			return Result{catalog.Passing, ""}
		})
		var defs []catalog.CheckDefinition
		for i := range 1000 {
			defs = append(defs, tcpCheck(fmt.Sprint(i), 10*time.Second))
		}
		r.Reconcile(defs, nil)
		advance(20 * time.Second)
		r.Close()
		if most := slices.Max(seconds[11:20]); most > 200 {
			t.Errorf("probes by second: %v, want about 100 in each", seconds)
		}
	})
}
