package agent

import (
	"bytes"
	"cmp"
	"context"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"
	"go.uber.org/goleak"

	"muster/catalog"
	"muster/catalog/pkg/sockets"
	"muster/catalog/pkg/wait"
	"muster/catalog/view"
	"muster/cmd/internal/config"
	"muster/consensus/gossip"
	"muster/contrib/testkit/testdisk"
	"muster/contrib/testkit/testenv"
	"muster/contrib/testkit/testhost"
	"muster/contrib/testkit/testsize"
	"muster/contrib/testkit/testwait"
)

// TestMain checks for leaked goroutines. It retries, because memberlist's last probe can outlive its pool by several
// intervals on a busy machine.
// boundMemory keeps the tests below 1.5 GB on any number of cores.
func boundMemory() {
	// The tests start hundreds of short-lived agents, so they trade memory for time, up to a limit.
	debug.SetGCPercent(400)
	debug.SetMemoryLimit(1 << 30)

	// Each parallel test holds a whole cluster. The flags have not been parsed yet, so -parallel still overrides this.
	if err := flag.Set("test.parallel", fmt.Sprint(min(runtime.GOMAXPROCS(0), 4))); err != nil {
		panic(err)
	}
}

func TestMain(m *testing.M) {
	testenv.Clear()

	boundMemory()
	if err := os.Setenv("TMPDIR", testdisk.FastDir()); err != nil {
		panic(err)
	}
	prepareResolver()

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

// prepareResolver lets Go's resolver make its global channels, with a lookup that sends nothing. If a test in virtual
// time made them, any other test that used them would panic.
func prepareResolver() {
	r := &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		return nil, net.ErrClosed
	}}
	_, _ = r.LookupHost(context.Background(), "name.invalid.")
}

// scenario marks a test that needs real sockets or processes, and so waits for real timers.
// It runs in parallel with the others, and -short skips it.
func scenario(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("waits for real timers")
	}
	t.Parallel()
}

var loopback = netip.MustParseAddr("127.0.0.1")

// freshPort returns a port that no other test has used, on the test's network.
func freshPort(t testing.TB) int {
	t.Helper()
	if v, virtual := t.(*virtualT); virtual {
		return v.freshPort()
	}

	return testhost.FreshPort(t)
}

// formerPort returns the port of an agent that has stopped, as soon as it is free.
func formerPort(t testing.TB, addr netip.AddrPort) uint16 {
	t.Helper()
	if _, virtual := t.(*virtualT); !virtual {
		testhost.AwaitFreePort(t, int(addr.Port()))
	}

	return addr.Port()
}

// testAgent is an agent that is started as main starts it.
type testAgent struct {
	*Agent
	setup
	t    testing.TB
	dir  string // its config directory
	http *http.Client
	log  *logBuffer
	dead bool // killed, so Close may fail

	host     *virtualHost    // nil: this machine
	programs sockets.Network // of the programs on its host, which use HTTP and DNS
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
	network sockets.Network // only in real time
	after   *testAgent      // take over this agent's host, and its server and gossip ports; nil: new ports

	configDir string // empty: a new one
	machine   string // the name of its host in virtual time; empty: the node's
	cloned    error  // see Options.Cloned

	resolvConf string // empty: the host has none
}

// noNumber is the value of setup.expect for a server with neither bootstrap nor bootstrap_expect.
const noNumber = -1

// startAgent starts an agent with the given config files, by name. Without a data directory it runs in dev mode.
func startAgent(t testing.TB, dataDir string, files map[string]string) *testAgent {
	t.Helper()
	return setup{dataDir: dataDir, files: files}.start(t)
}

