package rpc

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog/command"
	"muster/consensus/rpc/internal/calls"
)

// clientScene is a client whose own server is a follower. Servers answer with their role, the way of the request, and
// whether they have the key k.
type clientScene struct {
	*cluster
	f                  *Forwarder
	proxy              http.Handler
	own, leader, third *node
}

func withClient(t *testing.T, name string, test func(*testing.T, *clientScene)) {
	t.Run(name, func(t *testing.T) {
		inVirtualTime(t, 3, func(t *testing.T, c *cluster) {
			if _, err := c.nodes[0].append(register("web1")); err != nil {
				t.Fatal(err)
			}
			f, _ := c.clientWithCopy()
			ranked := c.ranked(f)
			s := &clientScene{c, f, f.ProxyForClient(), ranked[0], ranked[1], ranked[2]}
			c.lead(s.leader.addr)
			c.serveAll(func(n *node, w http.ResponseWriter, r *http.Request) {
				w.Header().Set("X-Consul-Index", fmt.Sprint(n.state.Applied()))
				fmt.Fprint(w, map[*node]string{s.own: "own", s.leader: "leader", s.third: "third"}[n])
				if r.Header.Get(shortHeader) != "" {
					fmt.Fprint(w, ", short")
				}
				if pair, _ := n.state.Snapshot().Pair("k"); pair != nil {
					fmt.Fprint(w, ", with k")
				}
			})
			test(t, s)
		})
	})
}

// expect checks the answer to "METHOD TARGET", and its time.
func (s *clientScene) expect(request, want string, takes time.Duration) {
	s.t.Helper()
	method, target, _ := strings.Cut(request, " ")
	w, began := httptest.NewRecorder(), time.Now()
	s.proxy.ServeHTTP(w, httptest.NewRequest(method, target, nil))
	if w.Body.String() != want || time.Since(began) != takes {
		s.t.Errorf("%s: %q after %v, want %q after %v", request, w.Body, time.Since(began), want, takes)
	}
}

// write sets the key k, which must not wait for the client's own server.
func (s *clientScene) write() {
	s.t.Helper()
	began := time.Now()
	if _, err := s.f.Apply(s.t.Context(), set("k")); err != nil || time.Since(began) > 0 {
		s.t.Errorf("write after %v: %v", time.Since(began), err)
	}
}

func TestWhoAnswersAClient(t *testing.T) {
	for request, want := range map[string]string{
		"GET /v1/kv/k":               "leader, short",
		"GET /v1/kv/k?consistent":    "leader, short",
		"GET /v1/kv/k?dc=DC1":        "leader, short",
		"GET /v1/session/info/id":    "leader, short",
		"PUT /v1/session/renew/id":   "leader, short",
		"GET /v1/kv/k?stale":         "own, short",
		"GET /v1/kv/k?index=1":       "own",
		"GET /v1/kv/k?recurse":       "own",
		"GET /v1/kv/k?keys&stale":    "own",
		"GET /v1/kv/k?dc=dc2":        "own",
		"GET /v1/session/list":       "own",
		"PUT /v1/session/destroy/id": "own",
	} {
		withClient(t, request, func(_ *testing.T, s *clientScene) { s.expect(request, want, 0) })
	}
}

func TestStaleReadNeverGoesBack(t *testing.T) {
	const lag = 30 * time.Millisecond
	for name, before := range map[string]func(*clientScene){
		"own write": (*clientScene).write,
		"own write at an earlier leader": func(s *clientScene) {
			s.write()
			s.leader.die()
			s.lead(s.third.addr)
		},
		"own write, and then no leader": func(s *clientScene) {
			s.write()
			s.lead("")
		},
		"read at the leader": func(s *clientScene) {
			s.leader.append(set("k"))
			s.expect("GET /v1/kv/k", "leader, short, with k", 0)
		},
	} {
		for params, want := range map[string]string{"?stale": "own, short, with k", "?stale&recurse": "own, with k"} {
			withClient(t, name+params, func(_ *testing.T, s *clientScene) {
				s.own.lags.Store(true)
				before(s)
				time.AfterFunc(lag, s.own.stopLagging)
				s.expect("GET /v1/kv/k"+params, want, lag)
			})
		}
	}
	withClient(t, "the feed has left the preferred server", func(_ *testing.T, s *clientScene) {
		s.own.lags.Store(true)
		s.own.ln.cut()
		time.Sleep(2 * avoidFor)
		s.write()
		s.expect("GET /v1/kv/k?stale&recurse", "leader, with k", 0)
	})
}

