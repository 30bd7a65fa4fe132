package httpapi

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/dynamic"
	"muster/catalog/httpapi/internal/endpoint"
	"muster/catalog/inbox"
	"muster/catalog/state"
	"muster/catalog/timeline"
	"muster/contrib/testkit/testenv"
	"muster/contrib/testkit/testwait"
	"muster/metrics"
)

func TestMain(m *testing.M) {
	testenv.Clear()

	goleak.VerifyTestMain(m)
}

// Headers between agents. The tests spell them out, because released versions depend on them.
const (
	hopHeader       = "X-Muster-Passed"
	behindHeader    = "X-Muster-Behind"
	translateHeader = "X-Muster-From-Afar"
)

// fakeConsensus applies commands at once, one index each.
type fakeConsensus struct {
	state *state.State
	empty atomic.Bool                       // nothing is loaded, so stale reads fail
	stale atomic.Pointer[catalog.Freshness] // of stale reads; nil: an old state without a leader

	mu       sync.Mutex
	index    uint64
	commands int                   // calls of Apply
	failure  error                 // returned by every call; nil: none
	reads    []catalog.Consistency // the requested modes
}

func (f *fakeConsensus) Apply(_ context.Context, c command.Command) (command.Result, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.commands++
	if f.failure != nil {
		return command.Result{}, f.failure
	}
	f.index++
	return f.state.Apply(f.index, c)
}

func (f *fakeConsensus) Read(_ context.Context, mode catalog.Consistency) (catalog.Freshness, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.reads = append(f.reads, mode)
	if mode == catalog.Stale && f.empty.Load() {
		return catalog.Freshness{}, catalog.Errorf(catalog.Unavailable, "still being loaded")
	}
	if fresh := f.stale.Load(); mode == catalog.Stale && fresh != nil {
		return *fresh, nil
	}
	if mode == catalog.Stale {
		return catalog.Freshness{LastContact: 1500 * time.Millisecond}, nil
	}
	return catalog.Freshness{KnownLeader: true}, f.failure
}

func (f *fakeConsensus) Leader() string  { return "127.0.0.1:8300" }
func (f *fakeConsensus) Peers() []string { return nil }

func (f *fakeConsensus) fail(err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.failure = err
}

func (f *fakeConsensus) applied() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.commands
}

func (f *fakeConsensus) readCount() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.reads)
}

func (f *fakeConsensus) lastRead() catalog.Consistency {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.reads[len(f.reads)-1]
}

// lockedBuffer is a log that a test can read while it is being written.
type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lockedBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lockedBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// fixture is a server on loopback, backed by a real state.
type fixture struct {
	*Server
	deps      Deps
	t         *testing.T
	state     *state.State
	consensus *fakeConsensus
	metrics   *metrics.Registry
	log       *lockedBuffer
	client    *http.Client
	host      string
}

func newFixture(t *testing.T, adjust func(*Config, *Deps)) *fixture {
	t.Helper()
	state := state.New()
	f := &fixture{
		t: t, state: state, consensus: &fakeConsensus{state: state},
		metrics: metrics.New(metrics.Build{}), log: &lockedBuffer{}, host: "localhost",
	}
	cfg := Config{Addresses: []string{"127.0.0.1:0"}, Datacenter: "dc1", Node: "n1"}
	deps := Deps{
		State: state, Consensus: f.consensus, Enrolment: fakeEnrolment{}, Readiness: fakeReadiness{},
		Metrics: f.metrics.HTTP, MetricsHandler: f.metrics.Handler,
		Logger: slog.New(slog.NewTextHandler(f.log, &slog.HandlerOptions{Level: slog.LevelDebug})),
	}
	past := timeline.Open(timeline.Config{
		Limits: timeline.DefaultLimits(), Server: "n1", Snapshot: state.Snapshot, Age: func() time.Duration { return 0 }, Leads: func() bool { return false },
		RecordText: func(*dynamic.Record) (string, string) { return "", "" }, Logger: deps.Logger,
		AppliedThrough: state.Applied,
	})
	state.Record(past)
	deps.Timeline = past
	if adjust != nil {
		adjust(&cfg, &deps)
	}
	deps.Inbox = inbox.Open(inbox.Config{Node: cfg.Node, State: f.state})
	s, err := New(cfg, deps)
	if err != nil {
		t.Fatal(err)
	}
	f.Server, f.deps = s, deps
	transport := &http.Transport{DisableCompression: true}
	f.client = &http.Client{Transport: transport, Timeout: testwait.Timeout, CheckRedirect: func(*http.Request, []*http.Request) error {
		return http.ErrUseLastResponse
	}}
	t.Cleanup(func() {
		transport.CloseIdleConnections()
		if err := s.Close(); err != nil {
			t.Errorf("close: %v", err)
		}
	})
	if len(cfg.Addresses) == 0 {
		f.client.Transport = inProcess{s}
	} else {
		f.host = s.Addrs()[0].String()
	}
	s.Start()
	return f
}

