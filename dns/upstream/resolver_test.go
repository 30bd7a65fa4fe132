package upstream

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"
)

// TestStale lets an answer expire, and then changes the upstream.
func TestStale(t *testing.T) {
	const refused = "recursor 192.0.2.1:53: connection refused in 0s"
	for name, c := range map[string]struct {
		name          string
		age, maxStale time.Duration
		then          server
		first, second string
	}{
		"it answers":    {"www.", time.Hour, 2 * time.Hour, company, "10.1.1.1 ttl 100 in 10ms", "10.1.1.1 ttl 99 in 0s"},
		"it denies":     {"www.", time.Hour, 2 * time.Hour, says(ms, "NXDOMAIN"), "NXDOMAIN ttl 100 in 1ms", "NXDOMAIN ttl 99 in 0s"},
		"it is closed":  {"www.", time.Hour, 2 * time.Hour, nil, "198.51.100.1 ttl 30 stale in 0s", "198.51.100.1 ttl 30 stale in 0s"},
		"it is silent":  {"www.", time.Hour, 2 * time.Hour, silent, "198.51.100.1 ttl 30 stale in 1.8s", "198.51.100.1 ttl 30 stale in 0s"},
		"it fails":      {"www.", time.Hour, 2 * time.Hour, says(ms, "SERVFAIL"), "198.51.100.1 ttl 30 stale in 1ms", "198.51.100.1 ttl 30 stale in 0s"},
		"it is slow":    {"www.", time.Hour, 2 * time.Hour, says(1900*ms, "10.1.1.1"), "198.51.100.1 ttl 30 stale in 1.8s", "10.1.1.1 ttl 98 in 0s"},
		"a denial":      {"db.", time.Hour, 2 * time.Hour, nil, "NXDOMAIN ttl 30 stale in 0s", "NXDOMAIN ttl 30 stale in 0s"},
		"too old":       {"www.", 3 * time.Hour, 2 * time.Hour, nil, refused, refused},
		"it is not set": {"www.", 100 * time.Second, 0, nil, refused, refused},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := defaults(1)
			cfg.MaxStale = c.maxStale
			play(t, cfg, []server{public}, func(s *stage) {
				s.answer(s.t.Context(), c.name, netip.Addr{})
				time.Sleep(c.age)
				s.set(1, c.then)
				s.want(c.name, c.first)
				time.Sleep(500 * ms)
				s.want(c.name, c.second)
			})
		})
	}
}

// TestStaleEnds checks that expired answers end when the upstream is back, and that a denial from a failover is never
// used past its TTL.
func TestStaleEnds(t *testing.T) {
	play(t, defaults(2), []server{nil, public}, func(s *stage) {
		s.want("www.", "198.51.100.1 ttl 30 in 1ms")
		s.want("db.", "NXDOMAIN ttl 5 in 1ms")
		s.set(2, nil)
		time.Sleep(time.Minute)
		s.want("www.", "198.51.100.1 ttl 30 stale in 0s")
		s.want("db.", "recursor 192.0.2.1:53: connection refused; recursor 192.0.2.2:53: connection refused in 0s")
		s.set(1, company)
		time.Sleep(1100 * ms)
		s.want("www.", "10.1.1.1 ttl 100 in 10ms")
		s.want("db.", "10.1.1.1 ttl 100 in 10ms")
	})
}

