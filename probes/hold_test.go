package probes

import (
	"bytes"
	"io"
	"log"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/health"

	"muster/catalog"
	"muster/contrib/testkit/memnet"
	"muster/contrib/testkit/testwait"
)

// crashableListener is a listener that can close all its connections.
type crashableListener struct {
	net.Listener
	mu    sync.Mutex
	conns []net.Conn
}

func (r *crashableListener) Accept() (net.Conn, error) {
	c, err := r.Listener.Accept()
	if err == nil {
		r.mu.Lock()
		r.conns = append(r.conns, c)
		r.mu.Unlock()
	}
	return c, err
}

// accepted returns the number of connections so far.
func (r *crashableListener) accepted() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.conns)
}

// crash simulates a process exit: it closes the listener, then all connections with FIN or RST.
func (r *crashableListener) crash(reset bool) {
	r.Listener.Close()
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range r.conns {
		if reset {
			c.(*net.TCPConn).SetLinger(0)
		}
		c.Close()
	}
}

func newCrashableListener(t *testing.T) *crashableListener {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	r := &crashableListener{Listener: l}
	t.Cleanup(func() { r.crash(false) })
	return r
}

// accept accepts connections and leaves them idle.
func accept(t *testing.T, r *crashableListener) {
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			if _, err := r.Accept(); err != nil {
				return
			}
		}
	})
	t.Cleanup(func() { r.Close(); wg.Wait() })
}

func serveHTTPAt(t *testing.T, r *crashableListener, tls bool) *httptest.Server {
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	s.Listener.Close()
	s.Listener = r
	s.Config.ErrorLog = log.New(io.Discard, "", 0)
	if tls {
		s.StartTLS()
	} else {
		s.Start()
	}
	t.Cleanup(s.Close)
	return s
}

func TestHeldConnectionCloseWakes(t *testing.T) {
	for _, c := range []struct {
		name  string
		serve func(t *testing.T, r *crashableListener)
		def   func(at string) catalog.CheckDefinition
	}{
		{"tcp", accept, func(at string) catalog.CheckDefinition { return catalog.CheckDefinition{TCP: at} }},
		{"tcp with TLS", func(t *testing.T, r *crashableListener) { serveHTTPAt(t, r, true) },
			func(at string) catalog.CheckDefinition {
				return catalog.CheckDefinition{TCP: at, TCPUseTLS: true, TLSSkipVerify: true}
			}},
		{"http", func(t *testing.T, r *crashableListener) { serveHTTPAt(t, r, false) },
			func(at string) catalog.CheckDefinition { return catalog.CheckDefinition{HTTP: "http://" + at} }},
		{"https", func(t *testing.T, r *crashableListener) { serveHTTPAt(t, r, true) },
			func(at string) catalog.CheckDefinition {
				return catalog.CheckDefinition{HTTP: "https://" + at, TLSSkipVerify: true}
			}},
		{"grpc", func(t *testing.T, r *crashableListener) { serveGRPCAt(t, r, health.NewServer()) },
			func(at string) catalog.CheckDefinition { return catalog.CheckDefinition{GRPC: at} }},
	} {
		for _, reset := range []bool{false, true} {
			t.Run(c.name+map[bool]string{false: ", FIN", true: ", RST"}[reset], func(t *testing.T) {
				t.Parallel()
				r := newCrashableListener(t)
				c.serve(t, r)
				o := &recorder{}
				run := newRunner(t, o, nil, func(cfg *Config) { cfg.MaxInitialDelay = time.Millisecond })
				def := c.def(r.Addr().String())
				def.ID, def.Interval, def.Hold = "c", time.Hour, true
				run.Reconcile([]catalog.CheckDefinition{def}, nil)
				testwait.Until(t, "a probe, a held connection and a knock", func() bool { return r.accepted() >= 3 })
				if got := o.statuses(); got == "" || strings.Contains(got, "critical") {
					t.Fatalf("reported %q", got)
				}
				r.crash(reset)
				testwait.Until(t, "critical before the interval", func() bool { return strings.HasSuffix(o.statuses(), "critical") })
				run.Close()
			})
		}
	}
}

// A healthy target that closes or writes to idle connections is neither failed nor redialed constantly.
func TestHoldBacksOff(t *testing.T) {
	slow(t)
	for _, c := range []struct {
		name  string
		serve func(*net.TCPConn)
	}{
		{"hangs up", func(*net.TCPConn) {}},
		{"talks", func(c *net.TCPConn) {
			for _, err := io.WriteString(c, "x"); err == nil; {
				_, err = io.WriteString(c, strings.Repeat("x", 1000))
			}
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			var accepted atomic.Int64
			at := listen(t, func(conn *net.TCPConn) {
				accepted.Add(1)
				c.serve(conn)
			})
			o := &recorder{}
			run := newRunner(t, o, nil, func(cfg *Config) { cfg.MaxInitialDelay = time.Millisecond })
			run.Reconcile([]catalog.CheckDefinition{{ID: "c", TCP: at, Interval: 100 * time.Millisecond, Timeout: longTimeout, Hold: true}}, nil)
			testwait.Until(t, "held twice and given a pause", func() bool { return accepted.Load() >= 20 })
			run.Close()
			got := o.take()
			for _, s := range got {
				if s.status != catalog.Passing {
					t.Errorf("reported %v", s)
				}
			}
			// Without backoff there would be about one held connection per probe. Each comes with a knock.
			if held := (int(accepted.Load()) - len(got)) / 2; held > len(got)/2 {
				t.Errorf("%d connections on hold beside %d probes", held, len(got))
			}
		})
	}
}