func (s setup) start(t testing.TB) *testAgent {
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
func (s setup) make(t testing.TB) (*testAgent, error) {
	t.Helper()
	a := &testAgent{t: t, setup: s, dir: t.TempDir()}
	a.dir = cmp.Or(s.configDir, a.dir)
	for name, text := range s.files {
		a.write(name, text)
	}
	name := cmp.Or(s.name, "n1")
	addr, network := a.placeOnHost(cmp.Or(s.machine, name))
	flags := map[string]any{"node_name": name, "ports.dns": 0, "ports.http": 0, "ports.server": 0, "ports.serf_lan": 0, "ports.serf_wan": 0}
	if s.join != nil {
		flags["retry_join"] = s.join
	}
	if s.dataDir != "" {
		flags["ports.server"], flags["ports.serf_lan"], flags["ports.serf_wan"] = freshPort(t), freshPort(t), freshPort(t)
	}
	if s.after != nil {
		flags["ports.serf_lan"] = formerPort(t, s.after.node.LAN.Addr())
		flags["ports.server"] = formerPort(t, s.after.raftAddr())
		if s.after.node.WAN != nil {
			flags["ports.serf_wan"] = formerPort(t, s.after.node.WAN.Addr())
		}
	}
	if a.host != nil {
		flags["bind_addr"] = addr.String()
	}
	if s.dc != "" {
		flags["datacenter"] = s.dc
	}
	if s.dataDir != "" {
		flags["data_dir"], flags["server"], flags["bind_addr"] = s.dataDir, !s.client, addr.String()
		if s.expect > 0 && !s.client {
			flags["bootstrap_expect"] = s.expect
		} else if !s.client && s.expect != noNumber {
			flags["bootstrap"] = true
		}
	}
	o := config.LoadOptions{Dev: s.dataDir == "", Paths: []string{a.dir}, Flags: flags}
	load := func(files *config.Files) (config.Config, error) {
		cfg, err := o.Load(files)
		cfg.LeaveDrainTime = 0
		// A running probe outlives its pool. With WAN timing that takes seconds, which would delay the leak check.
		cfg.Gossip.WAN.Timing = gossip.LANTiming()
		if s.tweak != nil {
			s.tweak(&cfg)
		}
		return cfg, err
	}
	cfg, err := config.Start(load, config.ReadFiles(o.Paths))
	if err != nil {
		t.Fatal(err)
	}
	log := &logBuffer{}
	a.log = log
	opts := Options{
		Version: "0.0.0-test", LogOutput: log, LoadConfig: load, Network: network, FallbackEpoch: "test", Cloned: s.cloned,
		ResolvConf: s.resolvConf,
	}
	if v, virtual := t.(*virtualT); virtual {
		opts.Resolve = v.resolve
	}
	a.Agent, err = New(cfg, opts)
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

// placeOnHost chooses the host of an agent that is not built yet. It returns the agent's address and network.
func (a *testAgent) placeOnHost(name string) (netip.Addr, sockets.Network) {
	a.http = &http.Client{Transport: &http.Transport{DialContext: a.dial}}

	v, virtual := a.t.(*virtualT)
	if !virtual {
		a.programs = sockets.System{}
		return loopback, a.network
	}

	if a.after != nil {
		a.host = a.after.host
	} else {
		a.host = v.host(hostName(name, a.dc))
	}
	a.programs = a.host.Start()
	return a.host.addr, a.host.Start()
}

// dial connects as a program on the agent's host does.
func (a *testAgent) dial(ctx context.Context, network, address string) (net.Conn, error) {
	return a.programs.Dial(ctx, new(net.Dialer), network, address)
}

// addr returns the IP address that the agent advertises.
func (a *testAgent) addr() string { return a.config().AdvertiseAddr.String() }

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
		return a.dial(ctx, network, a.dns.Addrs()[0].String())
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
func (a *testAgent) awaitLatestLevel() {
	a.t.Helper()
	testwait.NoError(a.t, "the newest rules", func() error {
		if got := a.node.State.Snapshot().Level(); got != catalog.Level {
			return fmt.Errorf("level %d", got)
		}
		return nil
	})
}

func (a *testAgent) resolves(what, name, want string) {
	a.t.Helper()
	testwait.Equal(a.t, what+": "+name, want, func() string { return a.lookup(name) })
}

func (a *testAgent) mustPut(path, body string) {
	a.t.Helper()
	if code, text := a.call("PUT", path, body); code != 200 {
		a.t.Fatalf("PUT %s: %d %s", path, code, text)
	}
}

// status returns the status code of a request.
func (a *testAgent) status(method, path, body string) int {
	a.t.Helper()
	code, _ := a.call(method, path, body)
	return code
}

// shows polls a path until the response has the status and contains the text.
func (a *testAgent) shows(path string, status int, text string) {
	a.t.Helper()
	testwait.NoError(a.t, path, func() error {
		if code, body := a.call("GET", path, ""); code != status || !strings.Contains(body, text) {
			return fmt.Errorf("%d %.2000s, want %d with %q", code, body, status, text)
		}
		return nil
	})
}

// put retries a write until it succeeds. A busy machine causes elections, which can outlast a short hold timeout.
func (a *testAgent) put(path, body string) {
	a.t.Helper()
	testwait.NoError(a.t, a.name+" writes "+path, func() error {
		if code, text := a.call("PUT", path, body); code != http.StatusOK || text != "true" {
			return fmt.Errorf("%d %s", code, text)
		}
		return nil
	})
}

func (a *testAgent) setKey(key, value string) {
	a.t.Helper()
	testwait.Equal(a.t, "write of "+key, "200 true", func() string {
		code, text, err := a.try(http.MethodPut, "/v1/kv/"+key, value)
		if err != nil {
			return err.Error()
		}
		return fmt.Sprint(code, " ", strings.TrimSpace(text))
	})
}

// logged waits for a log line that contains all parts.
func (a *testAgent) logged(parts ...string) {
	a.t.Helper()
	testwait.Equal(a.t, "log with "+strings.Join(parts, " and "), "found", func() string {
		for line := range strings.Lines(a.log.String()) {
			if !slices.ContainsFunc(parts, func(p string) bool { return !strings.Contains(line, p) }) {
				return "found"
			}
		}
		return "nothing"
	})
}

// ask sends an A query to this agent. It returns an error unless the reply has addresses.
func (a *testAgent) ask(ctx context.Context, name string) (*dns.Msg, error) {
	conn, err := a.dial(ctx, "udp", a.DNSAddrs()[0].String())
	if err != nil {
		return nil, err
	}
	defer conn.Close()

	query := new(dns.Msg).SetQuestion(name+".", dns.TypeA).SetEdns0(1232, false)
	client := dns.Client{Timeout: 5 * time.Second}
	r, _, err := client.ExchangeWithConnContext(ctx, query, &dns.Conn{Conn: conn})
	if err != nil {
		return nil, err
	}
	if r.Rcode != dns.RcodeSuccess || len(r.Answer) == 0 {
		return r, fmt.Errorf("%s with %d answers, extended errors %q", dns.RcodeToString[r.Rcode], len(r.Answer), extended(r))
	}
	return r, nil
}

// extended returns the codes of a reply's extended DNS errors, separated by spaces.
func extended(r *dns.Msg) string {
	if r == nil || r.IsEdns0() == nil {
		return ""
	}

	var codes []string
	for _, option := range r.IsEdns0().Option {
		if e, is := option.(*dns.EDNS0_EDE); is {
			codes = append(codes, fmt.Sprint(e.InfoCode))
		}
	}
	return strings.Join(codes, " ")
}

// queryLoad queries agents for a name continuously and records failures.
type queryLoad struct {
	t    testing.TB
	name string
	on   map[string]func() // by agent: stops the queries

	mu     sync.Mutex
	asked  map[string]int
	failed []string
}

func newQueryLoad(t testing.TB, name string) *queryLoad {
	return &queryLoad{t: t, name: name, on: map[string]func(){}, asked: map[string]int{}}
}

// begin starts querying the agents.
func (q *queryLoad) begin(agents ...*testAgent) {
	pause := testsize.Pick(50*time.Millisecond, 10*time.Millisecond, 2*time.Millisecond)
	for _, a := range agents {
		ctx, cancel := context.WithCancel(context.Background())
		var asking sync.WaitGroup
		asking.Go(func() {
			for ctx.Err() == nil {
				q.once(ctx, a)
				_ = wait.Sleep(ctx, pause)
			}
		})
		end := func() { cancel(); asking.Wait() }
		q.on[a.name] = end
		q.t.Cleanup(end)
	}
}

func (q *queryLoad) once(ctx context.Context, a *testAgent) {
	_, err := a.ask(ctx, q.name)
	if ctx.Err() != nil {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.asked[a.name]++
	if err != nil {
		q.failed = append(q.failed, a.name+": "+err.Error())
	}
}

// end stops querying agents that are about to stop.
func (q *queryLoad) end(agents ...*testAgent) {
	for _, a := range agents {
		q.on[a.name]()
		delete(q.on, a.name)
	}
}

// count returns how many queries an agent has received.
func (q *queryLoad) count(name string) int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.asked[name]
}

// more waits until each agent has received 20 more queries.
func (q *queryLoad) more(agents ...*testAgent) {
	q.t.Helper()
	for _, a := range agents {
		before := q.count(a.name)
		testwait.Until(q.t, "more queries to "+a.name, func() bool { return q.count(a.name) >= before+20 })
	}
}

// requireNoFailures stops all queries, and fails the test if any of them failed.
func (q *queryLoad) requireNoFailures() {
	q.t.Helper()
	for _, end := range q.on {
		end()
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	total := 0
	for _, n := range q.asked {
		total += n
	}
	q.t.Logf("%d questions, %d failed", total, len(q.failed))
	if total == 0 {
		q.t.Error("no query was sent")
	}
	const maxReported = 20
	for _, f := range q.failed[:min(maxReported, len(q.failed))] {
		q.t.Error(f)
	}
}

// server returns the components of an agent that is a server.
func (a *Agent) server() *serverRole { return a.role.(*serverRole) }

// view returns the view of an agent that is a client.
func (a *Agent) view() *view.View { return a.role.(*clientRole).place.View }

// raftAddr returns the advertised server port. It is zero on a client.
func (a *Agent) raftAddr() netip.AddrPort {
	if s, is := a.role.(*serverRole); is {
		return netip.MustParseAddrPort(s.addr)
	}
	return netip.AddrPort{}
}