// TestRefresh checks that a name in use never waits for the upstream again, and that others are left to expire.
func TestRefresh(t *testing.T) {
	play(t, defaults(2), []server{company, public}, func(s *stage) {
		s.want("db.", "10.1.1.1 ttl 100 in 10ms")
		s.want("unused.", "10.1.1.1 ttl 100 in 10ms")
		s.queries()
		time.Sleep(89 * time.Second)
		s.want("db.", "10.1.1.1 ttl 10 in 0s")
		s.wantQueries("none")
		time.Sleep(time.Second)
		s.want("db.", "10.1.1.1 ttl 9 in 0s")
		s.want("db.", "10.1.1.1 ttl 9 in 0s")
		time.Sleep(20 * time.Second)
		s.want("db.", "10.1.1.1 ttl 79 in 0s")
		s.wantQueries("1 db.")

		s.set(1, nil) // the second upstream's denial must not cut the answer's life short
		time.Sleep(75 * time.Second)
		s.want("db.", "10.1.1.1 ttl 4 in 0s")
		time.Sleep(time.Second)
		s.want("db.", "10.1.1.1 ttl 3 in 0s")
		s.wantQueries("2 db.")
	})
}

func TestFlush(t *testing.T) {
	names := []string{"corp.example.", "db.corp.example.", "a.b.corp.example.", "xcorp.example.", `a\004corp.example.`, "example."}
	for name, want := range map[string]int{".": 6, "Corp.Example.": 3, "db.corp.example.": 1, "x.db.corp.example.": 0, "corp.": 0} {
		play(t, defaults(1), []server{company}, func(s *stage) {
			askAll := func() int {
				for _, name := range names {
					s.answer(s.t.Context(), name, netip.Addr{})
				}
				return len(s.queries())
			}
			askAll()
			if flushed, err := s.Flush(name); err != nil || flushed != want || askAll() != want {
				t.Errorf("%s: flushed %d, %v; want %d", name, flushed, err, want)
			}
		})
	}
}

// TestFlushOtherNames flushes a reply by a name that is not its question's.
func TestFlushOtherNames(t *testing.T) {
	const alias, address = "alias.t. CNAME t.other.", "t.other. A 192.0.2.1"
	for _, c := range []struct {
		records []string // the first has the question's name
		flush   string
		want    int
	}{
		{[]string{alias, address}, "T.Other.", 1},
		{[]string{alias, address}, "other.", 1},
		{[]string{alias, address}, "x.t.other.", 0},
		{[]string{alias}, "t.other.", 1},
		{[]string{"1.1.1.10.in-addr.arpa. PTR db."}, "10.1.1.1.", 1},
		{[]string{"1.1.1.10.in-addr.arpa. PTR db."}, "10.1.1.2.", 0},
		{[]string{"1." + strings.Repeat("0.", 29) + "d.f.ip6.arpa. PTR db."}, "fd00::1.", 1},
	} {
		play(t, defaults(1), nil, func(s *stage) {
			m := new(dns.Msg)
			for _, text := range c.records {
				rr, err := dns.NewRR(text)
				if err != nil {
					s.t.Fatal(err)
				}
				m.Answer = append(m.Answer, rr)
			}
			name := m.Answer[0].Header().Name
			packed, err := m.SetQuestion(name, dns.TypeA).Pack()
			if err != nil {
				s.t.Fatal(err)
			}
			s.routes.Load().cache.put(string(question(t, name).key()), Reply{msg: packed, ttl: time.Minute}, 0, time.Now(), 0)
			if flushed, err := s.Flush(c.flush); err != nil || flushed != c.want {
				s.t.Errorf("%s of %q: flushed %d, %v; want %d", c.flush, c.records, flushed, err, c.want)
			}
		})
	}
}

// TestFlushInFlight checks that the reply to a query from before a flush or a reload reaches neither the cache nor a later
// client.
func TestFlushInFlight(t *testing.T) {
	for name, flush := range map[string]func(*stage){
		"flush":  func(s *stage) { _, _ = s.Flush(".") },
		"reload": func(s *stage) { s.Reload(defaults(2)) },
	} {
		t.Run(name, func(t *testing.T) {
			play(t, defaults(1), []server{says(100*ms, "10.0.0.9")}, func(s *stage) {
				var wg sync.WaitGroup
				wg.Go(func() { s.want("db.", "10.0.0.9 ttl 100 in 100ms") })
				synctest.Wait()
				s.set(1, company)
				flush(s)
				s.want("db.", "10.1.1.1 ttl 100 in 10ms")
				wg.Wait()
				s.want("db.", "10.1.1.1 ttl 99 in 0s")
			})
		})
	}
}

