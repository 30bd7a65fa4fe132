package rpc

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"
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
	f := c.agent(nil, func(cfg *ForwarderConfig) { cfg.Servers, cfg.Hold = servers, patience })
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
	c := newCluster(t, 1)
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
	if status, body := do(t, "GET", serveHTTP(t, f.Proxy())+"/v1/kv/k", ""); status != 200 || body != "at last" || asked.Load() != 2 {
		t.Errorf("%d %q after %d questions", status, body, asked.Load())
	}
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
	ctx, cancel := context.WithCancel(within(t))
	for _, c := range []struct {
		who  string
		ctx  context.Context
		goes func()
	}{{"client", ctx, cancel}, {"agent", within(t), func() { f.Close() }}} {
		ended := serve(c.ctx)
		c.goes()
		select {
		case code := <-ended:
			if code != http.StatusInternalServerError {
				t.Errorf("the %s went: %d", c.who, code)
			}
		case <-time.After(patience):
			t.Fatalf("the %s went, the request did not", c.who)
		}
	}
}

// A request for the leader waits through an election.
func TestProxyFollowsTheLeader(t *testing.T) {
	c := newCluster(t, 2)
	c.serveAll(func(n *node, w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, n.addr) })
	c.lead("127.0.0.1:1") // a dead leader that nobody has noticed yet
	f := c.agent(c.nodes[1], func(cfg *ForwarderConfig) { cfg.Hold = patience })
	served := make(chan string, 1)
	go func() {
		w := httptest.NewRecorder()
		f.ProxyToLeader().ServeHTTP(w, httptest.NewRequest("PUT", "/v1/session/renew/x", nil).WithContext(within(t)))
		served <- w.Body.String()
	}()
	eventually(t, "the dead leader was tried", func() bool { return !f.balancer.healthy("127.0.0.1:1") })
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
	f := c.agent(c.nodes[1], func(cfg *ForwarderConfig) { cfg.Hold, cfg.Attempt = patience, time.Hour })
	served := make(chan string, 1)
	go func() {
		w := httptest.NewRecorder()
		f.ProxyToLeader().ServeHTTP(w, httptest.NewRequest("PUT", "/v1/session/renew/x", strings.NewReader("ignored")).WithContext(within(t)))
		served <- w.Body.String()
	}()
	<-asked
	c.lead("")
	c.lead(c.nodes[2].addr)
	if by := <-served; by != c.nodes[2].addr {
		t.Errorf("served by %q", by)
	}
}

// Older servers send 503, which Patroni takes as the loss of its lock. The proxy changes it to 500.
func TestProxyNeverReturns503(t *testing.T) {
	c := newCluster(t, 1)
	c.serveAll(func(_ *node, w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) })
	if status, _ := do(t, "PUT", serveHTTP(t, c.agent(nil).Proxy())+"/v1/session/renew/x", ""); status != http.StatusInternalServerError {
		t.Errorf("status %d", status)
	}
}
