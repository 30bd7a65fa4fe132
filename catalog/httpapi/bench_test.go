package httpapi

import (
	"bufio"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"runtime"
	"syscall"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/state"
	"muster/contrib/testkit/testwait"
	"muster/metrics"
)

// BenchmarkGetKey measures the cost of authorizing a KV read. It leaves out the network, which would dominate.
func BenchmarkGetKey(b *testing.B) {
	state := state.New()
	c := &fakeConsensus{state: state}
	const secret = "c0000000-0000-4000-8000-000000000001"
	policy := acl.Policy{ID: "c0000000-0000-4000-8000-000000000002", Name: "app", Rules: `key_prefix "app/" { policy = "read" }`}
	token := acl.Token{AccessorID: "c0000000-0000-4000-8000-000000000003", SecretID: secret}
	token.Policies = []acl.Link{{ID: policy.ID}}
	for _, command := range []command.Command{
		&command.SetLevel{Level: 2}, &command.SetKey{Key: []byte("app/a"), Value: []byte("v")},
		&command.ChangeACL{Change: acl.Change{SetPolicy: &policy}}, &command.ChangeACL{Change: acl.Change{SetToken: &token}},
	} {
		if _, err := c.Apply(b.Context(), command); err != nil {
			b.Fatal(err)
		}
	}
	cfg := acl.DefaultConfig()
	for name, on := range map[string]*ACL{"without ACLs": nil, "with a token": {Resolver: acl.NewResolver("dc1", acl.Deny), Config: func() acl.Config { return cfg }}} {
		b.Run(name, func(b *testing.B) {
			m := metrics.New(metrics.Build{})
			s, err := New(Config{Datacenter: "dc1", Node: "n1"}, Deps{State: state, Consensus: c, ACL: on, Metrics: m.HTTP, Logger: slog.New(slog.DiscardHandler)})
			if err != nil {
				b.Fatal(err)
			}
			r := httptest.NewRequest(http.MethodGet, "http://localhost/v1/kv/app/a?stale", nil)
			r.Header.Set("X-Consul-Token", secret)
			b.ReportAllocs()
			for b.Loop() {
				w := httptest.NewRecorder()
				if s.ServeHTTP(w, r); w.Code != 200 {
					b.Fatal(w.Code, w.Body)
				}
			}
			c.mu.Lock()
			c.reads = nil
			c.mu.Unlock()
		})
	}
}

// waiters are clients in blocking queries, each on its own connection. They are bare connections, so that the measured
// memory is the server's.
type waiters struct {
	conns []net.Conn
}

// startWaiters starts n blocking queries and returns when all of them wait.
func startWaiters(t testing.TB, s *Server, reads func() int, n int, path func(i int) string) *waiters {
	t.Helper()
	w := &waiters{}
	before := reads()
	for i := range n {
		conn, err := net.Dial("tcp", s.Addrs()[0].String())
		if err != nil {
			t.Fatal(err)
		}
		w.conns = append(w.conns, conn)
		if _, err := fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: localhost\r\n\r\n", path(i)); err != nil {
			t.Fatal(err)
		}
	}
	testwait.Until(t, "all queries to block", func() bool { return reads()-before >= n })
	return w
}

// expectWoken reads every waiter's response, which must be a 200 with a new index.
func (w *waiters) expectWoken(t testing.TB) {
	t.Helper()
	for _, conn := range w.conns {
		if err := conn.SetReadDeadline(time.Now().Add(testwait.Timeout)); err != nil {
			t.Fatal(err)
		}
		res, err := http.ReadResponse(bufio.NewReaderSize(conn, 1<<10), nil)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := io.Copy(io.Discard, res.Body); err != nil || res.StatusCode != 200 || res.Header.Get("X-Consul-Index") == "1" {
			t.Fatalf("%d, index %s, %v", res.StatusCode, res.Header.Get("X-Consul-Index"), err)
		}
	}
}

func (w *waiters) disconnect() {
	for _, conn := range w.conns {
		_ = conn.Close()
	}
}

// BenchmarkBlockingReads blocks 10,000 clients at once, on one key, on a key each, or on a service. It reports the cost
// of one waiter and the time from the command until all have their response. It uses fewer clients if the limit on open
// files requires that.
func BenchmarkBlockingReads(b *testing.B) {
	n := 10_000
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		b.Fatal(err)
	}
	n = min(n, (int(files.Cur)-100)/2) // each connection needs two descriptors
	for name, path := range map[string]func(int) string{
		"one key":    func(int) string { return "/v1/kv/a?index=1&wait=10m" },
		"a key each": func(i int) string { return fmt.Sprintf("/v1/kv/a%d?index=1&wait=10m", i) },
		"a service":  func(int) string { return "/v1/health/service/web?index=1&wait=10m" },
	} {
		b.Run(name, func(b *testing.B) {
			var heap, stack, goroutines, wake float64
			for b.Loop() {
				b.StopTimer()
				state := state.New()
				c := &fakeConsensus{state: state}
				s := benchServer(b, state, c)
				if _, err := c.Apply(b.Context(), &command.SetKey{Key: []byte("other")}); err != nil { // later indexes are greater than 1
					b.Fatal(err)
				}
				was, before := measure()
				w := startWaiters(b, s, c.readCount, n, path)
				is, after := measure()
				heap += (float64(is.HeapAlloc) - float64(was.HeapAlloc)) / float64(n)
				stack += (float64(is.StackInuse) - float64(was.StackInuse)) / float64(n)
				goroutines += float64(after-before) / float64(n)
				b.StartTimer()
				start := time.Now()
				wakeAll(b, c, n)
				w.expectWoken(b)
				wake += time.Since(start).Seconds()
				b.StopTimer()
				w.disconnect()
				if err := s.Close(); err != nil {
					b.Fatal(err)
				}
				b.StartTimer()
			}
			rounds := float64(b.N)
			b.ReportMetric(float64(n), "waiters")
			b.ReportMetric(heap/rounds, "heap-B/waiter")
			b.ReportMetric(stack/rounds, "stack-B/waiter")
			b.ReportMetric(goroutines/rounds, "goroutines/waiter")
			b.ReportMetric(wake/rounds*1000, "ms/wake-all")
		})
	}
}

// wakeAll changes everything that the waiters wait for, in one command.
func wakeAll(b *testing.B, c *fakeConsensus, n int) {
	b.Helper()
	all := &command.Batch{Commands: []command.Command{
		&command.SetKey{Key: []byte("a")},
		&command.Register{Node: catalog.Node{Name: "n1", Address: "10.0.0.1"}, Instance: &catalog.Instance{ID: "web", Name: "web"}},
	}}
	for i := range n {
		all.Commands = append(all.Commands, &command.SetKey{Key: fmt.Appendf(nil, "a%d", i)})
	}
	if _, err := c.Apply(b.Context(), all); err != nil {
		b.Fatal(err)
	}
}

func benchServer(b *testing.B, state *state.State, c Consensus) *Server {
	b.Helper()
	m := metrics.New(metrics.Build{})
	s, err := New(Config{Addresses: []string{"127.0.0.1:0"}, Datacenter: "dc1", Node: "n1", MaxConnsPerClient: -1}, Deps{
		State: state, Consensus: c, Readiness: fakeReadiness{}, Metrics: m.HTTP, MetricsHandler: m.Handler, Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		b.Fatal(err)
	}
	s.Start()
	return s
}

func measure() (runtime.MemStats, int) {
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m, runtime.NumGoroutine()
}
