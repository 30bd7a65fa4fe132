package reach

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/pkg/notify"
	"muster/catalog/pkg/owndelay/delaytest"
	"muster/catalog/pkg/wait"
	"muster/catalog/state"
	"muster/consensus/gossip"
	"muster/contrib/testkit/memnet"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// observer is the agent "me", with a running tracker and a catalog.
type observer struct {
	*Tracker
	t     *testing.T
	rows  *state.State
	delay *delaytest.Process
	log   lines

	off      atomic.Bool
	reloaded notify.Notifier
}

// lines collects a log.
type lines struct {
	mu  sync.Mutex
	all []string
}

func (l *lines) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.all = append(l.all, string(p))
	return len(p), nil
}

func (l *lines) get() []string {
	l.mu.Lock()
	defer l.mu.Unlock()

	return slices.Clone(l.all)
}

func startObserver(t *testing.T, pool Gossip) *observer {
	o := &observer{t: t, rows: state.New(), delay: delaytest.Start(t)}
	o.Tracker = NewTracker(Config{
		Node: "me", Gossip: pool, Snapshot: o.rows.Snapshot, OwnDelay: o.delay.Meter, Beat: wait.NewBeat(),
		Logger: slog.New(slog.NewTextHandler(&o.log, nil)),
		Enabled: func() (bool, <-chan struct{}) {
			changed := o.reloaded.Changed()
			return !o.off.Load(), changed
		},
	})

	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { o.Run(ctx) })
	t.Cleanup(func() {
		cancel()
		running.Wait()
	})
	return o
}

func (o *observer) reload(enabled bool) {
	o.off.Store(!enabled)
	o.reloaded.Notify()
	synctest.Wait()
}

// register gives a node a service, and the leader's verdict.
func (o *observer) register(node string, status catalog.Status) {
	_, err := o.rows.Apply(o.rows.Applied()+1, &command.Register{
		Node:     catalog.Node{Name: node, Address: "192.0.2.1"},
		Instance: &catalog.Instance{ID: "web", Name: "web"},
		Checks:   []*catalog.Check{{ID: catalog.SerfHealth, Status: status}},
	})
	if err != nil {
		o.t.Fatal(err)
	}
}

func (o *observer) out() string { return strings.Join(o.OutOfReach().Names(), " ") }

const pollInterval = 100 * time.Millisecond

// becomes waits until exactly these hosts are out of reach.
func (o *observer) becomes(want string, within time.Duration) {
	o.t.Helper()

	for end := time.Now().Add(within); o.out() != want; time.Sleep(pollInterval) {
		if time.Now().After(end) {
			o.t.Fatalf("after %v, %q is out of reach, want %q", within, o.out(), want)
		}
	}
}

// stays lets time pass, in which exactly these hosts must be out of reach.
func (o *observer) stays(want string, d time.Duration) {
	o.t.Helper()

	for began := time.Now(); time.Since(began) < d; time.Sleep(pollInterval) {
		if o.out() != want {
			o.t.Fatalf("after %v, %q is out of reach, want %q", time.Since(began), o.out(), want)
		}
	}
}

// lan has real gossip pools on a network in memory: "me", and the hosts a, b and c.
type lan struct {
	*observer
	net       *memnet.Network
	hosts     map[string]*memnet.Host
	processes map[string]*memnet.Process
	addrs     map[string]netip.Addr
}

// onLAN runs a test for each IP family. All hosts have answered when it begins.
func onLAN(t *testing.T, name string, test func(*lan)) {
	for family, prefix := range map[string]string{"IPv4": "10.0.0.", "IPv6": "fd00::"} {
		t.Run(name+"/"+family, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				t.Cleanup(func() { time.Sleep(time.Minute) }) // memberlist does not wait for its last probe
				test(startLAN(t, prefix))
			})
		})
	}
}

func startLAN(t *testing.T, prefix string) *lan {
	l := &lan{
		net: memnet.New(1), hosts: map[string]*memnet.Host{}, processes: map[string]*memnet.Process{},
		addrs: map[string]netip.Addr{},
	}

	for n, name := range []string{"me", "a", "b", "c"} {
		pool := l.startPool(t, name, netip.MustParseAddr(fmt.Sprint(prefix, n+1)))
		if name == "me" {
			l.observer = startObserver(t, pool)
		} else if _, err := pool.Join(t.Context(), []string{netip.AddrPortFrom(l.addrs["me"], 8301).String()}); err != nil {
			t.Fatal(err)
		}
		l.register(name, catalog.Passing)
	}

	time.Sleep(time.Second)
	return l
}

