package httpapi

import (
	"context"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/httpapi/internal/endpoint"
	"muster/contrib/testkit/testwait"
)

// proxyTo forwards requests to another fixture, as the server port does.
func proxyTo(f *fixture) http.Handler {
	p := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: f.Addrs()[0].String()})
	p.FlushInterval = -1
	p.ErrorLog = log.New(io.Discard, "", 0)
	return p
}

// echoRequest responds with a summary of the request.
func echoRequest(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	fmt.Fprintf(w, "%s %s step=%s token=%s body=%s", r.Method, r.URL.RequestURI(), r.Header.Get(hopHeader), r.Header.Get("X-Consul-Token"), body)
}

// newClientAgent returns a client agent that forwards to the handler.
func newClientAgent(t *testing.T, there http.Handler) *fixture {
	return newFixture(t, func(_ *Config, d *Deps) { d.ToServer = there })
}

func TestForwardsWholeRequest(t *testing.T) {
	f := newClientAgent(t, http.HandlerFunc(echoRequest))
	for _, c := range []struct{ method, path, body, want string }{
		{"GET", "/v1/kv/a%2Fb//c?raw&dc=dc2&token=t", "", "GET /v1/kv/a%2Fb//c?raw&dc=dc2&token=t step=1 token=s3 body="},
		{"PUT", "/v1/operator/keyring", `{"Key":"k"}`, `PUT /v1/operator/keyring step=1 token=s3 body={"Key":"k"}`},
		{"PUT", "/v1/kv/a?dc=dc2", strings.Repeat("x", endpoint.MaxBodyBytes+1), "PUT /v1/kv/a?dc=dc2 step=1 token=s3 body=" + strings.Repeat("x", endpoint.MaxBodyBytes+1)},
		{"PUT", "/v1/catalog/register", `{"Datacenter":"DC2","Node":7}`, `body:1:28: Node: wants a string, has a number`},
		{"PUT", "/v1/catalog/register", `{"Datacenter":"DC2"}`, `PUT /v1/catalog/register step=1 token=s3 body={"Datacenter":"DC2"}`},
		{"PUT", "/v1/catalog/deregister", `{"Datacenter":"dc2"}`, `PUT /v1/catalog/deregister step=1 token=s3 body={"Datacenter":"dc2"}`},
	} {
		if r := f.do(c.method, c.path, c.body, "X-Consul-Token: s3"); r.body != c.want {
			t.Errorf("%s %s: %d %.200s, want %.200s", c.method, c.path, r.status, r.body, c.want)
		}
	}
	if text := f.get("/metrics"); !strings.Contains(text, `muster_http_requests_total{code="200",route="/v1/kv/{key}"} 2`) {
		t.Error("passed-on requests are not counted under their routes")
	}
}

// A client agent responds exactly as its server does, including headers and compression. It serves stale reads from its
// own view.
func TestClientWithItsServer(t *testing.T) {
	server := newFixture(t, nil)
	twoWebs(server)
	server.put("/v1/kv/a", strings.Repeat("value", 1000))
	client := newClientAgent(t, proxyTo(server))
	for _, path := range []string{
		"/v1/kv/a", "/v1/kv/none", "/v1/catalog/nodes?pretty", "/v1/health/service/web?filter=((", "/v1/kv/a?index=1&wait=1ms", "/v1/status/leader",
	} {
		there, r := server.do("GET", path, "", "Accept-Encoding: gzip"), client.do("GET", path, "", "Accept-Encoding: gzip")
		there.header.Del("Date")
		r.header.Del("Date")
		if r.status != there.status || r.body != there.body || fmt.Sprint(r.header) != fmt.Sprint(there.header) {
			t.Errorf("%s: %d %v %.100s\nthere: %d %v %.100s", path, r.status, r.header, r.body, there.status, there.header, there.body)
		}
	}
	if r := client.do("GET", "/v1/catalog/nodes?stale", ""); r.body != "[]" || r.header.Get("X-Consul-LastContact") != "1500" {
		t.Errorf("stale read of a view without nodes: %s, %v", r.body, r.header)
	}
	client.put("/v1/kv/written", "through the client's own consensus")
	if client.consensus.applied() != 1 {
		t.Errorf("%d commands, want 1", client.consensus.applied())
	}
}

