package agent

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"muster/catalog"
	"muster/cmd/internal/config"
	"muster/consensus/gossip"
)

// TestMain checks for leaked goroutines. It retries, because memberlist's last probe can outlive its pool by several
// intervals on a busy machine.
func TestMain(m *testing.M) {
	code := m.Run()
	if code == 0 {
		var err error
		for end := time.Now().Add(30 * time.Second); time.Now().Before(end); {
			if err = goleak.Find(); err == nil {
				break
			}
		}
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			code = 1
		}
	}
	os.Exit(code)
}

// testAgent is an agent that is started as main starts it.
type testAgent struct {
	*Agent
	setup
	t    *testing.T
	dir  string // its config directory
	http *http.Client
	log  *logBuffer
	dead bool // killed, so Close may fail
}

// setup holds what a test chooses about an agent. Everything else has its production default.
type setup struct {
	name    string // empty: n1
	dataDir string // empty: everything in memory
	client  bool
	expect  int // bootstrap_expect; 0 makes a server bootstrap alone
	dc      string
	join    []string // retry_join
	files   map[string]string
	tweak   func(*config.Config)
	network network
	after   *testAgent // take over this agent's server and gossip ports; nil: new ports
}

// startAgent starts an agent with the given config files, by name. Without a data directory it runs in dev mode.
func startAgent(t *testing.T, dataDir string, files map[string]string) *testAgent {
	t.Helper()
	return setup{dataDir: dataDir, files: files}.start(t)
}

func (s setup) start(t *testing.T) *testAgent {
	t.Helper()
	a, err := s.make(t)
	if err != nil {
		t.Fatal(err)
	}
	if err := a.Start(); err != nil {
		t.Fatal(err)
	}
	return a
}

// make builds an agent without starting it, and returns the error of New.
func (s setup) make(t *testing.T) (*testAgent, error) {
	t.Helper()
	a := &testAgent{t: t, setup: s, dir: t.TempDir(), http: &http.Client{Transport: &http.Transport{}}}
	for name, text := range s.files {
		a.write(name, text)
	}
	name := cmp.Or(s.name, "n1")
	flags := map[string]any{"node_name": name, "ports.dns": 0, "ports.http": 0, "ports.server": 0, "ports.serf_lan": 0, "ports.serf_wan": 0}
	if s.join != nil {
		flags["retry_join"] = s.join
	}
	if s.after != nil {
		flags["ports.serf_lan"], flags["ports.server"] = s.after.node.LAN.Addr().Port(), s.after.node.RaftAddr.Port()
		if s.after.node.WAN != nil {
			flags["ports.serf_wan"] = s.after.node.WAN.Addr().Port()
		}
	}
	if s.dc != "" {
		flags["datacenter"] = s.dc
	}
	if s.dataDir != "" {
		flags["data_dir"], flags["server"], flags["bind_addr"] = s.dataDir, !s.client, "127.0.0.1"
		if s.expect > 0 && !s.client {
			flags["bootstrap_expect"] = s.expect
		} else if !s.client {
			flags["bootstrap"] = true
		}
	}
	o := config.LoadOptions{Dev: s.dataDir == "", Paths: []string{a.dir}, Flags: flags}
	load := func() (config.Config, error) {
		cfg, err := config.Load(o)
		cfg.LeaveDrainTime = 0
		// A running probe outlives its pool. With WAN timing that takes seconds, which would delay the leak check.
		cfg.Gossip.WAN.Timing = gossip.LANTiming()
		if s.tweak != nil {
			s.tweak(&cfg)
		}
		return cfg, err
	}
	cfg, err := load()
	if err != nil {
		t.Fatal(err)
	}
	log := &logBuffer{}
	a.log = log
	a.Agent, err = New(cfg, Options{Version: "0.0.0-test", LogOutput: log, LoadConfig: load, network: s.network})
	if err != nil {
		return nil, err
	}
	t.Cleanup(func() {
		a.http.CloseIdleConnections()
		if err := a.Close(); err != nil && !a.dead {
			t.Error(err)
		}
		if t.Failed() {
			t.Logf("log of %s:\n%s", name, log)
		}
	})
	return a, nil
}

// logBuffer is a log that tests read while agents write it.
type logBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *logBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

func (a *testAgent) write(name, text string) {
	a.t.Helper()
	if err := os.WriteFile(filepath.Join(a.dir, name), []byte(text), 0o600); err != nil {
		a.t.Fatal(err)
	}
}

// lookup resolves a name at this agent. It returns the sorted addresses, "" for a missing name, or the error text.
func (a *testAgent) lookup(name string) string {
	r := &net.Resolver{PreferGo: true, StrictErrors: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, a.dns.Addrs()[0].String())
	}}
	addrs, err := r.LookupHost(a.t.Context(), name+".")
	if dnsErr, ok := err.(*net.DNSError); ok && dnsErr.IsNotFound {
		return ""
	}
	if err != nil {
		return err.Error()
	}
	slices.Sort(addrs)
	return strings.Join(addrs, " ")
}

// call returns status and body of an HTTP request.
func (a *testAgent) call(method, path, body string) (int, string) {
	a.t.Helper()
	code, text, err := a.try(method, path, body)
	if err != nil {
		a.t.Fatal(err)
	}
	return code, strings.TrimSpace(text)
}

// try is like call, but safe in any goroutine, and it does not trim the body.
func (a *testAgent) try(method, path, body string) (int, string, error) {
	req, err := http.NewRequestWithContext(a.t.Context(), method, "http://"+a.Agent.http.Addrs()[0].String()+path, strings.NewReader(body))
	if err != nil {
		return 0, "", err
	}
	resp, err := a.http.Do(req)
	if err != nil {
		return 0, "", err
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(resp.Body)
	return resp.StatusCode, string(data), err
}

func (a *testAgent) want(method, path, body string, status int, text string) {
	a.t.Helper()
	if code, got := a.call(method, path, body); code != status || got != text {
		a.t.Errorf("%s %s: %d %q, want %d %q", method, path, code, got, status, text)
	}
}

// awaitLatestLevel waits until the catalog is at the newest level, which needs all servers to support it.
func (a *testAgent) followsAllRules() {
	a.t.Helper()
	await(a.t, "the newest rules", func() error {
		if got := a.node.State.Snapshot().Level(); got != catalog.Level {
			return fmt.Errorf("level %d", got)
		}
		return nil
	})
}

// eventually polls until get returns want, within ten seconds.
func eventually(t *testing.T, what, want string, get func() string) {
	t.Helper()
	got := ""
	for deadline := time.Now().Add(10 * time.Second); time.Now().Before(deadline); <-time.After(5 * time.Millisecond) {
		if got = get(); got == want {
			return
		}
	}
	t.Fatalf("%s: %q, want %q", what, got, want)
}

func (a *testAgent) resolves(what, name, want string) {
	a.t.Helper()
	eventually(a.t, what+": "+name, want, func() string { return a.lookup(name) })
}
