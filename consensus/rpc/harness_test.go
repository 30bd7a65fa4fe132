package rpc

import (
	"context"
	"errors"
	"net"
	"net/http"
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
	"muster/catalog/pkg/sockets"
	"muster/catalog/state"
	"muster/catalog/view"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// cluster is a set of servers that share one log without raft.
type cluster struct {
	t   testing.TB
	net sockets.Network

	mu      sync.Mutex
	log     []command.Command
	leader  string
	changed notify.Notifier
	nodes   []*node
}

// node is a server with its copy of the state.
type node struct {
	paused, diverged error // set before use
	*cluster
	addr   string
	state  *state.State
	ln     *faultyListener
	server *Server
	relay  *Forwarder
	api    atomic.Pointer[http.HandlerFunc]
	ready  atomic.Bool
	lags   atomic.Bool // it does not apply what others write

	faults    atomic.Pointer[faults]
	indexed   atomic.Int64 // ReadIndex calls
	announced atomic.Int64 // AnnounceCommit calls
}

// faults are hooks in a member. Each may be nil.
type faults struct {
	before func(context.Context) error // before a command is written
	after  func(context.Context) error // after it is applied; its error replaces the result
	index  func(context.Context) error // in ReadIndex
}

func (n *node) fault(f faults) { n.faults.Store(&f) }

func (n *node) faulty(ctx context.Context, of func(*faults) func(context.Context) error) error {
	if f := n.faults.Load(); f != nil && of(f) != nil {
		return of(f)(ctx)
	}
	return nil
}

// newCluster starts servers. The first one leads.
func newCluster(t *testing.T, servers int) *cluster {
	return newClusterOn(t, sockets.System{}, servers)
}

// inVirtualTime runs a test in a synctest bubble, with a cluster on an in-memory network.
func inVirtualTime(t *testing.T, servers int, test func(*testing.T, *cluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // runs last: lets the goroutines of net/http end
		test(t, newClusterOn(t, inMemory(), servers))
	})
}

func newClusterOn(t testing.TB, net sockets.Network, servers int) *cluster {
	c := &cluster{t: t, net: net}
	for range servers {
		c.nodes = append(c.nodes, c.serve())
	}
	for _, n := range c.nodes {
		n.relay = c.agent(n)
	}
	c.lead(c.nodes[0].addr)
	return c
}

func (c *cluster) serve() *node {
	ln, err := c.net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		c.t.Fatal(err)
	}
	n := &node{cluster: c, addr: ln.Addr().String(), state: state.New(), ln: &faultyListener{Listener: ln, conns: map[net.Conn]struct{}{}}}
	n.ready.Store(true)
	n.server = NewServer(ServerConfig{
		Listener: n.ln, Address: n.addr, Member: n, State: n.state, Datacenter: "dc1",
		Peers: idlePeers{}, Knows: c.knows, Feed: n.feed, Relay: func() *Forwarder { return n.relay },
		API: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if h := n.api.Load(); h != nil {
				(*h)(w, r)
			}
		}),
	})
	n.server.Start()
	c.t.Cleanup(func() {
		if err := n.server.Close(); err != nil {
			c.t.Errorf("close server: %v", err)
		}
	})
	return n
}

func (n *node) serves(h http.HandlerFunc) { n.api.Store(&h) }

func (n *node) feed(dc string) (view.Source, bool) { return n, dc == "dc1" }

func (n *node) State() *state.State               { return n.state }
func (n *node) Age() time.Duration                { return 0 }
func (n *node) Ready() bool                       { return n.ready.Load() }
func (n *node) Datacenters() *catalog.Datacenters { return nil }

// lead sets the leader; "" means none.
func (c *cluster) lead(addr string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.leader = addr
	c.changed.Notify()
}

func (c *cluster) LeaderWatch() (string, <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.leader, c.changed.Changed()
}

func (c *cluster) Leader() string { addr, _ := c.LeaderWatch(); return addr }

func (c *cluster) Peers() []string {
	var peers []string
	for _, n := range c.nodes {
		peers = append(peers, n.addr)
	}
	return peers
}

// written returns the log.
func (c *cluster) written() []command.Command {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.log
}

func (n *node) Diverged() error { return n.diverged }