func TestStaleReadWithoutAMajority(t *testing.T) {
	withClient(t, "waits only once", func(_ *testing.T, s *clientScene) {
		s.own.lags.Store(true)
		s.write()
		s.leader.die()
		s.third.die()
		s.lead("")
		s.expect("GET /v1/kv/k?stale", "own, short", writeVisibleTimeout)
		s.expect("GET /v1/kv/k?stale", "own, short", 0)
	})
}

// The feed may never reach a shown index, for example if the leader dies before it announces the commit.
func TestStaleReadsOfAnImpatientProgram(t *testing.T) {
	withClient(t, "succeed after one wait", func(t *testing.T, s *clientScene) {
		s.own.lags.Store(true)
		s.write()
		ctx, cancel := context.WithTimeout(t.Context(), writeVisibleTimeout/2)
		defer cancel()
		go s.proxy.ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, http.MethodGet, "/v1/kv/k?stale", nil))
		time.Sleep(writeVisibleTimeout)
		synctest.Wait()
		s.expect("GET /v1/kv/k?stale", "leader, short, with k", 0)
	})
}

// The client's own server is cut off from its peers, and the client reaches all servers.
func TestOwnServerIsCutOff(t *testing.T) {
	missWrite := func(s *clientScene) {
		s.own.lags.Store(true)
		s.write()
		s.expect("GET /v1/kv/k?stale", "leader, short, with k", writeVisibleTimeout)
	}

	withClient(t, "stale reads go to the leader until the copy catches up", func(t *testing.T, s *clientScene) {
		missWrite(s)
		s.expect("GET /v1/kv/k?stale&recurse", "leader, with k", 0)
		if !s.f.LacksOwnWrite(t.Context()) {
			t.Error("the copy would answer stale reads of the catalog")
		}

		s.own.stopLagging()
		time.Sleep(time.Second)
		s.expect("GET /v1/kv/k?stale", "own, short, with k", 0)
		if s.f.LacksOwnWrite(t.Context()) {
			t.Error("the copy does not answer again")
		}
	})
	withClient(t, "the relay of a write is not taken for the leader", func(t *testing.T, s *clientScene) {
		s.own.lags.Store(true)
		s.third.lags.Store(true)
		if _, eff, err := s.f.forward(t.Context(), s.third.addr, true, &write{command: set("k"), origin: s.f.origin}); eff != effectFinal {
			t.Fatal(err)
		}
		s.expect("GET /v1/kv/k?stale", "leader, short, with k", writeVisibleTimeout)
	})
	withClient(t, "other reads avoid that server", func(_ *testing.T, s *clientScene) {
		missWrite(s)
		s.expect("GET /v1/kv/k?recurse", "leader, with k", 0)
	})
	withClient(t, "also once the feed has left it", func(_ *testing.T, s *clientScene) {
		s.own.lags.Store(true)
		s.own.ln.cut()
		time.Sleep(2 * avoidFor)
		s.expect("GET /v1/status/leader", "leader", 0)
		s.expect("GET /v1/kv/k?recurse", "leader", 0)
	})
	withClient(t, "a frozen leader delays one stale read", func(t *testing.T, s *clientScene) {
		missWrite(s)
		t.Cleanup(s.leader.ln.freeze())
		s.expect("GET /v1/kv/k?stale", "own, short", connectTimeout)
		s.expect("GET /v1/kv/k?stale", "own, short", 0)
	})
	withClient(t, "a write of keys alone leaves the catalog to the copy", func(t *testing.T, s *clientScene) {
		s.own.lags.Store(true)
		s.write()
		if s.f.LacksOwnWrite(t.Context()) {
			t.Error("a server would answer stale reads of the catalog")
		}
	})
}

