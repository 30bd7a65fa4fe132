package upstream

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

var (
	company = says(10*ms, "10.1.1.1")
	public  = says(ms, "198.51.100.1").except("db.", ms, "NXDOMAIN")
	silent  = says(0, "")
)

// TestSequential checks that a later upstream answers only after the earlier ones have failed.
func TestSequential(t *testing.T) {
	for name, c := range map[string]struct {
		servers []server
		want    string
	}{
		"the first answers":      {[]server{company, public}, "10.1.1.1 ttl 100 in 10ms"},
		"the first is slow":      {[]server{says(1900*ms, "10.1.1.1"), public}, "10.1.1.1 ttl 100 in 1.9s"},
		"the first denies":       {[]server{public, company}, "NXDOMAIN ttl 100 in 1ms"},
		"the first refuses":      {[]server{says(5*ms, "REFUSED"), nil, company}, "10.1.1.1 ttl 30 in 15ms"},
		"the first is silent":    {[]server{silent, public}, "NXDOMAIN ttl 5 in 2.001s"},
		"a part beats a denial":  {[]server{says(ms, "10.1.1.1 tc"), public}, "10.1.1.1 ttl 100 tc in 2ms"},
		"the whole beats a part": {[]server{says(ms, "10.2.2.2 tc"), company}, "10.1.1.1 ttl 30 in 11ms"},
		"all fail": {[]server{says(ms, "SERVFAIL"), nil, silent},
			"recursor 192.0.2.1:53: says SERVFAIL; recursor 192.0.2.2:53: connection refused; recursor 192.0.2.3:53: no reply in 2s in 2.001s"},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, defaults(len(c.servers)), c.servers, func(s *stage) { s.want("db.corp.", c.want) })
		})
	}
}

// TestTroubleWithOtherNames checks that the first upstream keeps its place, whatever it does with some names.
func TestTroubleWithOtherNames(t *testing.T) {
	for name, first := range map[string]server{
		"slow": company.except("far", 1500*ms, "10.2.2.2"), "REFUSED": company.except("far", 0, "REFUSED"),
		"SERVFAIL": company.except("far", 0, "SERVFAIL"), "no reply": company.except("far", 0, ""),
	} {
		t.Run(name, func(t *testing.T) {
			play(t, defaults(2), []server{first, public}, func(s *stage) {
				for i := range 5 {
					s.answer(s.t.Context(), fmt.Sprintf("far%d.example.", i), netip.Addr{})
				}
				s.queries()
				s.want("db.corp.", "10.1.1.1 ttl 100 in 10ms")
				s.wantQueries("1 db.corp.")
			})
		})
	}
}

// TestBrokenUplink checks that an upstream keeps its internal names while it is silent for all outside names.
func TestBrokenUplink(t *testing.T) {
	for _, localhost := range []string{"127.0.0.1", "REFUSED"} {
		for _, before := range [][]string{nil, {"www.example."}} {
			play(t, defaults(2), []server{company, public}, func(s *stage) {
				for _, name := range before {
					s.want(name, "10.1.1.1 ttl 100 in 10ms")
				}
				s.set(1, silent.except("db.", 10*ms, "10.1.1.1").except("localhost.", ms, localhost))
				s.want("far.example.", "198.51.100.1 ttl 30 in 2.001s")
				s.want("db.corp.", "10.1.1.1 ttl 100 in 10ms")
				time.Sleep(5 * time.Second)
				s.want("db.lab.", "10.1.1.1 ttl 100 in 10ms")
			})
		}
	}
}

// TestLostPackets checks that a lost query is sent to the same upstream again, not to the next.
func TestLostPackets(t *testing.T) {
	var lose atomic.Int32
	lossy := func(name string) (time.Duration, string) {
		if strings.HasPrefix(name, "db.") && lose.Add(-1) >= 0 {
			return 0, ""
		}
		return company(name)
	}
	play(t, defaults(2), []server{lossy, public}, func(s *stage) {
		s.want("www.corp.", "10.1.1.1 ttl 100 in 10ms")
		lose.Store(1)
		s.want("db.one.", "10.1.1.1 ttl 100 in 60ms")
		lose.Store(2)
		s.want("db.two.", "10.1.1.1 ttl 100 in 1.01s")
	})
}

// TestFailoverAndBack checks that only the first query waits for an upstream that is down, and that its return is
// noticed without any query and removes what was cached in its place.
func TestFailoverAndBack(t *testing.T) {
	for name, c := range map[string]struct {
		down  server
		first string
	}{"silent": {silent, "2.001s"}, "closed": {nil, "1ms"}} {
		t.Run(name, func(t *testing.T) {
			play(t, defaults(2), []server{company, public}, func(s *stage) {
				s.want("old.corp.", "10.1.1.1 ttl 100 in 10ms")
				s.set(1, c.down)
				s.want("db.corp.", "NXDOMAIN ttl 5 in "+c.first)
				s.want("www.corp.", "198.51.100.1 ttl 30 in 1ms")
				s.set(1, company)
				time.Sleep(1100 * ms)
				s.queries()
				s.want("db.corp.", "10.1.1.1 ttl 100 in 10ms")
				s.want("www.corp.", "10.1.1.1 ttl 100 in 10ms")
				s.answer(s.t.Context(), "old.corp.", netip.Addr{})
				s.wantQueries("1 db.corp., 1 www.corp.")
			})
		})
	}
}