// withoutNetwork makes a fixture call the server directly, so that a test can run in a synctest bubble.
func withoutNetwork(c *Config, _ *Deps) { c.Addresses = nil }

// inProcess is a transport that calls a handler and buffers its response.
type inProcess struct{ http.Handler }

func (p inProcess) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	p.ServeHTTP(w, r)
	return w.Result(), r.Context().Err()
}

type response struct {
	status int
	header http.Header
	body   string
}

func (r response) index() string { return r.header.Get("X-Consul-Index") }

// do sends a request. Headers have the form "Name: value".
func (f *fixture) do(method, path, body string, headers ...string) response {
	f.t.Helper()
	r, err := f.try(context.Background(), method, path, body, headers...)
	if err != nil {
		f.t.Fatalf("%s %s: %v", method, path, err)
	}
	return r
}

// try is like do, but returns errors. Other goroutines may call it.
func (f *fixture) try(ctx context.Context, method, path, body string, headers ...string) (response, error) {
	req, err := http.NewRequestWithContext(ctx, method, "http://"+f.host+path, strings.NewReader(body))
	if err != nil {
		return response{}, err
	}
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		if name == "Host" {
			req.Host = value
		} else {
			req.Header.Set(name, value)
		}
	}
	res, err := f.client.Do(req)
	if err != nil {
		return response{}, err
	}
	defer res.Body.Close()
	got, err := io.ReadAll(res.Body)
	return response{res.StatusCode, res.Header, string(got)}, err
}

// get expects 200 and returns the body.
func (f *fixture) get(path string) string {
	f.t.Helper()
	r := f.do("GET", path, "")
	if r.status != 200 {
		f.t.Fatalf("GET %s: %d %s", path, r.status, r.body)
	}
	return r.body
}

// put expects 200 with the body "true".
func (f *fixture) put(path, body string) {
	f.t.Helper()
	if r := f.do("PUT", path, body); r.status != 200 || r.body != "true" {
		f.t.Fatalf("PUT %s: %d %s", path, r.status, r.body)
	}
}

// raw sends bytes unchanged and returns the response's status and body.
func (f *fixture) raw(text string) (int, string) {
	f.t.Helper()
	return f.rawTo("tcp", f.Addrs()[0].String(), text)
}

// rawTo is like raw, for another address.
func (f *fixture) rawTo(network, addr, text string) (int, string) {
	f.t.Helper()
	conn, err := net.Dial(network, addr)
	if err != nil {
		f.t.Fatal(err)
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(testwait.Timeout)); err != nil {
		f.t.Fatal(err)
	}
	if _, err := io.WriteString(conn, text); err != nil {
		f.t.Fatal(err)
	}
	res, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		f.t.Fatalf("%.60q: %v", text, err)
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err != nil && res.StatusCode < 400 { // a server that rejects a request may close the connection without reading all of it
		f.t.Fatal(err)
	}
	return res.StatusCode, string(body)
}

// expectJSON compares a body with want, byte by byte. It ignores line breaks and indentation in want.
func expectJSON(t *testing.T, what, got, want string) {
	t.Helper()
	lines := strings.Split(want, "\n")
	for i := range lines {
		lines[i] = strings.TrimLeft(lines[i], "\t ")
	}
	if want = strings.Join(lines, ""); got != want {
		t.Errorf("%s:\n got %s\nwant %s", what, got, want)
	}
}

// routesUnder returns the routes whose templates have one of the prefixes.
func (f *fixture) routesUnder(prefixes ...string) []endpoint.Route {
	return slices.DeleteFunc(slices.Clone(f.routes), func(rt endpoint.Route) bool {
		return !slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(rt.Template, p) })
	})
}

// newFullFixture returns a fixture that serves every route, with two instances of "web" and a query "q".
func newFullFixture(t *testing.T) (*fixture, *fakeOperator) {
	o := &fakeOperator{fakeAgent: fakeAgent{lines: make(chan []byte, 1)}}
	f := newFixture(t, func(c *Config, d *Deps) {
		c.EnableDebug = true
		d.Registrations, d.Agent, d.Logs, d.Operator = &o.fakeAgent, &o.fakeAgent, &o.fakeAgent, o
		d.Series, d.DNS = metrics.New(metrics.Build{}), &fakeExplainer{}
		d.Snapshots = &fakeSnapshots{}
	})
	twoWebs(f)
	prepare(t, f, `{"Name": "q", "Service": {"Service": "web"}}`)
	return f, o
}