func TestForwardsBlockingRead(t *testing.T) {
	server := newFixture(t, nil)
	server.put("/v1/kv/a", "1")
	client := newClientAgent(t, proxyTo(server))
	blocked := func() <-chan response {
		before := server.consensus.readCount()
		out := client.begin(t.Context(), "/v1/kv/a?raw&index=1&wait=5m")
		testwait.Until(t, "the read waits at the server", func() bool { return server.consensus.readCount() > before })
		return out
	}
	out := blocked()
	server.put("/v1/kv/a", "2")
	if r := testwait.Receive(t, "a change", out); r.status != 200 || r.body != "2" || r.index() != "2" {
		t.Errorf("%+v", r)
	}
	out = client.begin(t.Context(), "/v1/kv/a?raw&index=2&wait=5m")
	testwait.Until(t, "the read waits at the server", func() bool { return strings.Contains(server.get("/metrics"), "in_flight 2\n") })
	if err := client.Close(); err != nil {
		t.Error(err)
	}
	if r := testwait.Receive(t, "the end of the client agent", out); r.status != http.StatusBadGateway { // from the test's proxy; a closed connection would have no status
		t.Errorf("%+v", r)
	}
	testwait.Until(t, "the end of the read at the server", func() bool { return strings.Contains(server.get("/metrics"), "in_flight 1\n") })
}

// A request moves from a client to a server, to another datacenter, to the leader, and never backwards.
func TestHops(t *testing.T) {
	here, nobody := http.HandlerFunc(echoRequest), http.Handler(nil)
	const (
		misrouted = "500 the request was forwarded to an agent that cannot serve it; try again"
		leader    = "/v1/operator/autopilot/health"
		noLeader  = "500 no leader is known; try again when one is elected"
	)
	for _, c := range []struct {
		forwarding Forwarding
		path       string
		step       string // the request's hop header
		want       string // prefix of status and body
	}{
		{Forwarding{ToServer: here}, "/v1/kv/a", "", "200 GET /v1/kv/a step=1"},
		{Forwarding{ToServer: here}, "/v1/kv/a", "1", misrouted},
		{Forwarding{ToServer: here}, "/v1/kv/a", "3", misrouted},
		{Forwarding{ToServer: here}, "/v1/catalog/nodes?stale", "1", "200 []"},
		{Forwarding{Datacenters: fakeDatacenters{proxy: func(string) (http.Handler, bool) { return here, true }}}, "/v1/kv/a?dc=dc2", "1", "200 GET /v1/kv/a?dc=dc2 step=2"},
		{Forwarding{Datacenters: fakeDatacenters{proxy: func(string) (http.Handler, bool) { return here, true }}}, "/v1/kv/a?dc=dc2", "2", misrouted},
		{Forwarding{Datacenters: fakeDatacenters{proxy: func(string) (http.Handler, bool) { return nil, false }}}, "/v1/kv/a?dc=dc2", "1", "500 No path to datacenter"},
		{Forwarding{}, "/v1/kv/a?dc=dc2", "", "500 No path to datacenter"},
		{Forwarding{Leader: func(context.Context) (http.Handler, bool) { return here, false }}, leader, "2", "200 GET " + leader + " step=3"},
		{Forwarding{Leader: func(context.Context) (http.Handler, bool) { return here, false }}, leader, "3", "200 GET " + leader + " step=3"},
		{Forwarding{Leader: func(context.Context) (http.Handler, bool) { return nobody, false }}, leader, "", noLeader},
		{Forwarding{ToServer: here}, "/v1/kv/a", "0", "400 X-Muster-Passed"},
		{Forwarding{ToServer: here}, "/v1/kv/a", "4", "400 X-Muster-Passed"},
		{Forwarding{ToServer: here}, "/v1/kv/a", "x", `400 X-Muster-Passed: "x" is not one of 1, 2, 3`},
	} {
		f := newFixture(t, func(_ *Config, d *Deps) { d.Forwarding = c.forwarding })
		var headers []string
		if c.step != "" {
			headers = append(headers, hopHeader+": "+c.step)
		}
		r := f.do("GET", c.path, "", headers...)
		if got := fmt.Sprint(r.status, " ", r.body); !strings.HasPrefix(got, c.want) {
			t.Errorf("%s after step %q: %s, want %s", c.path, c.step, got, c.want)
		}
	}
}