// TestReturnOfSimpleServer uses an upstream that ignores all names but its own, and so seems down after another.
func TestReturnOfSimpleServer(t *testing.T) {
	play(t, defaults(2), []server{silent.except("db.", ms, "10.1.1.1"), public}, func(s *stage) {
		s.want("www.example.", "198.51.100.1 ttl 30 in 2.001s")
		s.want("db.corp.", "NXDOMAIN ttl 5 in 1ms")
		time.Sleep(4500 * ms)
		s.want("db.corp.", "10.1.1.1 ttl 100 in 1ms")
	})
}

// TestRandom checks that equals share the queries, and that a silent one delays only a few, and those only a little.
func TestRandom(t *testing.T) {
	cfg := defaults(2)
	cfg.Random = true
	play(t, cfg, []server{company, company}, func(s *stage) {
		for i := range 200 {
			s.want(fmt.Sprintf("a%d.", i), "10.1.1.1 ttl 100 in 10ms")
		}
		if n := len(slices.DeleteFunc(s.queries(), func(q string) bool { return q[0] == '1' })); n < 40 || n > 160 { // by chance: under 10^-15
			t.Errorf("the second got %d of 200 queries", n)
		}
		s.set(1, silent)
		took := map[string]int{}
		for i := range 400 {
			took[s.answer(s.t.Context(), fmt.Sprintf("b%d.", i), netip.Addr{})]++
			time.Sleep(200 * ms)
		}
		if late := took["10.1.1.1 ttl 100 in 60ms"]; late == 0 || late > 12 || late+took["10.1.1.1 ttl 100 in 10ms"] != 400 {
			t.Errorf("answers: %v", took)
		}
	})
}

// TestOverloadedUpstream checks that second queries stay rare when all replies are late.
func TestOverloadedUpstream(t *testing.T) {
	play(t, defaults(1), []server{company.except("slow", 900*ms, "10.1.1.1")}, func(s *stage) {
		s.want("www.corp.", "10.1.1.1 ttl 100 in 10ms")
		s.queries()
		const questions = 1000
		var wg sync.WaitGroup
		for i := range questions {
			wg.Go(func() { s.want(fmt.Sprintf("slow%d.", i), "10.1.1.1 ttl 100 in 900ms") })
		}
		wg.Wait()
		if extra := len(s.queries()) - questions; extra != hedgeBurst {
			t.Errorf("%d second queries for %d questions", extra, questions)
		}
	})
}

// TestLoop uses an upstream that sends reverse names back. Like dnsmasq, it may hold our query back because the client's
// equal one is outstanding.
func TestLoop(t *testing.T) {
	const name = "1.0.0.10.in-addr.arpa."
	for title, holdsBack := range map[string]bool{"sends the query back": false, "holds the query back": true} {
		t.Run(title, func(t *testing.T) {
			play(t, defaults(1), nil, func(s *stage) {
				itself := netip.MustParseAddrPort(addr(1)).Addr()
				s.set(1, func(asked string) (time.Duration, string) {
					switch {
					case !strings.HasSuffix(asked, ".arpa."):
						return company(asked)
					case asked != name || !holdsBack:
						s.answer(s.t.Context(), asked, itself)
					}
					return 0, ""
				})
				s.want("www.corp.", "10.1.1.1 ttl 100 in 10ms")
				client := netip.MustParseAddr("10.0.0.1")
				if holdsBack {
					client = itself
				}
				for range 2 * probeBurst {
					const want = "recursor 192.0.2.1:53: forwarding loop: it sends this name back to muster in 50ms"
					if got := s.answer(s.t.Context(), name, client); got != want {
						s.t.Fatalf("%s, want %s", got, want)
					}
					time.Sleep(2 * failureTTL) // the repeated query comes back too, and its failure may be cached later
				}
				if s.routes.Load().ruleFor([]byte{0}).allDown() {
					t.Error("a loop for some names marked the upstream down")
				}
			})
		})
	}
}

// TestSlowIsNoLoop checks that late replies to a client on the upstream's host arrive, and cause only a few probes.
func TestSlowIsNoLoop(t *testing.T) {
	play(t, defaults(1), []server{company.except("slow", 300*ms, "10.1.1.1")}, func(s *stage) {
		for i := range 30 {
			for k := range 20 { // keeps the usual reply time low
				s.want(fmt.Sprintf("fast%d-%d.", i, k), "10.1.1.1 ttl 100 in 10ms")
			}
			if got := s.answer(s.t.Context(), fmt.Sprintf("slow%d.", i), netip.MustParseAddr("192.0.2.1")); got != "10.1.1.1 ttl 100 in 300ms" {
				t.Error(got)
			}
		}
		if n := strings.Count(strings.Join(s.queries(), " "), probePrefix); n == 0 || n > probeBurst {
			t.Errorf("%d probes", n)
		}
	})
}
