package rpc

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"muster/catalog/view"
	"muster/contrib/testkit/testwait"
)

// A proxied request of any method waits until a server is known and reachable.
func TestProxyHolds(t *testing.T) {
	c := newCluster(t, 1)
	c.serveAll(func(_ *node, w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.Method) })
	var asked atomic.Int32
	servers := func() []string {
		switch asked.Add(1) {
		case 1:
			return []string{"127.0.0.1:1"} // nobody listens there
		case 2:
			return nil
		}
		return []string{c.nodes[0].addr}
	}
	f := c.agent(nil, func(cfg *ForwarderConfig) { cfg.Servers, cfg.Hold = servers, testwait.Timeout })
	url := serveHTTP(t, f.Proxy())
	for _, method := range []string{"GET", "PUT"} {
		asked.Store(0)
		if status, body := do(t, method, url+"/v1/kv/k", ""); status != 200 || body != method || asked.Load() != 3 {
			t.Errorf("%s: %d %q in round %d", method, status, body, asked.Load())
		}
	}
}

// The hold starts when the server fails, however long the request ran before.
func TestProxyHoldStartsAtFailure(t *testing.T) {
	inVirtualTime(t, 1, func(t *testing.T, c *cluster) {
		const hold = 500 * time.Millisecond
		var asked atomic.Int32
		c.serveAll(func(_ *node, w http.ResponseWriter, r *http.Request) {
			if asked.Add(1) == 1 {
				time.Sleep(hold + 100*time.Millisecond) // a blocking query, which its server never answers
				panic(http.ErrAbortHandler)
			}
			fmt.Fprint(w, "at last")
		})
		f := c.agent(nil, func(cfg *ForwarderConfig) {
			cfg.Servers, cfg.Hold = func() []string { return []string{c.nodes[0].addr} }, hold
		})
		if w := get(f.Proxy(), "/v1/kv/k"); w.Code != 200 || w.Body.String() != "at last" || asked.Load() != 2 {
			t.Errorf("%d %q after %d requests", w.Code, w.Body, asked.Load())
		}
	})
}

// The hold ends at its timeout, when the client disconnects, and when the agent closes.
func TestProxyHoldEnds(t *testing.T) {
	c := newCluster(t, 1)
	nobody := func(hold time.Duration) func(*ForwarderConfig) {
		return func(cfg *ForwarderConfig) {
			cfg.Servers, cfg.Hold = func() []string { return nil }, hold
		}
	}
	if status, body := do(t, "GET", serveHTTP(t, c.agent(nil, nobody(100*time.Millisecond)).Proxy())+"/v1/kv/k", ""); status != 500 || body != "no server is known\n" {
		t.Errorf("when the wait is over: %d %q", status, body)
	}
	f := c.agent(nil, nobody(time.Hour))
	serve := func(ctx context.Context) <-chan int {
		ended := make(chan int, 1)
		go func() {
			w := httptest.NewRecorder()
			f.Proxy().ServeHTTP(w, httptest.NewRequest("GET", "/v1/kv/k", nil).WithContext(ctx))
			ended <- w.Code
		}()
		return ended
	}
	ctx, cancel := context.WithCancel(testwait.Context(t))
	for _, c := range []struct {
		who  string
		ctx  context.Context
		goes func()
	}{{"client", ctx, cancel}, {"agent", testwait.Context(t), func() { f.Close() }}} {
		ended := serve(c.ctx)
		c.goes()
		select {
		case code := <-ended:
			if code != http.StatusInternalServerError {
				t.Errorf("the %s stopped: %d", c.who, code)
			}
		case <-time.After(testwait.Timeout):
			t.Fatalf("the %s stopped, but the request did not end", c.who)
		}
	}
}

