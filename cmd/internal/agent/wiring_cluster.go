package agent

import (
	"context"
	"crypto/x509"
	"io"
	"net"
	"net/http"
	"net/netip"
	"path/filepath"
	"time"

	"muster/catalog"
	"muster/catalog/admission"
	"muster/catalog/command"
	"muster/catalog/source"
	"muster/catalog/state"
	"muster/catalog/view"
	"muster/cmd/internal/agent/internal/datadir"
	"muster/cmd/internal/agent/internal/federation"
	"muster/cmd/internal/config"
	"muster/consensus"
	"muster/consensus/enroll"
	"muster/consensus/gossip"
	"muster/consensus/leader"
	"muster/consensus/rpc"
	"muster/consensus/transport"
)

// buildServer builds the server port, the raft replica and the RPC server.
func (a *Agent) buildServer(cfg *config.Config) error {
	mux, err := transport.Listen(a.transportConfig(cfg, cfg.ServerListen()))
	if err != nil {
		return portHint(err, cfg.Ports)
	}
	a.closers.add("server port", mux.Close)
	a.recheckPeers, a.enrolmentPort = mux.Recheck, mux.Layer(transport.ProtoEnroll)
	// The port is only known now if the configuration asked for port 0.
	port := mux.Addr().(*net.TCPAddr).Port
	a.node.RaftAddr = netip.AddrPortFrom(cfg.AdvertiseAddr, uint16(port))
	a.node.State = state.New()
	a.buildTimeline(cfg)
	a.node.Replica, err = consensus.New(consensus.Config{
		Dir:               datadir.Path(cfg.DataDir, "raft"),
		ID:                a.node.ID,
		Address:           a.node.RaftAddr.String(),
		Transport:         mux.Layer(transport.ProtoRaft),
		OpenBackend:       a.opts.OpenRaftBackend,
		BeforeSnapshot:    a.timeline.Sync,
		Locate:            a.node.ServerAddr,
		Level:             a.node.LevelOf,
		Bootstrap:         cfg.Bootstrap && !joinsBeforeBootstrap(cfg) || foundingFile(cfg) != "",
		Seed:              datadir.Path(cfg.DataDir, enroll.SeedFile),
		Logger:            a.logs.With("component", "raft"),
		Metrics:           a.metrics.Raft,
		SnapshotThreshold: cfg.RaftSnapshotThreshold,
		SnapshotInterval:  cfg.RaftSnapshotInterval,
		TrailingLogs:      cfg.RaftTrailingLogs,
		HeartbeatTimeout:  time.Duration(cfg.RaftMultiplier) * heartbeatTimeout,
	}, a.node.State)
	if err != nil {
		return err
	}
	a.closers.add("raft", a.node.Replica.Close)

	a.sessions = leader.NewSessionClock(a.node.Replica, a.node.State.Snapshot, a.logs.With("component", "leader"))
	a.promises.HasState = a.node.Replica.HasState
	layer := mux.Layer(transport.ProtoRPC)
	a.rpc = rpc.NewServer(rpc.ServerConfig{
		Listener: layer, Address: a.node.RaftAddr.String(), Member: a.member(),
		State: func() *state.State { return a.node.State }, Datacenter: cfg.Datacenter, Feed: a.feedSource, Access: a.enforcer.RPCAccess(),
		API:     http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { a.http.ForwardedHandler().ServeHTTP(w, r) }),
		Promise: a.promises.Give, Status: a.integrity.LogPosition, Leave: a.release, Relay: func() *rpc.Forwarder { return a.node.Forwarder },
		DNS: a.answerMessage, Timeline: a.timeline.Export,
		MayLease: func(member string, by *x509.Certificate) bool {
			return a.issuer().MayLease(a.node.State.Snapshot(), member, by)
		},
		Logger: a.logs.With("component", "rpc"), Metrics: a.metrics.RPC,
	})
	a.closers.add("rpc", a.rpc.Close)
	a.buildForwarder(cfg, layer.DialContext)
	mux.Start()
	return nil
}

// member returns the raft member that takes the writes of other agents and of programs.
func (a *Agent) member() rpc.Member {
	return admittedMember{a.node.Replica, a.admission, a.node.State, &a.sources}
}

// admittedMember lets commands wait for room before they reach raft, and lets the sources refuse them.
type admittedMember struct {
	rpc.Member
	admission *admission.Control
	state     *state.State
	sources   *source.Set
}

