package rpc

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/iotest"

	"muster/catalog/api"
	"muster/catalog/command"
	"muster/contrib/testkit/testwait"
)

// serveHTTP serves a handler over HTTP/1.1, as an agent's HTTP API does, and returns its URL.
func serveHTTP(t *testing.T, h http.Handler) string {
	s := httptest.NewServer(h)
	t.Cleanup(s.Close)
	return s.URL
}

// do returns the status and body of a response. The status is 0 if the connection broke.
func do(t *testing.T, method, url, body string) (int, string) {
	t.Helper()
	req, err := http.NewRequestWithContext(testwait.Context(t), method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	if body == "" {
		req.Body = http.NoBody
	}
	resp, err := http.DefaultTransport.(*http.Transport).RoundTrip(req)
	if err != nil {
		t.Log(err)
		return 0, ""
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		return 0, string(text)
	}
	return resp.StatusCode, string(text)
}

// get calls a handler directly, without a network.
func get(h http.Handler, target string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, target, nil))
	return w
}

// ranked returns the servers in the order in which an agent tries them.
func (c *cluster) ranked(f *Forwarder) []*node {
	var out []*node
	for _, addr := range f.balancer.order(c.Peers()) {
		for _, n := range c.nodes {
			if n.addr == addr {
				out = append(out, n)
			}
		}
	}
	return out
}

func (c *cluster) serveAll(h func(n *node, w http.ResponseWriter, r *http.Request)) {
	for _, n := range c.nodes {
		n.serves(func(w http.ResponseWriter, r *http.Request) { h(n, w, r) })
	}
}

// An agent that stops cancels the requests that it has forwarded.
func TestStoppingAgentSaysWhatBecameOfARequest(t *testing.T) {
	for _, want := range []struct{ method, text, errorHeader string }{
		{http.MethodGet, "the agent is stopping\n", ""},
		{http.MethodPut, "the agent is stopping; " + command.ErrOutcomeUnknown.Error() + "\n", string(api.OutcomeUnknown)},
	} {
		c := newCluster(t, 1)
		ctx, stop := context.WithCancel(testwait.Context(t))
		c.serveAll(func(_ *node, _ http.ResponseWriter, r *http.Request) {
			stop()
			<-r.Context().Done()
		})

		w := httptest.NewRecorder()
		c.agent(nil).Proxy().ServeHTTP(w, httptest.NewRequestWithContext(ctx, want.method, "/v1/kv/a", nil))

		header := w.Header().Get(api.ErrorHeader)
		if w.Code != http.StatusInternalServerError || w.Body.String() != want.text || header != want.errorHeader {
			t.Errorf("%s: got %d %q with %q, want 500 %q with %q", want.method, w.Code, w.Body, header, want.text, want.errorHeader)
		}
	}
}

func TestProxyPassesRequests(t *testing.T) {
	c := newCluster(t, 2)
	f := c.agent(nil)
	c.serveAll(func(n *node, w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		w.Header().Set("X-Consul-Index", "7")
		w.Header().Set("X-Host-Seen", r.Host)
		for name := range r.Header {
			w.Header().Add("X-Seen", name)
		}
		if strings.HasPrefix(r.URL.Path, "/v1/kv/missing") {
			w.WriteHeader(http.StatusNotFound)
		}
		io.WriteString(w, r.Method+" "+r.RequestURI+" "+string(body))
	})
	url := serveHTTP(t, f.Proxy())
	for _, tc := range []struct {
		method, uri, body string
		status            int
	}{
		{"GET", "/v1/kv/a//b/../c?stale&index=4", "", 200},
		{"GET", "/v1/kv/a%2Fb?raw", "", 200},
		{"PUT", "/v1/kv/a?cas=0", "value", 200},
		{"DELETE", "/v1/kv/a", "", 200},
		{"GET", "/v1/kv/missing", "", 404},
	} {
		status, body := do(t, tc.method, url+tc.uri, tc.body)
		if want := tc.method + " " + tc.uri + " " + tc.body; status != tc.status || body != want {
			t.Errorf("%d %q, want %d %q", status, body, tc.status, want)
		}
	}
	req := httptest.NewRequest("GET", "/v1/status/leader", nil).WithContext(testwait.Context(t))
	for name, value := range map[string]string{
		"Origin": "http://evil.example", "X-Forwarded-For": "10.9.9.9", "Forwarded": "for=10.9.9.9", "X-Real-Ip": "10.9.9.9",
		"Sec-Fetch-Site": "cross-site", "Connection": "Upgrade, X-Hop", "Upgrade": "h2c", "X-Hop": "1",
		"X-Consul-Token": "secret", "Accept-Encoding": "gzip",
	} {
		req.Header.Set(name, value)
	}
	w := httptest.NewRecorder()
	f.Proxy().ServeHTTP(w, req)
	seen := strings.Join(w.Header().Values("X-Seen"), " ")
	if w.Code != 200 || w.Header().Get("X-Consul-Index") != "7" || w.Header().Get("X-Host-Seen") != c.ranked(f)[0].addr {
		t.Errorf("%d %v", w.Code, w.Header())
	}
	for _, name := range strings.Fields(seen) {
		switch name {
		case "X-Consul-Token", "Accept-Encoding":
		default:
			t.Errorf("the server saw %s", name)
		}
	}
}