// A request for the leader waits through an election.
func TestProxyFollowsTheLeader(t *testing.T) {
	c := newCluster(t, 2)
	c.serveAll(func(n *node, w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, n.addr) })
	c.lead("127.0.0.1:1") // a dead leader that nobody has noticed yet
	f := c.agent(c.nodes[1], func(cfg *ForwarderConfig) { cfg.Hold = testwait.Timeout })
	served := make(chan string, 1)
	go func() {
		w := httptest.NewRecorder()
		f.ProxyToLeader().ServeHTTP(w, httptest.NewRequest("PUT", "/v1/session/renew/x", nil).WithContext(testwait.Context(t)))
		served <- w.Body.String()
	}()
	testwait.Until(t, "the dead leader was tried", func() bool { return !f.balancer.healthy("127.0.0.1:1") })
	c.lead("")
	c.lead(c.nodes[0].addr)
	if by := <-served; by != c.nodes[0].addr {
		t.Errorf("served by %q", by)
	}
}

// A leader on a dead host never answers. Renewals move to the next leader.
func TestRenewalsOutliveTheLeader(t *testing.T) {
	c := newCluster(t, 3)
	asked := make(chan struct{})
	c.serveAll(func(n *node, w http.ResponseWriter, r *http.Request) {
		if n == c.nodes[0] {
			close(asked)
			<-r.Context().Done()
			return
		}
		fmt.Fprint(w, n.addr)
	})
	f := c.agent(c.nodes[1], func(cfg *ForwarderConfig) { cfg.Hold, cfg.Attempt = testwait.Timeout, time.Hour })
	served := make(chan string, 1)
	go func() {
		w := httptest.NewRecorder()
		f.ProxyToLeader().ServeHTTP(w, httptest.NewRequest("PUT", "/v1/session/renew/x", strings.NewReader("ignored")).WithContext(testwait.Context(t)))
		served <- w.Body.String()
	}()
	<-asked
	c.lead("")
	c.lead(c.nodes[2].addr)
	if by := <-served; by != c.nodes[2].addr {
		t.Errorf("served by %q", by)
	}
}

// twoDatacenters starts three servers in dc1 and one in "us". cut disconnects a server of dc1 from "us".
func twoDatacenters(t *testing.T) (dc1, us *cluster, cut []*atomic.Bool) {
	dc1, us = newCluster(t, 3), newCluster(t, 1)
	for _, n := range dc1.nodes {
		lost := &atomic.Bool{}
		cut = append(cut, lost)
		n.relay = dc1.agent(n, func(cfg *ForwarderConfig) {
			cfg.Node = n.addr
			cfg.Remote = func(string) []string { return us.Peers() }
			cfg.Dial = func(ctx context.Context, dc, addr string) (net.Conn, error) {
				if dc == "us" && lost.Load() {
					return nil, errCut
				}
				return dc1.dial(ctx, dc, addr)
			}
		})
	}
	for _, n := range slices.Concat(dc1.nodes, us.nodes) {
		n.server.cfg.Feed = func(string) (view.Source, bool) { s, _ := n.feed("dc1"); return s, true }
	}
	return dc1, us, cut
}

// A server that cannot reach another datacenter asks each of its peers at most once.
func TestProxyViaPeer(t *testing.T) {
	for _, tc := range []struct {
		name   string
		cut    []int
		status int
		asked  []int // the maximum number of requests that each server of dc1 gets from a peer
	}{
		{"all have a way", nil, 200, []int{0, 0, 0}},
		{"one has none", []int{0}, 200, []int{0, 1, 1}},
		{"one has a way", []int{0, 1}, 200, []int{0, 1, 1}},
		{"nobody has one", []int{0, 1, 2}, 500, []int{0, 1, 1}},
	} {
		for _, method := range []string{"GET", "PUT"} {
			t.Run(tc.name+" "+method, func(t *testing.T) {
				dc1, us, cut := twoDatacenters(t)
				us.serveAll(func(_ *node, w http.ResponseWriter, r *http.Request) {
					body, _ := io.ReadAll(r.Body)
					fmt.Fprintf(w, "us has %q %q", body, r.Header.Get(viaPeerHeader))
				})
				var mu sync.Mutex
				asked := make([]int, 3)
				dc1.serveAll(func(n *node, w http.ResponseWriter, r *http.Request) {
					mu.Lock()
					asked[slices.Index(dc1.nodes, n)]++
					mu.Unlock()
					if r.Header.Get(passedHeader) != passedToServer {
						t.Errorf("passed to %q", r.Header.Get(passedHeader))
					}
					n.relay.ProxyTo("us", us.Peers).ServeHTTP(w, r)
				})
				for _, i := range tc.cut {
					cut[i].Store(true)
				}
				body := ""
				if method == "PUT" {
					body = "value"
				}
				status, text := do(t, method, serveHTTP(t, dc1.nodes[0].relay.ProxyTo("us", us.Peers))+"/v1/kv/k", body)
				want := fmt.Sprintf("us has %q %q", body, "")
				if tc.status != 200 {
					want = noDatacenter + "\n"
				}
				if status != tc.status || text != want {
					t.Errorf("%d %q, want %d %q", status, text, tc.status, want)
				}
				for i, limit := range tc.asked {
					if asked[i] > limit {
						t.Errorf("the servers were asked %v times, want %v at most", asked, tc.asked)
					}
				}
			})
		}
	}
}