func (m admittedMember) Apply(ctx context.Context, c command.Command) (command.Result, error) {
	return m.admission.Commit(ctx, c, m.state.Snapshot, func() (command.Result, error) {
		if err := m.sources.Refuse(c); err != nil {
			return command.Result{}, err
		}
		return m.Member.Apply(ctx, c)
	})
}

// heartbeatTimeout is raft's heartbeat timeout at a raft_multiplier of 1.
const heartbeatTimeout = 600 * time.Millisecond

// buildForwarder builds the RPC client for the servers.
func (a *Agent) buildForwarder(cfg *config.Config, dial rpc.Dial) {
	f := rpc.ForwarderConfig{
		Node: a.node.ID, Name: cfg.NodeName, GossipIP: cfg.AdvertiseAddr.Unmap().String(), Datacenter: cfg.Datacenter,
		State: func() *state.State { return a.node.State },
		Dial:  dial, Servers: a.node.ServerAddrs, Hold: cfg.RPCHoldTimeout,
		Logger: a.logs.With("component", "rpc"), Metrics: a.metrics.RPC,
	}
	if a.enforcer != nil {
		f.Secret, f.Announced = a.secretFor, a.node.CompareACLMode
	} else if a.announced != nil {
		f.Announced = a.announced.Set
	}
	if a.node.Replica != nil {
		f.Member, f.Address, f.Remote, f.DNS = a.member(), a.node.RaftAddr.String(), a.directory.Servers, a.answerMessage
	} else {
		f.Leader, f.Stale = a.node.LeaderFromView, func() (catalog.Freshness, bool) {
			s := a.node.View.Status()
			return catalog.Freshness{KnownLeader: s.Connected && s.Leader != "", LastContact: s.Age}, s.Ready
		}
	}
	a.node.Forwarder = rpc.NewForwarder(f)
	a.closers.add("forwarder", a.node.Forwarder.Close)
}

// feedSource returns the source of this server's change feed for a datacenter.
func (a *Agent) feedSource(dc string) (view.Source, bool) {
	if !catalog.EqualFold(dc, a.config().Datacenter) {
		return a.remoteViews.View(dc)
	}
	return ownCatalog{a.node.Replica, a.node.State, a.directory}, true
}

// ownCatalog is the source of the feeds of a server's own datacenter.
type ownCatalog struct {
	*consensus.Replica
	state     *state.State
	directory *federation.Directory
}

func (c ownCatalog) State() *state.State               { return c.state }
func (c ownCatalog) Datacenters() *catalog.Datacenters { return c.directory.Replicated() }

// buildClient builds a client's view of the servers' catalog.
func (a *Agent) buildClient(cfg *config.Config) error {
	dialer := transport.NewDialer(a.transportConfig(cfg, ""))
	a.closers.add("dialer", dialer.Close)
	a.recheckPeers = dialer.Recheck
	a.buildForwarder(cfg, dialer.DialContext)
	var err error
	a.node.View, err = a.newView(cfg, cfg.Datacenter)
	if err != nil {
		return err
	}
	a.node.State = a.node.View.State()
	a.node.State.KeepChanges(clientChanges)
	return nil
}

// clientChanges is how many bytes of recent changes a client keeps. It is small, because only HTTP streams read them.
const clientChanges = 1 << 20

// viewDir, in the data directory, holds the saved copies of views.
const viewDir = "view"

// newView returns a view of a datacenter's catalog that is saved on disk.
func (a *Agent) newView(cfg *config.Config, dc string) (*view.View, error) {
	file := ""
	if cfg.DataDir != "" {
		file = filepath.Join(cfg.DataDir, viewDir, dc)
	}
	return view.New(view.Config{
		File: file, Datacenter: dc, // no maximum age: DNS decides what is too stale
		Open: func(ctx context.Context, since uint64, copied bool) (io.ReadCloser, error) {
			return a.node.Forwarder.Feed(ctx, dc, since, copied)
		},
		Logger: a.logs.With("component", "view", "datacenter", dc), Metrics: a.metrics.View,
	})
}