// The server port serves the HTTP API, except /v1/agent/.
func TestServerPortPaths(t *testing.T) {
	c := newCluster(t, 1)
	c.serveAll(func(_ *node, w http.ResponseWriter, r *http.Request) { io.WriteString(w, "api") })
	f := c.agent(nil)
	url := serveHTTP(t, f.Proxy())
	for path, want := range map[string]int{
		"/v1/kv/k": 200, "/v1/agents": 200, "/v1/kv//v1/agent/x": 200,
		"/v1/agent": 404, "/v1/agent/leave": 404, "/v1/%61gent/leave": 404, "/v1/agent%2fleave": 404, "/v1/agent//x": 404,
		"/": 404, "/ui/": 404, "/metrics": 404, "//v1/kv/k": 404, "/rpc/other": 404,
		pathApply: 405, pathFeed: 400,
	} {
		if status, body := do(t, "GET", url+path, ""); status != want {
			t.Errorf("%s: %d %q, want %d", path, status, body, want)
		}
	}
	if status, _ := do(t, "PUT", url+pathFeed, ""); status != 405 {
		t.Errorf("PUT of a feed: %d", status)
	}
}

// A request moves to the next server, if that is safe, when the first one fails.
func TestProxyFailover(t *testing.T) {
	kill := func(n *node, _ http.ResponseWriter, r *http.Request) { n.ln.cut(); <-r.Context().Done() }
	killInAnswer := func(n *node, w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", "4")
		io.WriteString(w, "ha")
		http.NewResponseController(w).Flush()
		n.ln.cut()
	}
	for _, tc := range []struct {
		name   string
		method string
		path   string
		down   bool                                                  // before the request
		fail   func(n *node, w http.ResponseWriter, r *http.Request) // while it is served
		status int
		body   string
		served int64 // times that a handler saw the request
	}{
		{"get, refused", "GET", "kv/k", true, nil, 200, "ok", 1},
		{"put, refused", "PUT", "kv/k", true, nil, 200, "ok", 1},
		{"get, cut before the answer", "GET", "kv/k", false, kill, 200, "ok", 2},
		{"head, cut before the answer", "HEAD", "kv/k", false, kill, 200, "", 2},
		{"get, cut in the answer", "GET", "kv/k", false, killInAnswer, 200, "ok", 2},
		{"put, cut in the answer", "PUT", "kv/k", false, killInAnswer, 500, "the server was lost; the write may or may not have been applied\n", 1},
		{"put, cut", "PUT", "kv/k", false, kill, 500, "the server was lost; the write may or may not have been applied\n", 1},
		{"create session, cut", "PUT", "session/create", false, kill, 500, "the server was lost; the write may or may not have been applied\n", 1},
		{"renew session, cut", "PUT", "session/renew/x", false, kill, 200, "ok", 2},
		{"destroy session, cut", "PUT", "session/destroy/x", false, kill, 200, "ok", 2},
		{"get, server's own error", "GET", "kv/k", false, func(_ *node, w http.ResponseWriter, _ *http.Request) { w.WriteHeader(500) }, 500, "ok", 1},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c := newCluster(t, 2)
			f := c.agent(nil)
			first := c.ranked(f)[0]
			var served atomic.Int64
			c.serveAll(func(n *node, w http.ResponseWriter, r *http.Request) {
				served.Add(1)
				io.Copy(io.Discard, r.Body)
				if n == first && tc.fail != nil {
					tc.fail(n, w, r)
				}
				io.WriteString(w, "ok")
			})
			if tc.down {
				first.die()
			}
			body := ""
			if tc.method == "PUT" {
				body = "value"
			}
			status, text := do(t, tc.method, serveHTTP(t, f.Proxy())+"/v1/"+tc.path, body)
			if status != tc.status || text != tc.body || served.Load() != tc.served {
				t.Errorf("%d %q after %d attempts, want %d %q after %d", status, text, served.Load(), tc.status, tc.body, tc.served)
			}
			if answered := tc.status == 500 && tc.body == "ok"; !answered && f.balancer.healthy(first.addr) {
				t.Error("the server is not avoided")
			}
		})
	}
}