func TestHoldLetsGoOfATargetThatItBlocks(t *testing.T) {
	for _, c := range []struct {
		name     string
		workers  int           // each serves one connection at a time
		startup  time.Duration // the port is open meanwhile, but nothing accepts
		latency  time.Duration
		held     int64
		warnings int
	}{
		{name: "one worker", workers: 1, warnings: 1},
		{name: "one worker that starts slowly", workers: 1, startup: 20 * time.Second, warnings: 1},
		{name: "one worker far away", workers: 1, latency: 300 * time.Millisecond, warnings: 1},
		{name: "many workers", workers: 8, held: 1},
		{name: "many workers that start slowly", workers: 8, startup: 20 * time.Second, held: 1},
		{name: "many workers far away", workers: 8, latency: 300 * time.Millisecond, held: 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				network := memnet.New(1)
				network.SetFaults(memnet.Faults{Delay: c.latency})
				agent := network.AddHost(netip.MustParseAddr("192.0.2.1")).Start()
				defer agent.Kill()
				target := network.AddHost(netip.MustParseAddr("192.0.2.2")).Start()
				defer target.Kill()

				l, err := target.Listen("tcp", "192.0.2.2:80")
				if err != nil {
					t.Fatal(err)
				}
				defer l.Close()
				var busy atomic.Int64
				for range c.workers {
					time.AfterFunc(c.startup, func() { serveOneAtATime(l, &busy) })
				}

				var logged bytes.Buffer
				run := newRunner(t, &recorder{}, nil, func(cfg *Config) {
					cfg.Network = agent
					cfg.Logger = slog.New(slog.NewTextHandler(&logged, nil))
				})
				run.Reconcile([]catalog.CheckDefinition{{ID: "c", TCP: "192.0.2.2:80", Interval: time.Hour, Hold: true}}, nil)

				for _, pause := range []time.Duration{time.Minute, 3 * holdRenewAfter} {
					advance(pause)
					if got := busy.Load(); got != c.held {
						t.Errorf("after %v more: %d workers wait on a held connection, want %d", pause, got, c.held)
					}
				}

				run.Close()
				if got := strings.Count(logged.String(), "a held connection blocks the target"); got != c.warnings {
					t.Errorf("%d warnings, want %d:\n%s", got, c.warnings, &logged)
				}
			})
		})
	}
}

// serveOneAtATime reads each connection to its end before it accepts the next.
func serveOneAtATime(l net.Listener, busy *atomic.Int64) {
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}

		busy.Add(1)
		io.Copy(io.Discard, conn)
		conn.Close()
		busy.Add(-1)
	}
}

func TestHoldRespectsBudget(t *testing.T) {
	r := newCrashableListener(t)
	accept(t, r)
	o := &recorder{}
	run := newRunner(t, o, nil, func(cfg *Config) { cfg.MaxInitialDelay, cfg.MaxHeld = time.Millisecond, 1 })
	var defs []catalog.CheckDefinition
	for _, id := range []string{"a", "b", "c"} {
		defs = append(defs, catalog.CheckDefinition{ID: id, TCP: r.Addr().String(), Interval: time.Hour, Hold: true})
	}
	run.Reconcile(defs, nil)
	testwait.Until(t, "three probes, one held connection and its knock", func() bool { return r.accepted() == 5 })
	run.Reconcile(nil, nil)
	testwait.Until(t, "the budget to be released", func() bool { return run.held.remaining.Load() == 1 })
	run.Close()
	if n := r.accepted(); n != 5 {
		t.Errorf("%d connections, want 5", n)
	}
}

func TestHoldTarget(t *testing.T) {
	for _, c := range []struct {
		def  catalog.CheckDefinition
		want string
	}{
		{catalog.CheckDefinition{HTTP: "http://h/x"}, "h:80 false []"},
		{catalog.CheckDefinition{HTTP: "https://u:p@h/x", HTTP2: true}, "h:443 true [h2]"},
		{catalog.CheckDefinition{HTTP: "https://[::1]:8443"}, "[::1]:8443 true []"},
		{catalog.CheckDefinition{GRPC: "h:1/s", GRPCUseTLS: true}, "h:1 true [h2]"},
		{catalog.CheckDefinition{TCP: "h:1", TCPUseTLS: true}, "h:1 true []"},
	} {
		at, secure, protos := holdTarget(&c.def)
		if got := strings.TrimSpace(strings.Join([]string{at, map[bool]string{false: "false", true: "true"}[secure], "[" + strings.Join(protos, " ") + "]"}, " ")); got != c.want {
			t.Errorf("%+v: %q, want %q", c.def, got, c.want)
		}
	}
}

func TestBudget(t *testing.T) {
	b := newConnBudget(2)
	for i, want := range []bool{true, true, false, false} {
		if b.tryAcquire() != want {
			t.Errorf("take %d: not %v", i, want)
		}
	}
	b.release()
	if !b.tryAcquire() || b.tryAcquire() {
		t.Error("a release did not free exactly one slot")
	}
	if n := defaultMaxHeld(); n < 16 || n > 50_000 {
		t.Errorf("%d connections may be kept by default", n)
	}
}