// The follower has not heard of the election yet. The limit ends a loop of servers that take each other for the leader.
func TestFormerLeaderForwardsOnce(t *testing.T) {
	forwardingTo := func(leader http.Handler) *fixture {
		return newFixture(t, func(_ *Config, d *Deps) {
			d.Leader = func(context.Context) (http.Handler, bool) { return leader, false }
		})
	}

	for formerLeaders, want := range []string{
		0: "200 PUT /v1/session/renew/x step=3 token=s3 body=text",
		1: "200 PUT /v1/session/renew/x step=3 token=s3 body=text",
		2: "500 the request was forwarded to an agent that cannot serve it; try again",
	} {
		var next http.Handler = http.HandlerFunc(echoRequest)
		for range formerLeaders {
			next = proxyTo(forwardingTo(next))
		}

		r := forwardingTo(next).do("PUT", "/v1/session/renew/x", "text", "X-Consul-Token: s3")
		if got := fmt.Sprint(r.status, " ", r.body); got != want {
			t.Errorf("through %d former leaders: %s, want %s", formerLeaders, got, want)
		}
	}
}

// Forwarded requests skip the Host and Origin checks, which the first agent has made.
func TestForwardedSkipsBrowserRules(t *testing.T) {
	f := newFixture(t, nil)
	for want, handler := range map[int]http.Handler{421: f.Server, 200: f.ForwardedHandler()} {
		out := httptest.NewRecorder()
		w := &deadlines{ResponseWriter: out}
		r, err := http.NewRequest("PUT", "http://consul.example/v1/kv/a", nil)
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Sec-Fetch-Site", "cross-site")
		handler.ServeHTTP(w, r)
		if got := out.Code; got != want {
			t.Errorf("%d, want %d", got, want)
		}
	}
}

func TestPartialResponseFails(t *testing.T) {
	f := newClientAgent(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `["half`)
		panic(http.ErrAbortHandler) // as httputil.ReverseProxy does when the upstream response ends early
	}))
	if r, err := f.try(t.Context(), "GET", "/v1/kv/a", ""); err == nil {
		t.Errorf("passed for an answer: %+v", r)
	}
}

func TestDatacentersKnown(t *testing.T) {
	f := newFixture(t, func(_ *Config, d *Deps) { d.Datacenters = fakeDatacenters{others: []string{"far", "a"}} })
	expectJSON(t, "datacenters", f.get("/v1/catalog/datacenters"), `["dc1","far","a"]`)
}

// Each read and write of a forwarded request has its own deadline, and there is none in between.
func TestForwardingDeadlines(t *testing.T) {
	f := newClientAgent(t, http.HandlerFunc(echoRequest))
	w := &deadlines{ResponseWriter: httptest.NewRecorder()}
	r := httptest.NewRequest("PUT", "http://localhost/v1/operator/keyring", strings.NewReader("body"))
	begin := time.Now()
	f.ServeHTTP(w, r)
	if n := len(w.read); n < 3 || w.read[n-2].Before(begin.Add(endpoint.BodyTimeout)) || !w.read[n-1].IsZero() {
		t.Errorf("reading: %v", w.read)
	}
	// Write deadlines change at the start, before waiting, and around each write.
	if n := len(w.write); n < 4 || !w.write[1].IsZero() || w.write[n-2].Before(begin.Add(endpoint.WriteTimeout)) || !w.write[n-1].IsZero() {
		t.Errorf("writing: %v", w.write)
	}
}

// A request for the leader waits for an election until the hold timeout passes or the server closes.
func TestWaitForALeader(t *testing.T) {
	waiting := make(chan struct{}, 1)
	leaderless := func(hold time.Duration) *fixture {
		return newFixture(t, func(c *Config, d *Deps) {
			c.HoldTimeout = hold
			d.Forwarding = Forwarding{Leader: func(ctx context.Context) (http.Handler, bool) {
				waiting <- struct{}{}
				<-ctx.Done()
				return nil, false
			}}
		})
	}
	f := leaderless(time.Millisecond)
	r := f.do("GET", "/v1/operator/autopilot/state", "")
	if <-waiting; r.status != http.StatusInternalServerError || !strings.Contains(r.body, "no leader is known") {
		t.Errorf("in vain: %+v", r)
	}
	f = leaderless(time.Hour)
	out := f.begin(t.Context(), "/v1/operator/autopilot/state")
	<-waiting
	if err := f.Close(); err != nil {
		t.Error(err)
	}
	if r := testwait.Receive(t, "the end of the server", out); r.status != http.StatusInternalServerError {
		t.Errorf("at the end of the server: %+v", r)
	}
}