// TestCanceled checks that a canceled query is neither cached nor held against the upstream.
func TestCanceled(t *testing.T) {
	play(t, defaults(1), []server{silent}, func(s *stage) {
		for range 5 {
			ctx, cancel := context.WithTimeout(s.t.Context(), 500*ms)
			if got := s.answer(ctx, "db.", netip.Addr{}); got != "given up in 500ms" {
				t.Error(got)
			}
			cancel()
		}
		if e := s.Explain(question(t, "db.")); !e.Upstreams[0].DownSince.IsZero() || len(e.Cached) > 0 {
			t.Errorf("%+v", e)
		}
	})
}

// TestStorm sends many equal queries at once, and then repeats one that fails.
func TestStorm(t *testing.T) {
	play(t, defaults(1), []server{company.except("bad.", 0, "SERVFAIL")}, func(s *stage) {
		var wg sync.WaitGroup
		for range 500 {
			wg.Go(func() { s.want("db.", "10.1.1.1 ttl 100 in 10ms") })
		}
		wg.Wait()
		s.wantQueries("1 db.")
		for range 40 {
			s.want("bad.", "recursor 192.0.2.1:53: says SERVFAIL in 0s")
			time.Sleep(failureTTL / 20)
		}
		s.wantQueries("1 bad., 1 bad., 1 bad.") // the first, its retry, and one after failureTTL
	})
}

// TestFlightTakeover checks that a waiter takes over when the first caller gives up.
func TestFlightTakeover(t *testing.T) {
	play(t, defaults(1), []server{says(150*ms, "10.1.1.1")}, func(s *stage) {
		var wg sync.WaitGroup
		for _, patience := range []time.Duration{50 * ms, 10 * ms} {
			ctx, cancel := context.WithTimeout(s.t.Context(), patience)
			defer cancel()
			wg.Go(func() {
				if got := s.answer(ctx, "db.", netip.Addr{}); got != fmt.Sprint("given up in ", patience) {
					t.Error(got)
				}
			})
			synctest.Wait()
		}
		for range 20 {
			wg.Go(func() { s.want("db.", "10.1.1.1 ttl 100 in 200ms") })
		}
		wg.Wait()
		s.wantQueries("1 db., 1 db.")
	})
}

// TestFlightPanic checks that a panic in work does not block the waiters.
func TestFlightPanic(t *testing.T) {
	r := New(defaults(1), Deps{})
	do := func(work func() Reply) (Reply, bool) {
		return r.flights.do(t.Context(), r.routes.Load().newFlight(question(t, "db."), netip.Addr{}), work)
	}
	func() {
		defer func() { _ = recover() }()
		do(func() Reply { panic("bug") })
	}()
	if reply, shared := do(func() Reply { return Reply{ttl: 1} }); shared || reply.ttl != 1 {
		t.Errorf("found %+v, shared %t", reply, shared)
	}
}

// TestRetryAfterFailure checks that the first retry of a stub resolver reaches the upstream.
func TestRetryAfterFailure(t *testing.T) {
	for failure, first := range map[string]server{
		"says SERVFAIL in 1ms": says(ms, "SERVFAIL"), "no reply in 2s in 2s": company.except("db.", 0, ""),
	} {
		play(t, defaults(1), nil, func(s *stage) {
			for range 3 { // failures that are far apart are all first ones
				s.set(1, first)
				s.want("db.", "recursor 192.0.2.1:53: "+failure)
				time.Sleep(5 * time.Second)
			}
			s.want("db.", "recursor 192.0.2.1:53: "+failure)
			s.set(1, company)
			s.want("db.", "10.1.1.1 ttl 100 in 10ms")
		})
	}
}
