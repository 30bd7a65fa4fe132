package leader

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/health"
	"muster/catalog/local"
	"muster/catalog/pkg/restartstate"
	"muster/catalog/pkg/sockets"
	"muster/catalog/state"
	"muster/consensus/liveness"
	"muster/metrics"
	"muster/probes"
)

// This file has the hosts on which TestGeneratedFailovers plays. Their probes, registrations, journals and sync are the
// real ones, and so are the state and the leader's clock. Only the databases and the verdicts on nodes are imitated. The
// parts take turns, so that a seed fixes the order of all that happens.

// fakeRedis is a database, and the network in which a probe finds it.
type fakeRedis struct {
	sockets.Network

	up      atomic.Bool
	primary atomic.Bool
	refuses atomic.Bool // it is full, or fenced
}

func (d *fakeRedis) Dial(context.Context, *net.Dialer, string, string) (net.Conn, error) {
	if !d.up.Load() {
		return nil, syscall.ECONNREFUSED
	}

	info := "role:slave"
	if d.primary.Load() {
		info = "role:master"
	}
	reply := fmt.Sprintf("+PONG\r\n$%d\r\n%s\r\n", len(info), info)
	if d.refuses.Load() {
		reply = "-ERR max number of clients reached\r\n"
	}

	client, server := net.Pipe()
	go func() {
		defer server.Close()
		_, _ = server.Read(make([]byte, 256)) // if the probe has given up, it needs no reply
		_, _ = io.WriteString(server, reply)
	}()
	return client, nil
}

// dbHost is a host with a database and an agent.
type dbHost struct {
	name  string
	db    fakeRedis
	dir   string
	boots int
	id    int // its node ID, which a fresh installation changes

	agent  *dbAgent // nil while it is stopped
	silent int      // seconds since the agent has last reported
}

type dbAgent struct {
	journal *restartstate.Journal
	store   *local.Store
	syncer  *local.Syncer
	runner  *probes.Runner
}

func (h *dbHost) node() catalog.Node {
	return catalog.Node{Name: h.name, ID: fmt.Sprintf("00000000-0000-0000-0000-%012d", h.id), Address: "10.0.0.1"}
}

// dbCluster is the servers, and the hosts of the service db.
type dbCluster struct {
	t       *testing.T
	servers *roleCluster
	clock   *tagClock // nil while the servers are down
	lostAt  atomic.Pointer[time.Time]
	hosts   []*dbHost
	metrics *metrics.Registry

	singlePrimary    bool
	leaveOnTerminate bool
}

func newDBCluster(t *testing.T, singlePrimary, leaveOnTerminate bool) *dbCluster {
	s := state.New()
	c := &dbCluster{
		t: t, singlePrimary: singlePrimary, leaveOnTerminate: leaveOnTerminate, metrics: metrics.New(metrics.Build{}),
		servers: &roleCluster{state: s, overlay: state.NewOverlay(s), silent: map[string]time.Time{}},
	}
	t.Cleanup(func() {
		for _, h := range c.hosts {
			c.killAgent(h)
		}
	})

	c.apply(&command.SetLevel{Level: catalog.Level})
	c.setVerdict(&dbHost{name: "app"}, health.Alive) // a client that lives shows that the servers are not cut off
	c.startServers()

	for n, name := range []string{"a", "b", "c"} {
		c.hosts = append(c.hosts, &dbHost{name: name, id: n + 1, dir: t.TempDir()})
	}
	return c
}

func (c *dbCluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *dbCluster) apply(cmd command.Command) {
	c.t.Helper()
	_, err := c.servers.Apply(c.t.Context(), cmd)
	c.must(err)
}

func (c *dbCluster) snapshot() *state.Snapshot { return c.servers.state.Snapshot() }

func (c *dbCluster) setVerdict(h *dbHost, is catalog.Condition) {
	c.apply(&command.Register{Node: h.node(), Checks: []*catalog.Check{health.NodeCheck(h.name, is)}})
}

func (c *dbCluster) startServers() {
	c.lostAt.Store(nil)
	c.clock = &tagClock{
		applier: c.servers, snapshot: c.snapshot, exclusions: c.servers.overlay.Exclusions, silence: c.servers,
		log: slog.New(slog.DiscardHandler),
		limits: func() liveness.Limits {
			return liveness.Limits{Silence: liveness.DefaultSilence, Serving: 5 * time.Second, CutOff: 30 * time.Second}
		},
	}
}

func (c *dbCluster) stopServers() {
	c.lostAt.Store(new(time.Now()))
	c.clock = nil
}

func (c *dbCluster) catalogAge() time.Duration {
	if since := c.lostAt.Load(); since != nil {
		return time.Since(*since)
	}
	return 0
}

