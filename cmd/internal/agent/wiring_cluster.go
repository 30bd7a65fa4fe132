package agent

import (
	"context"
	"io"
	"net"
	"net/netip"
	"path/filepath"
	"time"

	"muster/catalog"
	"muster/catalog/admission"
	"muster/catalog/inbox"
	"muster/catalog/state"
	"muster/catalog/view"
	"muster/cmd/internal/agent/internal/address"
	"muster/cmd/internal/agent/internal/autojoin"
	"muster/cmd/internal/agent/internal/cluster"
	"muster/cmd/internal/agent/internal/datadir"
	"muster/cmd/internal/config"
	"muster/consensus/clock"
	"muster/consensus/enroll"
	"muster/consensus/federation"
	"muster/consensus/gossip"
	"muster/consensus/rpc"
	"muster/consensus/transport"
)

// buildCluster builds the node with its role, the ACLs, the RPC client and the views of remote datacenters.
func (a *Agent) buildCluster(cfg *config.Config, self cluster.Self) (err error) {
	if err := datadir.MakeDir(cfg.DataDir, viewDir); err != nil {
		return err
	}
	// The catalog comes from raft on servers and from a view on clients. It is closed last, because other components may
	// still write while they stop.
	var port uint16
	if cfg.Server {
		self, port, err = a.buildServer(cfg, self)
	} else {
		self.Clock = a.newClock(func() clock.Voters { return clock.Voters{} })
		self, err = a.buildClient(cfg, self)
	}
	if err != nil {
		return err
	}
	a.inbox = inbox.Open(inbox.Config{
		Node: cfg.NodeName, State: self.State, File: datadir.Path(cfg.DataDir, "events"), Logger: a.logs.Logger,
	})

	lan, wan, err := a.openPools(cfg, &self, port)
	if err != nil {
		return address.PortHint(err, cfg.Ports)
	}
	a.node = &cluster.Node{Self: self, Overlay: state.NewOverlay(self.State), Network: a.opts.Network, LAN: lan, WAN: wan}
	a.node.WarnOfPlainGossip(a.logs.Logger)
	a.autojoin = autojoin.NewResolver(a.logs.With("component", "join"))
	a.tags = &cluster.Tags{Node: a.node, Logger: a.logs.Logger}
	a.admission = admission.New((&cluster.DataLimit{Node: a.node}).Bytes, a.logs.With("component", "http"))
	a.admission.Rates.Set(cfg.RequestLimits)
	a.buildACL(cfg)
	a.buildForwarder(cfg)

	// Gossip stops before the connections to servers, and after a leader has handed over.
	a.closers.add("gossip", lan.Close)
	if wan != nil {
		a.closers.add("wan gossip", wan.Close)
	}
	a.closers.add("leadership", func() error {
		if !a.crashed.Load() {
			a.node.HandOver(a.logs.Logger)
		}
		return nil
	})

	open := func(dc string) (*view.View, error) { return a.newView(cfg, dc) }
	a.remoteViews = federation.NewViews(a.directory(), a.forwarder, datadir.Path(cfg.DataDir, viewDir), open, a.logs.Logger)
	a.remoteViews.Beat = a.beat
	return a.buildHost(cfg, port)
}

func (a *Agent) directory() *federation.Directory {
	return &federation.Directory{
		Datacenter: a.config().Datacenter, Server: a.config().Server, WAN: a.node.WAN, Node: a.node,
		MaxAge: func() time.Duration { return a.config().DNS.FailoverMaxAge },
	}
}

// buildForwarder builds the RPC client for the servers.
func (a *Agent) buildForwarder(cfg *config.Config) {
	f := rpc.ForwarderConfig{
		Node: a.node.ID, Name: cfg.NodeName, GossipIP: cfg.AdvertiseAddr.Unmap().String(), Datacenter: cfg.Datacenter,
		State: func() *state.State { return a.node.State }, Servers: a.node.ServerAddrs, Hold: cfg.RPCHoldTimeout,
		CutOff: a.node.CutOffServers, ServerAt: a.node.ServerIDAt,
		Logger: a.logs.With("component", "rpc"), Metrics: a.metrics.RPC,
	}
	if a.enforcer != nil {
		f.Secret = a.enforcer.SecretFor
	}
	a.role.configureForwarder(&f)
	a.forwarder = rpc.NewForwarder(f)
	a.closers.add("forwarder", a.forwarder.Close)
}