func TestShortcutFails(t *testing.T) {
	answers := func(status int) func(*clientScene) {
		return func(s *clientScene) {
			s.leader.serves(func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "no", status) })
		}
	}
	for _, tc := range []struct {
		name  string
		fault func(*clientScene)
		takes time.Duration
	}{
		{"dead leader", func(s *clientScene) { s.leader.die() }, 0},
		{"frozen leader", func(s *clientScene) { s.t.Cleanup(s.leader.ln.freeze()) }, shortcutTimeout},
		{"leader without a majority", answers(http.StatusInternalServerError), 0},
		{"large value", answers(http.StatusSeeOther), 0},
	} {
		withClient(t, tc.name, func(_ *testing.T, s *clientScene) {
			s.expect("GET /v1/kv/k", "leader, short", 0)
			tc.fault(s)
			s.expect("GET /v1/kv/k", "own", tc.takes)
			s.expect("PUT /v1/session/renew/id", "own", 0)
			s.lead(s.third.addr)
			s.expect("GET /v1/kv/k", "third, short", 0)
		})
	}
}

// The client's own server tells it who leads. If that server knows no leader, it may be the only one that does not.
func TestClientWithoutALeader(t *testing.T) {
	withClient(t, "asks another server", func(_ *testing.T, s *clientScene) {
		s.lead("")
		s.expect("GET /v1/kv/k", "leader", 0) // the second in the client's order
		s.expect("GET /v1/kv/k?stale", "own, short", 0)

		s.lead(s.third.addr)
		s.expect("GET /v1/kv/k", "third, short", 0)
		s.expect("GET /v1/kv/k?recurse", "own", 0)
	})
}

func TestFrozenLeader(t *testing.T) {
	withClient(t, "is also the preferred server", func(t *testing.T, s *clientScene) {
		s.lead(s.own.addr)
		s.expect("GET /v1/kv/k", "own, short", 0)
		defer s.own.ln.freeze()()
		s.expect("GET /v1/kv/k", "leader", shortcutTimeout)
	})
	withClient(t, "is replaced without a signal", func(t *testing.T, s *clientScene) {
		s.f = s.agent(nil, func(cfg *ForwarderConfig) {
			cfg.Leader = func() (string, <-chan struct{}) { return s.Leader(), nil }
		})
		s.write()
		defer s.leader.ln.freeze()()
		began := time.Now()
		time.AfterFunc(time.Second, func() { s.lead(s.third.addr) })
		if _, err := s.f.Apply(t.Context(), set("k")); err != nil || time.Since(began) > time.Second+leaderRecheck+maxPause {
			t.Errorf("write after %v: %v", time.Since(began), err)
		}
	})
}

func TestShortCallsCarryNothingLong(t *testing.T) {
	for _, target := range []string{"/v1/snapshot", "/v1/kv/?recurse", "/v1/agent/self", pathFeed + "?since=0", pathCalls} {
		withClient(t, target, func(t *testing.T, s *clientScene) {
			_, _, err := s.f.calls.do(t.Context(), s.leader.addr, calls.Request{Method: http.MethodGet, Target: target})
			if !errors.Is(err, calls.ErrDeclined) {
				t.Errorf("error: %v", err)
			}
		})
	}
	for verb, want := range map[string]bool{"set": true, "cas": true, "get": false, "get-tree": false} {
		if got := hasShortResult(wrapOnce(txn(command.TxnKV{Verb: verb}), 0)); got != want {
			t.Errorf("the result of %s is short: %v", verb, got)
		}
	}
}

func TestOnlyAServerWaitsForTheCommitOfAKey(t *testing.T) {
	inVirtualTime(t, 2, func(t *testing.T, c *cluster) {
		for want, f := range []*Forwarder{c.agent(nil), c.nodes[1].relay} {
			_, err := f.Apply(t.Context(), set("k"))
			if got := c.nodes[0].announced.Load(); err != nil || got != int64(want) {
				t.Errorf("%d commits are announced, want %d: %v", got, want, err)
			}
		}
	})
}