// A revoked server still answers its clients, but the leader drops its connections.
func TestProxyAvoidsAServerThatLosesWrites(t *testing.T) {
	inVirtualTime(t, 2, func(t *testing.T, c *cluster) {
		f := c.agent(nil)
		revoked := c.ranked(f)[0]
		revoked.serves(func(w http.ResponseWriter, r *http.Request) {
			revoked.relay.proxyError(w, r, command.ErrOutcomeUnknown, noServer)
		})

		for i, want := range []int{500, 200, 200} {
			w := httptest.NewRecorder()
			f.ProxyForClient().ServeHTTP(w, httptest.NewRequest("DELETE", "/v1/operator/enrolment/host/s1", nil))
			if w.Code != want {
				t.Errorf("request %d: %d %q, want %d", i+1, w.Code, w.Body, want)
			}
		}
	})
}

func TestProxyWithoutServers(t *testing.T) {
	c := newCluster(t, 1)
	f := c.agent(nil)
	for text, servers := range map[string][]string{"no server is known\n": nil, "no server is in reach\n": {"127.0.0.1:1", "127.0.0.1:2"}} {
		here, there := f.proxy(func() []string { return servers }, 0), f.ProxyTo("dc2", func() []string { return servers })
		if status, body := do(t, "GET", serveHTTP(t, here)+"/v1/kv/k", ""); status != 500 || body != text {
			t.Errorf("%d %q, want 500 %q", status, body, text)
		}
		if status, body := do(t, "GET", serveHTTP(t, there)+"/v1/kv/k", ""); status != 500 || body != noDatacenter+"\n" {
			t.Errorf("another datacenter: %d %q", status, body)
		}
	}
}

// A server accepts any header that an agent accepts.
func TestProxyCarriesManyHeaders(t *testing.T) {
	c := newCluster(t, 1)
	c.serveAll(func(_ *node, w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, len(r.Header)) })
	req := httptest.NewRequest("GET", "/v1/kv/k", nil).WithContext(testwait.Context(t))
	const fields = 16 << 10 / len("A0000: \r\n")
	for i := range fields {
		req.Header[fmt.Sprintf("A%04d", i)] = []string{""}
	}
	w := httptest.NewRecorder()
	c.agent(nil).Proxy().ServeHTTP(w, req)
	if w.Code != 200 || w.Body.String() != fmt.Sprint(fields) {
		t.Errorf("%d %s, want %d", w.Code, w.Body, fields)
	}
}

// A client that aborts its request body does not make a server count as failed.
func TestProxyBlamesNoServerForClients(t *testing.T) {
	c := newCluster(t, 2)
	f := c.agent(nil)
	c.serveAll(func(_ *node, _ http.ResponseWriter, r *http.Request) { io.Copy(io.Discard, r.Body) })
	req := httptest.NewRequest("PUT", "/v1/kv/k", io.MultiReader(strings.NewReader("va"), iotest.ErrReader(errCut))).WithContext(testwait.Context(t))
	w := httptest.NewRecorder()
	f.Proxy().ServeHTTP(w, req)
	if w.Code != 500 {
		t.Errorf("status %d", w.Code)
	}
	for _, n := range c.nodes {
		if !f.balancer.healthy(n.addr) {
			t.Errorf("%s is avoided", n.addr)
		}
	}
}

// A proxied stale read skips a diverged server.
func TestDivergedServerServesNoReads(t *testing.T) {
	c := newCluster(t, 2)
	for _, n := range c.nodes {
		n.serves(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, n.addr) })
	}
	odd, good := c.nodes[0], c.nodes[1]
	odd.diverged = errors.New("its data differs")
	for _, servers := range [][]string{{odd.addr, good.addr}, {odd.addr}} {
		w := httptest.NewRecorder()
		c.agent(nil, func(f *ForwarderConfig) { f.Servers = func() []string { return servers } }).Proxy().
			ServeHTTP(w, httptest.NewRequest("GET", "/v1/kv/k?stale", nil))
		if served := w.Code == http.StatusOK; served != (len(servers) == 2) || served && w.Body.String() != good.addr {
			t.Errorf("with %d servers: %d %s", len(servers), w.Code, w.Body)
		}
	}
}