// definition returns the file of the manual's recipe for Redis.
func (c *dbCluster) definition() catalog.ServiceDefinition {
	asks := func(role string) *catalog.CheckDefinition {
		return &catalog.CheckDefinition{Interval: time.Second, Redis: &catalog.DatabaseCheck{Role: role}}
	}
	return catalog.ServiceDefinition{
		Name: "db", Port: 6379, Check: asks(""),
		TagRules: []catalog.TagRuleDefinition{
			{Tag: "primary", Exclusive: true, SinglePrimary: &c.singlePrimary, Check: asks(catalog.RolePrimary)},
		},
	}
}

func (c *dbCluster) startAgent(h *dbHost) {
	if h.agent != nil {
		return
	}
	a := new(dbAgent)

	var err error
	a.journal, err = restartstate.Open(h.dir, fmt.Sprint("boot", h.boots), slog.New(slog.DiscardHandler))
	c.must(err)
	a.store, err = local.New(local.Config{Node: h.node, Journal: a.journal, CopyIndex: c.servers.state.Applied})
	c.must(err)

	a.syncer = local.NewSyncer(local.SyncConfig{Store: a.store, Applier: c.servers, Snapshot: c.snapshot})
	a.runner = probes.New(probes.Config{
		Report: a.store.Report, State: c.servers.state, StateAge: c.catalogAge, Node: h.name, Journal: a.journal,
		Network: &h.db, MaxInitialDelay: time.Nanosecond, Metrics: c.metrics.Checks, Logger: slog.New(slog.DiscardHandler),
	})

	h.agent = a
	c.loadFiles(h, c.definition())
}

// loadFiles is a reload, or the start of an agent. The health check runs a moment before the tag's check.
func (c *dbCluster) loadFiles(h *dbHost, services ...catalog.ServiceDefinition) {
	_, err := h.agent.store.LoadConfig(services, nil)
	c.must(err)

	var defs []catalog.CheckDefinition
	last := map[string]catalog.Status{}
	h.agent.runner.Reconcile(nil, nil)
	for _, service := range services {
		for _, def := range service.Normalize().Checks {
			defs = append(defs, def.At("10.0.0.1:6379"))
			last[def.ID] = h.agent.store.Check(def.ID).Status

			h.agent.runner.Reconcile(defs, last)
			time.Sleep(time.Millisecond)
		}
	}
}

// killAgent ends an agent without a word to the servers.
func (c *dbCluster) killAgent(h *dbHost) {
	if h.agent != nil {
		h.agent.runner.Close()
		c.must(h.agent.journal.Close())
		h.agent = nil
	}
}

func (c *dbCluster) stopAgent(h *dbHost) {
	c.killAgent(h)
	if c.leaveOnTerminate {
		c.removeNode(h)
	}
}

// removeNode is what leave and force-leave do to the catalog.
func (c *dbCluster) removeNode(h *dbHost) {
	if c.clock != nil {
		c.apply(&command.Deregister{Node: h.name})
	}
}

// second lets one second pass. Then the agents report in the given order, and the leader moves the tag if that is due.
func (c *dbCluster) second(order []int) {
	time.Sleep(time.Second + 10*time.Microsecond) // never the very moment of a probe
	synctest.Wait()
	if c.clock == nil {
		return
	}

	for _, n := range order {
		c.report(c.hosts[n])
	}

	snap := c.snapshot()
	contests, _ := snap.Contests()
	grants, _ := c.clock.due(snap, contests, time.Now())
	for _, grant := range grants {
		c.apply(grant)
	}
}

// report runs one pass of an agent's sync. If there is no agent, the host is found dead after two seconds.
func (c *dbCluster) report(h *dbHost) {
	verdict := c.snapshot().NodeCondition(h.name)
	if h.agent == nil {
		h.silent++
		if h.silent >= 2 && verdict == health.Alive {
			c.servers.silent[h.name] = time.Now()
			c.setVerdict(h, health.Dead)
		}
		return
	}

	ctx, cancel := context.WithCancel(c.t.Context())
	var syncing sync.WaitGroup
	syncing.Go(func() { h.agent.syncer.Run(ctx) })
	synctest.Wait()
	cancel()
	syncing.Wait()

	h.silent = 0
	if verdict != health.Alive {
		c.setVerdict(h, health.Alive)
	}
}

// named returns the host that primary.db.service.consul answers with, or nil.
func (c *dbCluster) named() *dbHost {
	for _, e := range c.snapshot().Entries("db") {
		for _, h := range c.hosts {
			if h.name == e.Instance.Node && e.Instance.HasTag("primary") && e.Status().Healthy() {
				return h
			}
		}
	}
	return nil
}

// force runs muster services force-primary on a host, and reports whether the servers have accepted it.
func (c *dbCluster) force(h *dbHost) bool {
	cmd := &command.ForcePrimary{Node: h.name, ID: "db", Tag: "primary", ServiceIndex: c.snapshot().ServiceIndex("db").Index}
	result, err := c.servers.Apply(c.t.Context(), cmd)
	return err == nil && result.OK
}