// With translate_wan_addrs, an agent shows the WAN addresses of other datacenters, but not of its own.
func TestWANTranslation(t *testing.T) {
	there := newFixture(t, func(c *Config, _ *Deps) { c.Datacenter = "dc2" })
	there.put("/v1/catalog/register", `{"Node": "far", "Address": "10.9.0.1", "TaggedAddresses": {"wan": "192.0.2.1"},
		"Service": {"Service": "web", "Address": "10.9.0.2", "Port": 80, "TaggedAddresses": {"wan": {"Address": "192.0.2.2", "Port": 8080}}}}`)
	passed := httptest.NewServer(there.ForwardedHandler())
	defer passed.Close()
	at, err := url.Parse(passed.URL)
	if err != nil {
		t.Fatal(err)
	}
	for _, translate := range []bool{false, true} {
		f := newFixture(t, func(c *Config, d *Deps) {
			c.TranslateWAN = translate
			d.Datacenters = fakeDatacenters{proxy: func(string) (http.Handler, bool) { return httputil.NewSingleHostReverseProxy(at), true }}
		})
		node, service := `"Address":"10.9.0.1"`, `"Address":"10.9.0.2"`
		if translate {
			node, service = `"Address":"192.0.2.1"`, `"Address":"192.0.2.2"`
		}
		for path, want := range map[string]string{
			"/v1/catalog/nodes": node, "/v1/catalog/service/web": "Service" + strings.TrimPrefix(service, `"`), "/v1/health/service/web": service,
			"/v1/catalog/node/far": service, "/v1/catalog/node-services/far": node, "/v1/catalog/node/unknown": "null",
		} {
			// A client cannot request translation by sending the header itself.
			if r := f.do("GET", path+"?dc=dc2", "", translateHeader+": 1"); !strings.Contains(r.body, want) {
				t.Errorf("translate %v: %s: %d %s, want %s", translate, path, r.status, r.body, want)
			}
		}
	}
	if r := there.do("GET", "/v1/catalog/nodes", "", translateHeader+": 1"); !strings.Contains(r.body, `"Address":"10.9.0.1"`) {
		t.Errorf("in its own datacenter: %s", r.body)
	}
}

// errBehind is the error of a read while the agent's state is not catching up.
var errBehind = catalog.Errorf(catalog.Unavailable, "%w", catalog.ErrBehind)

// A server whose state is behind forwards whole reads to another server.
func TestReadsGoToACurrentServer(t *testing.T) {
	f := newFixture(t, func(_ *Config, d *Deps) { d.ToCurrentServer = http.HandlerFunc(echoRequest) })
	f.put("/v1/kv/a", "old")
	f.consensus.fail(errBehind)
	for _, c := range []struct{ method, path, body, want string }{
		{"GET", "/v1/kv/a?raw", "", "GET /v1/kv/a?raw step=3 token= body="},
		{"GET", "/v1/health/service/web?passing&consistent", "", "GET /v1/health/service/web?passing&consistent step=3 token= body="},
		{"GET", "/v1/kv/a?index=1&wait=1m", "", "GET /v1/kv/a?index=1&wait=1m step=3 token= body="},
		{"PUT", "/v1/txn", `[{"KV":{"Verb":"get","Key":"a"}}]`, `PUT /v1/txn step=3 token= body=[{"KV":{"Verb":"get","Key":"a"}}]`},
		{"GET", "/v1/kv/a?raw&stale", "", "old"},
	} {
		if r := f.do(c.method, c.path, c.body); r.status != 200 || r.body != c.want {
			t.Errorf("%s %s: %d %s", c.method, c.path, r.status, r.body)
		}
	}
	// The request has been forwarded already, so the sender must try the next server.
	r := f.do("GET", "/v1/kv/a", "", hopHeader+": 3")
	if r.status < 500 || r.header.Get(behindHeader) == "" || !strings.Contains(r.body, "is behind") {
		t.Errorf("passed on before: %d %v %s", r.status, r.header, r.body)
	}
}

// A server that stops ends its reads with errors that another server would not have.
func TestStoppingServerLeavesReadsToOthers(t *testing.T) {
	f := newFixture(t, nil)
	f.consensus.fail(catalog.Errorf(catalog.Unavailable, "no leader"))
	asksAnother := func(method string) bool {
		w := httptest.NewRecorder()
		f.ForwardedHandler().ServeHTTP(w, httptest.NewRequest(method, "/v1/kv/a", nil))
		if w.Code != http.StatusInternalServerError {
			t.Errorf("%s: %d %s", method, w.Code, w.Body)
		}
		return w.Header().Get(behindHeader) != ""
	}
	if asksAnother("GET") {
		t.Error("a running server passes a read on")
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	if read, write := asksAnother("GET"), asksAnother("PUT"); !read || write {
		t.Errorf("a stopping server passes on a read: %t, a write: %t", read, write)
	}
}

// The program at a client agent does not notice that the server of its blocking query stops.
func TestStoppingServerLeavesBlockedReadsToOthers(t *testing.T) {
	f := newFixture(t, nil)
	f.put("/v1/kv/a", "value")
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}

	w := httptest.NewRecorder()
	f.ForwardedHandler().ServeHTTP(w, httptest.NewRequest("GET", "/v1/kv/a?index=1&wait=10m", nil))
	if w.Code != http.StatusInternalServerError || w.Header().Get(behindHeader) == "" {
		t.Errorf("got %d %q with %v, want to be sent to another server", w.Code, w.Body, w.Header())
	}
}