// buildHost builds what an enrolled agent needs, above all the renewer of its certificates. port is the server port, or 0.
func (a *Agent) buildHost(cfg *config.Config, port uint16) (err error) {
	if !cfg.Enrolment.Renew {
		return nil
	}

	addr := ""
	if cfg.Server {
		addr = netip.AddrPortFrom(cfg.AdvertiseAddr, port).String()
	}

	log := a.logs.With("component", "enrolment")
	a.tags.Renewer, err = enroll.NewRenewer(enroll.RenewerConfig{
		Store: a.certs.RPC, CAFile: cfg.TLS.RPC.CAFile, CertFile: cfg.TLS.RPC.CertFile, Files: &a.reloadMu, Installed: a.role.recheckPeers,
		Node: a.node, Addr: addr, HasLeader: a.node.HasLeader, Clock: a.node.Clock, Dial: a.node.Dial, Logger: log,
	})
	a.host = &enroll.Identity{
		Place: placeOf(cfg), ID: a.node.ID, FormerAddr: a.opts.FormerAddr, LAN: a.node.LAN, Snapshot: a.node.Snapshot, Logger: log,
	}
	return err
}

func placeOf(cfg *config.Config) enroll.Place {
	file := datadir.Path(cfg.DataDir, enroll.MachineFile)
	return enroll.Place{Name: cfg.NodeName, Server: cfg.Server, Addr: cfg.AdvertiseAddr, MachineFile: file}
}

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
		Local: catalog.EqualFold(dc, cfg.Datacenter),
		Open: func(ctx context.Context, since uint64, copied bool) (io.ReadCloser, error) {
			return a.forwarder.Feed(ctx, dc, since, copied)
		},
		Beat: a.beat, Logger: a.logs.With("component", "view", "datacenter", dc), Metrics: a.metrics.View,
	})
}

// openPools binds the LAN pool and, on servers, the WAN pool. port is the server port, or 0.
func (a *Agent) openPools(cfg *config.Config, self *cluster.Self, port uint16) (lan, wan *gossip.Pool, err error) {
	if lan, err = gossip.New(a.poolConfig(cfg, self, port, false)); err != nil {
		return nil, nil, err
	}
	if _, on := cfg.SerfWANListen(); on {
		if wan, err = gossip.New(a.poolConfig(cfg, self, port, true)); err != nil {
			_ = lan.Close() // the first error is the one that matters
			return nil, nil, err
		}
	}
	return lan, wan, nil
}

func (a *Agent) poolConfig(cfg *config.Config, self *cluster.Self, port uint16, wan bool) gossip.Config {
	c := gossip.Config{
		WAN: wan, Name: cfg.NodeName, ID: self.ID, Datacenter: cfg.Datacenter, Server: cfg.Server,
		RPCPort: port, Build: a.opts.Version, Level: catalog.Level, Expect: cluster.BootstrapExpect(cfg), Tags: self.Tags(),
		Bind: cfg.SerfLANListen(), Advertise: netip.AddrPortFrom(cfg.AdvertiseAddr, 0), FormerAddr: a.opts.FormerAddr,
		Dev: cfg.DevMode, Dir: datadir.Path(cfg.DataDir, "gossip"),
		KeepKeys: !cfg.Gossip.DisableKeyringFile, RejoinAfterLeave: cfg.Gossip.RejoinAfterLeave,
		Network:       a.opts.Network,
		Resolve:       a.opts.Resolve,
		OwnDelay:      a.ownDelay,
		Beat:          a.beat,
		HasLeader:     self.HasLeader,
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
		c.Beat = nil      // it follows the LAN pool
		c.HasLeader = nil // the name may gain other datacenters at any time
		c.Bind, _ = cfg.SerfWANListen()
		if cfg.AdvertiseAddrWAN.IsValid() {
			c.Advertise = netip.AddrPortFrom(cfg.AdvertiseAddrWAN, 0)
		}
		c.Dir, c.Metrics, c.Logger = datadir.Path(cfg.DataDir, "gossip-wan"), a.metrics.Gossip.WAN, a.logs.With("component", "gossip-wan")
	}
	c.RetryJoin = len(pool.Join) > 0
	c.Enrolled = cfg.Enrolment.Renew
	if server, is := self.Role.(*cluster.Server); is {
		c.HasRaftState = server.Replica.HasState
	}
	c.ReconnectTimeout, c.Timing = pool.ReconnectTimeout, pool.Timing
	return c
}

// transportConfig configures the connections to server ports, and with an address also this server's port.
func (a *Agent) transportConfig(cfg *config.Config, self cluster.Self, addr string) transport.Config {
	c := transport.Config{
		Addr: addr, Network: a.opts.Network, OwnDelay: a.ownDelay, Logger: a.logs.With("component", "transport"),
		FirstByteTimeout: cfg.Limits.RPCHandshakeTimeout, HandshakeTimeout: cfg.Limits.RPCHandshakeTimeout, MaxPerSource: cfg.Limits.RPCMaxConnsPerClient,
		// The node needs the server port first. Nothing dials before Start.
		Dial: func(ctx context.Context, network, addr string) (net.Conn, error) {
			return a.node.Dial(ctx, network, addr)
		},
	}
	if self.Certs != nil {
		port := enroll.Port{Store: self.Certs, Issuer: self.Issuer, Snapshot: self.State.Snapshot, Enrolled: cfg.Enrolment.Renew, Refusal: self.Refusal}
		c.TLS, c.CheckPeer = port, port.CheckPeer
	}
	return c
}
