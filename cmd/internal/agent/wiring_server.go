package agent

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"time"

	"muster/catalog"
	"muster/catalog/state"
	"muster/catalog/view"
	"muster/cmd/internal/config"
	"muster/consensus"
	"muster/consensus/leader"
	"muster/consensus/rpc"
	"muster/consensus/transport"
)

// buildServer makes the server port, the raft member behind it, and what answers other agents.
func (a *Agent) buildServer(cfg *config.Config) error {
	mux, err := transport.Listen(a.transportConfig(cfg, cfg.ServerListen()))
	if err != nil {
		return portHint(err, cfg.Ports)
	}
	a.closers.add("server port", mux.Close)
	// The port is known only now if the configuration left it to the kernel.
	port := mux.Addr().(*net.TCPAddr).Port
	a.raftAddr = netip.AddrPortFrom(cfg.AdvertiseAddr, uint16(port))
	a.state = state.New()
	a.replica, err = consensus.New(consensus.Config{
		Dir:               under(cfg.DataDir, "raft"),
		ID:                a.id,
		Address:           a.raftAddr.String(),
		Transport:         mux.Layer(transport.ProtoRaft),
		Locate:            a.whereabouts,
		Level:             a.levelOf,
		Bootstrap:         cfg.Bootstrap && !looksAround(cfg),
		Logger:            a.logs.With("component", "raft"),
		Metrics:           a.metrics.Raft,
		SnapshotThreshold: cfg.RaftSnapshotThreshold,
		SnapshotInterval:  cfg.RaftSnapshotInterval,
		TrailingLogs:      cfg.RaftTrailingLogs,
		HeartbeatTimeout:  time.Duration(cfg.RaftMultiplier) * heartbeatTimeout,
	}, a.state)
	if err != nil {
		return err
	}
	a.closers.add("raft", a.replica.Close)

	a.sessions = leader.NewSessionClock(a.replica, a.state.Snapshot, a.logs.With("component", "leader"))
	a.promises.HasState = a.replica.HasState
	layer := mux.Layer(transport.ProtoRPC)
	a.rpc = rpc.NewServer(rpc.ServerConfig{
		Listener: layer, Address: a.raftAddr.String(), Member: writes{a.replica, a.config},
		State: func() *state.State { return a.state }, Datacenter: cfg.Datacenter, Feed: a.feedSource, Access: a.access.forPort(),
		API:     http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { a.http.Passed().ServeHTTP(w, r) }),
		Lost:    func(member string, silent time.Duration) { a.lan.Doubt(member, silent) },
		Beat:    func(member string) { a.lan.Visit(member) },
		Promise: a.promises.Give, Standing: a.standing, Leave: a.release, Relay: func() *rpc.Forwarder { return a.forwarder },
		DNS:    a.answerMessage,
		Logger: a.logs.With("component", "rpc"), Metrics: a.metrics.RPC,
	})
	a.closers.add("rpc", a.rpc.Close)
	a.buildForwarder(cfg, layer.DialContext)
	mux.Start()
	return nil
}

// heartbeatTimeout is that of raft with a raft_multiplier of 1.
const heartbeatTimeout = 600 * time.Millisecond

// buildForwarder makes the way to other servers.
func (a *Agent) buildForwarder(cfg *config.Config, dial rpc.Dial) {
	f := rpc.ForwarderConfig{
		Node: a.id, Name: cfg.NodeName, Datacenter: cfg.Datacenter,
		State: func() *state.State { return a.state },
		Dial:  dial, Servers: a.servers, Hold: cfg.RPCHoldTimeout,
		Logger: a.logs.With("component", "rpc"), Metrics: a.metrics.RPC,
	}
	if a.access != nil {
		f.Secret = a.access.secret
	} else if a.announced != nil {
		f.Announced = a.announced.set
	}
	if a.replica != nil {
		f.Member, f.Address, f.Remote, f.DNS = writes{a.replica, a.config}, a.raftAddr.String(), a.ways, a.answerMessage
	} else {
		f.Leader, f.Stale = a.leaderOfView, func() (catalog.Freshness, bool) {
			s := a.view.Status()
			return catalog.Freshness{KnownLeader: s.Connected && s.Leader != "", LastContact: s.Age}, s.Ready
		}
	}
	a.forwarder = rpc.NewForwarder(f)
	a.closers.add("forwarder", a.forwarder.Close)
}

// feedSource is what followers of a datacenter get from this server.
func (a *Agent) feedSource(dc string) (view.Source, bool) {
	if !catalog.EqualFold(dc, a.config().Datacenter) {
		v, known := a.abroad.view(dc)
		if !known {
			return view.Source{}, false
		}
		return v.Source(), true
	}
	return view.Source{State: a.state, Age: a.age, Leader: a.replica.Leader, Ready: a.replica.Ready, Datacenters: a.agreed}, true
}

// startServer sets raft to work and what depends on it.
func (a *Agent) startServer() error {
	if err := a.replica.Start(); err != nil {
		return fmt.Errorf("start raft: %w", err)
	}
	a.background("failure watch", func(ctx context.Context) {
		select {
		case <-a.replica.Failed():
			if cause := a.replica.Quarantined(); cause != nil {
				a.saveWithdrawal(cause) // the agent keeps running, so that the operator can export the data
			} else {
				a.finish()
			}
		case <-ctx.Done():
		}
	})
	a.consul = &consulSync{Agent: a, changed: make(chan struct{})}
	a.leader = leader.New(a.leaderConfig())
	a.rpc.Start()
	a.background("zone transfers", a.transfer.Run)
	a.background("leader duties", func(ctx context.Context) { a.leader.Run(ctx, a.replica.Leading()) })
	if a.keeper != nil {
		a.background("snapshots", a.keeper.Run)
	}
	return nil
}

// leaderConfig is what this server's duties as the leader need.
func (a *Agent) leaderConfig() leader.Config {
	cfg := a.config()
	var initial func() string
	if a.access != nil {
		initial = func() string { return string(a.access.tokens.current().InitialManagement) }
	}
	return leader.Config{
		InitialManagement: initial, Zones: a.transfer.Lead, Mirror: a.consul.run,
		Datacenter: cfg.Datacenter, Version: cfg.HTTP.ConsulVersion, Node: a.id, Expect: cfg.BootstrapExpect,
		Raft: a.replica, Snapshot: a.state.Snapshot, Members: a.members, Expel: a.expel,
		Standing: a.standing, Ask: a.forwarder.Standing, Coordinates: a.lan.Coordinates,
		Abroad: a.leaderAbroad(), Sessions: a.sessions, SessionGrace: func() time.Duration { return a.config().SessionNodeGrace },
		Autopilot: cfg.Autopilot, Started: a.started, DrainTime: cfg.LeaveDrainTime, Logger: a.logs.With("component", "leader"),
	}
}

// standing is how far this server's log is.
func (a *Agent) standing() rpc.Standing {
	return rpc.Standing{
		Term: a.replica.Term(), LastIndex: a.replica.LastIndex(), LastContact: a.replica.LastContact(), Ready: a.replica.Ready(),
		Applied: a.state.Applied(), History: historyID(a.state.Snapshot()), Apart: a.difference(),
		Clock: time.Now().UnixMilli(), SlowDisk: a.replica.SlowDisk(),
	}
}