// buildGossip builds the LAN pool and, on servers, the WAN pool.
func (a *Agent) buildGossip(cfg *config.Config) error {
	lan, err := gossip.New(a.poolConfig(cfg, false))
	if err != nil {
		return portHint(err, cfg.Ports)
	}
	a.node.LAN = lan
	a.closers.add("gossip", lan.Close)
	if _, on := cfg.SerfWANListen(); on {
		if a.node.WAN, err = gossip.New(a.poolConfig(cfg, true)); err != nil {
			return portHint(err, cfg.Ports)
		}
		a.closers.add("wan gossip", a.node.WAN.Close)
	}
	a.warnPartialEncryption()
	if cfg.Server {
		a.closers.add("leadership", a.handOver)
	}
	return nil
}

// warnPartialEncryption warns while gossip encryption is being rolled out, and names the next step.
func (a *Agent) warnPartialEncryption() {
	const line = "gossip is not fully encrypted"
	switch a.node.LAN.Encryption() {
	case gossip.EncryptionAccepted:
		a.logs.Warn(line, "reason", "this agent sends and accepts plain text", "next", "when `muster keyring -list` shows the key on all agents, set encrypt_verify_outgoing to true and restart")
	case gossip.EncryptionSent:
		a.logs.Warn(line, "reason", "this agent accepts plain text", "next", "when all agents have encrypt_verify_outgoing: true, set encrypt_verify_incoming to true and restart")
	}
}

func (a *Agent) poolConfig(cfg *config.Config, wan bool) gossip.Config {
	c := gossip.Config{
		WAN: wan, Name: cfg.NodeName, ID: a.node.ID, Datacenter: cfg.Datacenter, Server: cfg.Server,
		RPCPort: a.node.RaftAddr.Port(), Build: a.opts.Version, Level: catalog.Level, Expect: bootstrapExpect(cfg), Tags: a.tags.Current(false),
		Bind: cfg.SerfLANListen(), Advertise: netip.AddrPortFrom(cfg.AdvertiseAddr, 0), FormerAddr: a.opts.FormerAddr,
		Dev: cfg.DevMode, Dir: datadir.Path(cfg.DataDir, "gossip"),
		KeepKeys: !cfg.Gossip.DisableKeyringFile, RejoinAfterLeave: cfg.Gossip.RejoinAfterLeave,
		Network:       a.opts.Network,
		NoCoordinates: cfg.Gossip.DisableCoordinates,
		Logger:        a.logs.With("component", "gossip"), Metrics: a.metrics.Gossip.LAN,
	}
	if cfg.Gossip.Key != nil {
		c.Keys = [][]byte{[]byte(cfg.Gossip.Key)}
	}
	c.AcceptPlain, c.SendPlain = !cfg.Gossip.VerifyIncoming, !cfg.Gossip.VerifyOutgoing
	pool := cfg.Gossip.LAN
	if wan {
		pool = cfg.Gossip.WAN
		c.Bind, _ = cfg.SerfWANListen()
		if cfg.AdvertiseAddrWAN.IsValid() {
			c.Advertise = netip.AddrPortFrom(cfg.AdvertiseAddrWAN, 0)
		}
		c.Dir, c.Metrics, c.Logger = datadir.Path(cfg.DataDir, "gossip-wan"), a.metrics.Gossip.WAN, a.logs.With("component", "gossip-wan")
	}
	c.ReconnectTimeout, c.Timing = pool.ReconnectTimeout, pool.Timing
	return c
}

func (a *Agent) transportConfig(cfg *config.Config, addr string) transport.Config {
	c := transport.Config{
		Addr: addr, Network: a.opts.Network, Logger: a.logs.With("component", "transport"),
		FirstByteTimeout: cfg.Limits.RPCHandshakeTimeout, HandshakeTimeout: cfg.Limits.RPCHandshakeTimeout,
		MaxPerSource: cfg.Limits.RPCMaxConnsPerClient, Dial: a.dial,
	}
	if a.certs.rpc != nil {
		c.TLS, c.CheckPeer = a.portTLS(), a.checkCertificate
	}
	return c
}

// dial connects to another agent's server port. If the host has no route to the address's family, it tries the agent's
// address of the other family, if that agent advertises one.
func (a *Agent) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	c, err := a.opts.Network.Dial(ctx, new(net.Dialer), network, addr)
	if err == nil || !gossip.IsNoRoute(err) {
		return c, err
	}
	at, notIP := netip.ParseAddrPort(addr)
	if notIP != nil {
		return nil, err
	}
	altAddr := a.node.LAN.AltAddr(at.Addr())
	if !altAddr.IsValid() {
		return nil, err
	}
	return a.opts.Network.Dial(ctx, new(net.Dialer), network, netip.AddrPortFrom(altAddr, at.Port()).String())
}
