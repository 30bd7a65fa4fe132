package gossip

import (
	"bytes"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"muster/catalog"
	"muster/contrib/testkit/testwait"
)

// TestMain checks for leaked goroutines. memberlist's last probe can outlive Shutdown by several intervals.
func TestMain(m *testing.M) {
	code := m.Run()
	var err error
	for end := time.Now().Add(testwait.Timeout); time.Now().Before(end); {
		if err = goleak.Find(); err == nil {
			break
		}
	}
	if err != nil && code == 0 {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

var loopback = netip.MustParseAddrPort("127.0.0.1:0")

// fastTiming is the timing of the first release. It quickly detects failures of members that no server watches.
var fastTiming = Timing{ProbeInterval: 100 * time.Millisecond, ProbeTimeout: 40 * time.Millisecond, SuspicionMult: 10, GossipInterval: 50 * time.Millisecond}

// defaultTiming is a config option that selects the default timing.
func defaultTiming(c *Config) { c.Timing = Timing{} }

// agent returns the configuration of a test agent.
func agent(name string, change ...func(*Config)) Config {
	cfg := Config{Name: name, ID: "id-of-" + name, Datacenter: "dc1", Build: "1.2.3", Level: catalog.Level, Bind: loopback, Timing: fastTiming}
	for _, c := range change {
		c(&cfg)
	}
	return cfg
}

func server(c *Config) { c.Server, c.RPCPort, c.Expect = true, 8300, 3 }

func withDir(dir string) func(*Config) { return func(c *Config) { c.Dir, c.KeepKeys = dir, true } }

func withKeys(keys ...[]byte) func(*Config) { return func(c *Config) { c.Keys = keys } }

// newPool creates an agent that is closed at the end of the test.
func newPool(t testing.TB, cfg Config) *Pool {
	t.Helper()
	p, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { stop(t, p) })
	return p
}

// start runs an agent until the end of the test.
func start(t testing.TB, cfg Config) *Pool {
	t.Helper()
	p := newPool(t, cfg)
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	return p
}

func stop(t testing.TB, p *Pool) {
	t.Helper()
	if err := p.Close(); err != nil {
		t.Error(err)
	}
}

func join(t testing.TB, p *Pool, to ...*Pool) {
	t.Helper()
	var addrs []string
	for _, q := range to {
		addrs = append(addrs, q.Addr().String())
	}
	if _, err := p.Join(t.Context(), addrs); err != nil {
		t.Fatal(err)
	}
}

// form starts agents and waits until all know each other.
func form(t testing.TB, cfgs ...Config) []*Pool {
	t.Helper()
	var pools []*Pool
	for i, cfg := range cfgs {
		pools = append(pools, start(t, cfg))
		if i > 0 {
			join(t, pools[i], pools[0])
		}
	}
	for _, p := range pools {
		await(t, p, "all to be alive", func(members map[string]Member) bool {
			return len(members) == len(cfgs) && all(members, Alive)
		})
	}
	return pools
}

func byName(p *Pool) map[string]Member {
	members := map[string]Member{}
	for _, m := range p.Members() {
		members[m.Name] = m
	}
	return members
}

func all(members map[string]Member, s Status) bool {
	for m := range maps.Values(members) {
		if m.Status != s || m.Remembered {
			return false
		}
	}
	return true
}

// await waits until a pool's members satisfy ok.
func await(t testing.TB, p *Pool, what string, ok func(map[string]Member) bool) {
	t.Helper()
	deadline := time.After(testwait.Timeout)
	for {
		changed := p.Changed()
		if ok(byName(p)) {
			return
		}
		select {
		case <-changed:
		case <-deadline:
			t.Fatalf("%s timed out waiting for %s; its members are %+v", p.cfg.Name, what, p.Members())
		}
	}
}

// awaitStatus waits until a pool gives a member a status.
func awaitStatus(t testing.TB, p *Pool, name string, s Status) {
	t.Helper()
	await(t, p, name+" to be "+string(s), func(m map[string]Member) bool { return m[name].Status == s && !m[name].Remembered })
}

// logBuffer collects log output. It is safe for concurrent use.
type logBuffer struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (j *logBuffer) Write(p []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.buf.Write(p)
}

// lines returns the lines that contain all of the words.
func (j *logBuffer) lines(words ...string) (found []string) {
	j.mu.Lock()
	defer j.mu.Unlock()
next:
	for line := range strings.Lines(j.buf.String()) {
		for _, w := range words {
			if !strings.Contains(line, w) {
				continue next
			}
		}
		found = append(found, line)
	}
	return found
}

func withLog(j *logBuffer) func(*Config) {
	return func(c *Config) { c.Logger = slog.New(slog.NewTextHandler(j, nil)) }
}