func (n *node) AnnounceCommit() { n.announced.Add(1) }

func (n *node) Paused() error { return n.paused }

func (n *node) IsLeader() bool { return n.Leader() == n.addr }

// Apply implements Member.
func (n *node) Apply(ctx context.Context, cmd command.Command) (command.Result, error) {
	if !n.IsLeader() {
		return command.Result{}, effectNone.err("not the leader")
	}
	if err := n.faulty(ctx, func(f *faults) func(context.Context) error { return f.before }); err != nil {
		return command.Result{}, err
	}
	res, err := n.append(cmd)
	if lost := n.faulty(ctx, func(f *faults) func(context.Context) error { return f.after }); lost != nil {
		return command.Result{}, lost
	}
	return res, err
}

func (n *node) append(cmd command.Command) (res command.Result, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.log = append(n.log, cmd)
	for _, other := range n.nodes {
		if other == n {
			res, err = n.catchUp()
		} else if !other.lags.Load() {
			other.catchUp()
		}
	}
	return res, err
}

// catchUp applies the missing part of the log. The caller holds the log's lock.
func (n *node) catchUp() (res command.Result, err error) {
	for i := n.state.Applied(); i < uint64(len(n.log)); i++ {
		res, err = n.state.Apply(i+1, n.log[i])
	}
	return res, err
}

// stopLagging applies the missing entries, and all later ones.
func (n *node) stopLagging() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.lags.Store(false)
	n.catchUp()
}

// Read implements Member.
func (n *node) Read(_ context.Context, mode catalog.Consistency) (catalog.Freshness, error) {
	if mode == catalog.Stale {
		return catalog.Freshness{KnownLeader: n.Leader() != "", LastContact: time.Minute}, nil
	}
	if !n.IsLeader() {
		return catalog.Freshness{}, catalog.Errorf(catalog.Unavailable, "not the leader")
	}
	return catalog.Freshness{KnownLeader: true}, nil
}

// ReadIndex implements Member.
func (n *node) ReadIndex(ctx context.Context, _ catalog.Consistency) (uint64, error) {
	n.indexed.Add(1)
	if err := n.faulty(ctx, func(f *faults) func(context.Context) error { return f.index }); err != nil {
		return 0, err
	}
	if !n.IsLeader() {
		return 0, catalog.Errorf(catalog.Unavailable, "not the leader")
	}
	return n.state.Applied(), nil
}

// die closes a server's listener and connections.
func (n *node) die() {
	n.ln.Close()
	n.ln.cut()
}

// agent returns a forwarder for a server. With nil it returns one for a client that uses the last server's state.
func (c *cluster) agent(n *node, change ...func(*ForwarderConfig)) *Forwarder {
	last := c.nodes[len(c.nodes)-1]
	cfg := ForwarderConfig{
		Node: "an agent", Name: "web1", Datacenter: "dc1", Dial: c.dial, Servers: c.Peers,
		State: func() *state.State { return last.state }, Leader: c.LeaderWatch,
		Stale: func() (catalog.Freshness, bool) { return catalog.Freshness{LastContact: time.Second}, true },
	}
	if n != nil {
		cfg.Member, cfg.Address, cfg.State = n, n.addr, func() *state.State { return n.state }
	}
	for _, f := range change {
		f(&cfg)
	}
	f := NewForwarder(cfg)
	c.t.Cleanup(func() { f.Close() })
	return f
}

// fixedLeader makes a client believe that a server always leads.
func fixedLeader(addr string) func(*ForwarderConfig) {
	return func(cfg *ForwarderConfig) {
		never := make(chan struct{})
		cfg.Leader = func() (string, <-chan struct{}) { return addr, never }
	}
}

func set(key string) *command.SetKey { return &command.SetKey{Key: []byte(key), Value: []byte("v")} }

func create(key string) *command.SetKey {
	return &command.SetKey{Key: []byte(key), Value: []byte("v"), CAS: true}
}

func register(name string) *command.Register {
	return &command.Register{Node: catalog.Node{Name: name, Address: "10.0.0.1"}}
}

var errCut = errors.New("the fault of this test")

func contains(err error, text string) bool { return err != nil && strings.Contains(err.Error(), text) }