// A blocking query survives the loss of its server.
func TestBlockingQueryFailover(t *testing.T) {
	c := newCluster(t, 2)
	f := c.agent(nil)
	waiting, changed := make(chan *node, 2), make(chan struct{})
	c.serveAll(func(n *node, w http.ResponseWriter, r *http.Request) {
		waiting <- n
		select {
		case <-changed:
			io.WriteString(w, "changed")
		case <-r.Context().Done():
		}
	})
	answer := make(chan string, 1)
	url := serveHTTP(t, f.Proxy())
	go func() { _, body := do(t, "GET", url+"/v1/kv/k?index=5&wait=10m", ""); answer <- body }()
	(<-waiting).die()
	<-waiting
	close(changed)
	if got := <-answer; got != "changed" {
		t.Errorf("%q", got)
	}
}

// A client's disconnect cancels the request at the server.
func TestClientLeaves(t *testing.T) {
	c := newCluster(t, 1)
	began, ended := make(chan struct{}), make(chan struct{})
	c.serveAll(func(_ *node, _ http.ResponseWriter, r *http.Request) {
		close(began)
		<-r.Context().Done()
		close(ended)
	})
	ctx, cancel := context.WithCancel(context.Background())
	req := httptest.NewRequest("GET", "/v1/kv/k?index=5", nil).WithContext(ctx)
	done := make(chan struct{})
	f := c.agent(nil)
	go func() { f.Proxy().ServeHTTP(httptest.NewRecorder(), req); close(done) }()
	<-began
	cancel()
	for _, freed := range []chan struct{}{ended, done} {
		testwait.Receive(t, "the request to end", freed)
	}
	if !f.balancer.healthy(c.nodes[0].addr) {
		t.Error("the server is blamed")
	}
}

// Many blocking queries share a few connections, even in the first burst.
func TestManyWaitOverFewConnections(t *testing.T) {
	const many = 600
	c := newCluster(t, 1)
	var waiting atomic.Int64
	release := make(chan struct{})
	c.serveAll(func(_ *node, w http.ResponseWriter, r *http.Request) {
		waiting.Add(1)
		<-release
	})
	proxy := c.agent(nil).Proxy()
	var clients sync.WaitGroup
	for range many {
		clients.Go(func() {
			w := httptest.NewRecorder()
			proxy.ServeHTTP(w, httptest.NewRequest("GET", "/v1/kv/k?index=5", nil).WithContext(testwait.Context(t)))
			if w.Code != 200 {
				t.Errorf("%d %s", w.Code, w.Body)
			}
		})
	}
	testwait.Until(t, "all wait", func() bool { return waiting.Load() == many })
	close(release)
	clients.Wait()
	if n := c.nodes[0].ln.accepted(); n > 10 {
		t.Errorf("%d connections for %d requests", n, many)
	}
}

// A stream is proxied without buffering. The loss of its server does not look like a clean end.
func TestProxyStreams(t *testing.T) {
	for _, lost := range []bool{false, true} {
		t.Run(fmt.Sprint("lost ", lost), func(t *testing.T) {
			c := newCluster(t, 1)
			next := make(chan string, 1)
			c.serveAll(func(_ *node, w http.ResponseWriter, _ *http.Request) {
				for line := range next {
					io.WriteString(w, line)
					http.NewResponseController(w).Flush()
				}
			})
			req, err := http.NewRequestWithContext(testwait.Context(t), "GET", serveHTTP(t, c.agent(nil).Proxy())+"/v1/events/stream", nil)
			if err != nil {
				t.Fatal(err)
			}
			next <- "one\n"
			resp, err := http.DefaultTransport.RoundTrip(req)
			if err != nil {
				t.Fatal(err)
			}
			defer resp.Body.Close()
			lines := bufio.NewReader(resp.Body)
			for _, want := range []string{"one\n", "two\n"} {
				if got, err := lines.ReadString('\n'); got != want {
					t.Fatalf("%q, %v", got, err)
				}
				if want == "one\n" {
					next <- "two\n"
				}
			}
			if lost {
				c.nodes[0].die()
			}
			if !lost {
				close(next)
			} else {
				defer close(next)
			}
			if _, err := lines.ReadByte(); errors.Is(err, io.EOF) == lost {
				t.Errorf("the stream ends with %v", err)
			}
		})
	}
}

// A frozen server with open connections is detected.
func TestFrozenServer(t *testing.T) {
	inVirtualTime(t, 2, func(t *testing.T, c *cluster) {
		f := c.agent(nil)
		waiting := make(chan *node, 2)
		first := c.ranked(f)[0]
		c.serveAll(func(n *node, w http.ResponseWriter, r *http.Request) {
			waiting <- n
			if n == first {
				<-r.Context().Done()
				return
			}
			io.WriteString(w, "alive")
		})
		answer := make(chan string, 1)
		go func() { answer <- get(f.Proxy(), "/v1/kv/k?index=5").Body.String() }()
		<-waiting
		defer first.ln.freeze()()
		if got := <-answer; got != "alive" {
			t.Errorf("%q", got)
		}
	})
}