func (l *lan) startPool(t *testing.T, name string, addr netip.Addr) *gossip.Pool {
	l.addrs[name] = addr
	l.hosts[name] = l.net.AddHost(addr)
	l.processes[name] = l.hosts[name].Start()

	pool, err := gossip.New(gossip.Config{
		Name: name, ID: "id-" + name, Datacenter: "dc1", Level: catalog.Level,
		Bind: netip.AddrPortFrom(addr, 8301), Network: l.processes[name],
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = pool.Close() }) // a killed process has no sockets to close

	if err := pool.Start(); err != nil {
		t.Fatal(err)
	}
	return pool
}

// block drops the packets that match a rule such as "me>a", or "me>a udp" for one protocol.
func (l *lan) block(rules ...string) {
	names := map[netip.Addr]string{}
	for name, addr := range l.addrs {
		names[addr] = name
	}

	l.net.SetFaults(memnet.Faults{Blocks: func(protocol string, from, to netip.AddrPort) bool {
		link := names[from.Addr()] + ">" + names[to.Addr()]
		return slices.Contains(rules, link) || slices.Contains(rules, link+" "+protocol)
	}})
}

const (
	learnTime  = 7 * time.Second // a turn for each of three hosts, three losses, and the sweep
	forgetTime = 7 * time.Second
)

func TestBrokenLinks(t *testing.T) {
	for _, tc := range []struct {
		name  string
		rules []string
		want  string
	}{
		{"a cut", []string{"me>a", "a>me"}, "a"},
		{"a host hears nothing", []string{"me>a"}, "a"},
		{"its replies are lost", []string{"a>me"}, "a"},
		{"two hosts", []string{"me>a", "me>c"}, "a c"},
		{"all hosts, which gossip then lists as failed", []string{"me>a", "me>b", "me>c"}, "a b c"},
		{"a cut between others", []string{"a>b", "b>a"}, ""},
		{"no UDP", []string{"me>a udp", "a>me udp"}, ""},
		{"no TCP", []string{"me>a tcp", "a>me tcp"}, ""},
	} {
		onLAN(t, tc.name, func(l *lan) {
			l.block(tc.rules...)
			l.becomes(tc.want, learnTime)
			l.stays(tc.want, time.Minute)

			l.block()
			l.stays(tc.want, cleanTime)
			l.becomes("", forgetTime-cleanTime)
		})
	}
}

func TestAgentsThatDoNotRunStayInReach(t *testing.T) {
	onLAN(t, "frozen", func(l *lan) {
		l.processes["a"].Pause()
		defer l.processes["a"].Resume()
		l.stays("", time.Minute)
	})
	onLAN(t, "stopped", func(l *lan) {
		l.processes["a"].Kill()
		l.stays("", time.Minute)
	})
}

func TestHostReturnsAlthoughTCPIsBlocked(t *testing.T) {
	onLAN(t, "its turn has a ping", func(l *lan) {
		l.block("me>a")
		l.becomes("a", learnTime)
		l.stays("a", 10*time.Second)

		l.block("me>a tcp")
		l.becomes("", 10*time.Second)
	})
}

// The firewall admits our pings only for a while after the host has sent us something, and never a connection.
func TestOneWayFirewall(t *testing.T) {
	onLAN(t, "the host stays in reach", func(l *lan) {
		l.reload(false)
		l.block("me>a tcp")
		l.reload(true)
		l.stays("", 10*time.Second)

		l.block("me>a")
		l.stays("", time.Minute)
	})
}

func TestReload(t *testing.T) {
	onLAN(t, "off forgets everything", func(l *lan) {
		l.block("me>a")
		l.becomes("a", learnTime)

		l.reload(true)
		l.stays("a", time.Second)

		l.reload(false)
		l.stays("", 10*time.Second)

		l.reload(true)
		l.stays("", 10*time.Second) // a has never answered since

		l.block("me>b")
		l.becomes("b", learnTime)
	})
}