// A server follows another datacenter through a peer with a direct feed, and later returns to a direct feed.
func TestFeedViaPeer(t *testing.T) {
	dc1, us, cut := twoDatacenters(t)
	one, two := dc1.nodes[0].relay, dc1.nodes[1].relay
	cut[0].Store(true)
	if _, err := one.Feed(t.Context(), "us", 0, false); err == nil {
		t.Fatal("fed, though no neighbour is")
	}
	direct := open(t, two, "us")
	defer direct.Close()
	around := open(t, one, "us")
	defer around.Close()
	if around.Server() != dc1.nodes[1].addr || !around.viaPeer || one.feeds.isDirect("us") || !two.feeds.isDirect("us") {
		t.Fatalf("fed by %s, which is %v", around.Server(), around.viaPeer)
	}
	cut[2].Store(true)
	if third, err := dc1.nodes[2].relay.feeds.openFirst(t.Context(), feedSource{servers: []string{dc1.nodes[0].addr}, viaPeer: true}, "us", 0, false); err == nil {
		third.Close()
		t.Error("fed by a neighbour that is fed by another")
	}
	if around.moveToDirect(t.Context(), one, "us") {
		t.Error("moved to the direct path although it is down")
	}
	cut[0].Store(false)
	testwait.Until(t, "the switch to a direct feed", func() bool { return around.moveToDirect(t.Context(), one, "us") })
	around.Close()
	back := open(t, one, "us")
	defer back.Close()
	if back.Server() != us.nodes[0].addr || !one.feeds.isDirect("us") {
		t.Errorf("fed by %s", back.Server())
	}
	one.Refollow("us")
	if _, err := io.Copy(io.Discard, back); err == nil || !back.moved.Load() {
		t.Errorf("the stream continues on the same server: %v", err)
	}
}

// Peek returns a server's greeting.
func TestPeek(t *testing.T) {
	c := newCluster(t, 1)
	f := c.agent(nil)
	if _, err := f.Apply(testwait.Context(t), register("n1")); err != nil {
		t.Fatal(err)
	}
	g, err := f.Peek(t.Context(), "dc1", c.nodes[0].addr)
	if err != nil || g.Index != 1 || g.Leader != c.nodes[0].addr {
		t.Errorf("%+v, %v", g, err)
	}
	c.nodes[0].ready.Store(false)
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	if g, err := f.Peek(ctx, "dc1", c.nodes[0].addr); err == nil {
		t.Errorf("one that is being loaded says %+v", g)
	}
}

func TestBlockingQueryMovesWithTheRestOfItsWait(t *testing.T) {
	inVirtualTime(t, 2, func(t *testing.T, c *cluster) {
		var asked atomic.Int32
		c.serveAll(func(_ *node, w http.ResponseWriter, r *http.Request) {
			if asked.Add(1) == 1 { // this server stops
				time.Sleep(40 * time.Second)
				w.Header().Set(behindHeader, "1")
				w.WriteHeader(http.StatusInternalServerError)
				return
			}
			fmt.Fprint(w, r.URL.RawQuery)
		})

		w := get(c.agent(nil).Proxy(), "/v1/kv/k?index=7&wait=1m")
		if want := "index=7&wait=20s"; w.Code != 200 || w.Body.String() != want {
			t.Errorf("got %d %q, want %q", w.Code, w.Body, want)
		}
	})
}