// A server that is behind does not deny a token that may be new. It forwards the request or, for a local route, asks
// the client to retry.
func TestUnknownTokenAtLaggingServer(t *testing.T) {
	g := newACLAgent(t, func(_ *Config, d *Deps) { d.ToCurrentServer = http.HandlerFunc(echoRequest) })
	header := "X-Consul-Token: 10000000-0000-4000-8000-000000000001"
	for _, c := range []struct {
		late         error
		method, path string
		status       int
		want         string
	}{
		{nil, "GET", "/v1/kv/a", 403, "ACL not found"},
		{errBehind, "GET", "/v1/kv/a?raw", 200, "GET /v1/kv/a?raw step=3 token=10000000-0000-4000-8000-000000000001 body="},
		{errBehind, "PUT", "/v1/kv/a", 200, "PUT /v1/kv/a step=3 token=10000000-0000-4000-8000-000000000001 body=x"},
		{errBehind, "GET", "/v1/agent/services", 500, "does not know the token"},
		{catalog.Errorf(catalog.Unavailable, "no leader"), "GET", "/v1/kv/a", 500, "no leader"},
	} {
		g.consensus.fail(c.late)
		body := ""
		if c.method == "PUT" {
			body = "x"
		}
		if r := g.do(c.method, c.path, body, header); r.status != c.status || !strings.Contains(r.body, c.want) {
			t.Errorf("%v: %s %s: %d %s", c.late, c.method, c.path, r.status, r.body)
		}
	}
	g.consensus.fail(errBehind)
	if got := g.do("GET", "/v1/agent/services", "", header).header.Get("X-Muster-Error"); got != "token_unchecked" {
		t.Errorf("the error's code is %q, want token_unchecked", got)
	}
}

// A blocking query that is forwarded midway does not wait longer than it asked for.
func TestBlockingReadFallsBehind(t *testing.T) {
	f := newFixture(t, func(_ *Config, d *Deps) {
		d.ToCurrentServer = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_, _ = w.Write([]byte(r.URL.Query().Get("wait")))
		})
	})
	f.put("/v1/kv/a", "old")
	out := f.blocked(t.Context(), "/v1/kv/a?index=1&wait=1m")
	f.consensus.fail(errBehind)
	if _, err := f.state.Apply(2, &command.SetKey{Key: []byte("a")}); err != nil {
		t.Fatal(err)
	}
	r := testwait.Receive(t, "passed on", out)
	if left, err := time.ParseDuration(r.body); err != nil || left <= 0 || left >= time.Minute+4*time.Second {
		t.Errorf("%d %s, %v", r.status, r.body, err)
	}
}

// An agent without a state fails stale reads instead of returning empty results.
func TestStaleReadWithoutState(t *testing.T) {
	f := newFixture(t, nil)
	f.consensus.empty.Store(true)
	for _, path := range []string{"/v1/health/service/web?stale", "/v1/kv/a?stale", "/v1/catalog/nodes?stale&index=1"} {
		if r := f.do("GET", path, ""); r.status != http.StatusInternalServerError || r.body != "still being loaded" {
			t.Errorf("%s: %d %s", path, r.status, r.body)
		}
	}
}

func TestShortCallGetsNoLargeValue(t *testing.T) {
	f := newFixture(t, withoutNetwork)
	f.put("/v1/kv/a/b", strings.Repeat("x", 32<<10))
	f.put("/v1/kv/a//b", strings.Repeat("x", 32<<10+1))
	for path, want := range map[string]int{"a/b": 200, "a//b": 303, "a//b?raw": 303, "missing": 404} {
		w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "/v1/kv/"+path, nil)
		r.Header.Set("X-Muster-Short", "1")
		f.ForwardedHandler().ServeHTTP(w, r)
		if w.Code != want {
			t.Errorf("%s: %d, want %d", path, w.Code, want)
		}
	}
	if r := f.do("GET", "/v1/kv/a//b", "", "X-Muster-Short", "1"); r.status != 200 {
		t.Errorf("a program that sends the header gets %d", r.status)
	}
}
