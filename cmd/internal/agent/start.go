package agent

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"sync"
	"time"

	"muster/catalog/client"
	"muster/catalog/pkg/wait"
	"muster/cmd/internal/agent/internal/datadir"
	"muster/cmd/internal/agent/internal/federation"
	"muster/cmd/internal/agent/internal/remoteexec"
	"muster/cmd/internal/config"
	"muster/consensus/gossip"
	"muster/consensus/leader"
	"muster/consensus/liveness"
	"muster/consensus/overlay"
)

// Start starts all components. Call it once. After an error, only Close may be called.
func (a *Agent) Start() error {
	// Raft and the server port start first, because other agents may need them to join this one. Everything else reads
	// what the replica or the view has loaded.
	start := a.startClient
	if a.node.Replica != nil {
		start = a.startServer
		if err := a.checkServerTwin(); err != nil {
			return err
		}
		if err := a.integrity.Resume(); err != nil {
			return err
		}
	}
	if err := start(); err != nil {
		return err
	}
	if err := a.startGossip(); err != nil {
		return fmt.Errorf("gossip: %w", err)
	}
	if a.node.Replica != nil {
		a.startBootstrap()
		a.startTimeline()
		a.background("lineages", a.integrity.WatchLineages)
		if !a.integrity.Withdrawn() {
			a.background("comparison", a.integrity.Compare)
		}
	}
	if err := a.startEnrolment(); err != nil {
		return err
	}
	a.background("other datacenters", a.remoteViews.Run)
	// The listeners start last, when there is data to serve.
	if a.dns != nil && a.enforcer != nil {
		a.background("dns access", func(ctx context.Context) { a.dnsSource.logAccess(ctx, a.current) })
	}
	if a.certs != (certStores{}) {
		a.background("certificate watch", func(ctx context.Context) { a.certs.watchExpiry(ctx, a.logs.Logger, a.renewer != nil) })
	}
	a.background("brake watch", func(ctx context.Context) {
		watchBrakes(ctx, a.node.State.Snapshot, a.logs.With("component", "dns"), a.metrics.Guards.Engaged)
	})
	a.background("catalog watch", a.watchCurrent)
	// Probes start before the first sync, because TTL checks may have expired while the agent was down.
	a.registrar.SyncProbes()
	if a.adopted { // the services have been running, and Consul saves no probe results
		a.runner.PassAtFirstSuccess()
	}
	a.background("sources", func(ctx context.Context) { a.sources.Run(ctx, a.registrar) })
	a.background("local sync", func(ctx context.Context) {
		if a.copied || a.sources.AwaitLocal(ctx) != nil {
			return
		}
		if a.journal.First() {
			a.registrar.AdoptStatuses(ctx, a.current)
		}
		var work sync.WaitGroup
		defer work.Wait()
		work.Go(func() { a.newOverlayKeeper().Run(ctx) })
		if a.awaitOwnNode(ctx) {
			a.sync.run(ctx, a.syncer.Run)
		}
	})
	a.background("probe watch", a.registrar.Run)
	if !a.copied {
		a.background("observer", a.observer.Run)
	}
	a.closers.add("probes", func() error { a.runner.Close(); return nil })
	if a.dns != nil {
		a.background("dns start", a.startDNS)
		if a.node.Replica == nil {
			a.background("dns signatures", a.dns.KeepSignatures)
		}
	}
	a.logDNSAddrs()
	a.http.Start()
	a.closers.add("watches", func() error { a.watches.Close(); return nil })
	a.watches.Set(a.config().Watches)
	if !a.copied {
		a.background("remote execution", a.runRemoteExec)
	}
	if a.opts.HostAddrs != nil {
		a.background("address watch", a.watchAddress)
	}
	for _, addr := range a.HTTPAddrs() {
		a.logs.Info("listening", "protocol", "http", "address", addr.String())
	}
	return nil
}

// newOverlayKeeper returns what keeps DNS answers right while health does not get through the catalog.
func (a *Agent) newOverlayKeeper() *overlay.Keeper {
	return overlay.NewKeeper(overlay.Config{
		Node: a.config().NodeName, ID: a.node.ID, Store: a.store, Changes: a.store.Follow(), Gossip: a.node.LAN, Copy: a.node,
		File: datadir.Path(a.config().DataDir, "removals"), Overlay: a.node.Overlay, Logger: a.logs.With("component", "dns"),
	})
}

// background runs f in a goroutine. Close cancels it and waits for it.
func (a *Agent) background(name string, f func(context.Context)) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		f(ctx)
	}()
	a.closers.add(name, func() error { cancel(); <-done; return nil })
}

// startClient starts following the servers' change feed.
func (a *Agent) startClient() error {
	a.background("view", a.node.View.Run)
	return nil
}

// startServer starts raft and the components that depend on it.
func (a *Agent) startServer() error {
	if err := a.node.Replica.Start(); err != nil {
		return fmt.Errorf("start raft: %w", err)
	}
	a.background("failure watch", func(ctx context.Context) {
		select {
		case <-a.node.Replica.Failed():
			if cause := a.node.Replica.Quarantined(); cause != nil {
				a.integrity.SaveWithdrawal(cause) // the agent keeps running, so that the operator can export the data
			} else {
				a.finish()
			}
		case <-ctx.Done():
		}
	})
	a.leader = leader.New(a.leaderConfig())
	a.rpc.Start()
	a.background("zone transfers", a.transfer.Run)
	a.background("leader duties", func(ctx context.Context) { a.leader.Run(ctx, a.node.Replica.Leading()) })
	if a.keeper != nil {
		a.background("snapshots", a.keeper.Run)
	}
	return nil
}

// leaderConfig returns the dependencies of the leader's duties.
func (a *Agent) leaderConfig() leader.Config {
	cfg := a.config()
	var initial func() string
	if a.enforcer != nil {
		initial = func() string { return string(a.enforcer.Tokens().InitialManagement) }
	}
	return leader.Config{
		InitialManagement: initial, Zones: a.transfer.Lead, Sources: a.sources.Lead, Enrolment: a.leadTrust,
		Datacenter: cfg.Datacenter, Version: cfg.HTTP.ConsulVersion, Node: a.node.ID, Expect: cfg.BootstrapExpect,
		Raft: a.node.Replica, Snapshot: a.node.State.Snapshot, Members: a.admittedMembers, Expel: a.node.Expel, Evict: a.node.LAN.Evict,
		Status: a.integrity.LogPosition, Ask: a.node.Forwarder.Status, Coordinates: a.node.LAN.Coordinates,
		WAN: a.remoteViews.LeaderConfig(), Sessions: a.sessions,
		Gossip: a.node.LAN, Leases: a.leasesOf, Limits: a.livenessLimits, LeaderWatch: a.node.Replica.LeaderWatch,
		Autopilot: cfg.Autopilot, Started: a.started, DrainTime: cfg.LeaveDrainTime, Logger: a.logs.With("component", "leader"),
	}
}

// leasesOf waits for the leases of a server, which may be this one.
func (a *Agent) leasesOf(ctx context.Context, server liveness.Member, known uint64) (liveness.Leases, error) {
	if server.ID == a.node.ID {
		return a.rpc.AwaitLeases(ctx, known), nil
	}
	return a.node.Forwarder.Leases(ctx, server.Reports, known)
}

// livenessLimits returns the waits before a node fails. A suspicion_mult above its default gives agents more time.
func (a *Agent) livenessLimits() liveness.Limits {
	cfg, usual := a.config(), gossip.LANTiming().SuspicionMult
	more := time.Duration(max(cfg.Gossip.LAN.Timing.SuspicionMult-usual, 0)) * time.Second * 2 / 5
	return liveness.Limits{Silence: liveness.DefaultSilence + more, Serving: cfg.SessionNodeGrace, CutOff: cfg.CutOffGrace}
}

// startGossip starts the pools and joins the configured addresses in the background.
func (a *Agent) startGossip() error {
	if a.copied {
		a.node.LAN.Recall() // so that it finds the servers
		return nil
	}
	cfg := a.config()
	for _, p := range []struct {
		pool *gossip.Pool
		config.Pool
	}{{a.node.LAN, cfg.Gossip.LAN}, {a.node.WAN, cfg.Gossip.WAN}} {
		if p.pool == nil {
			continue
		}
		if err := p.pool.Start(); err != nil && !errors.Is(err, gossip.ErrStarted) { // by checkServerTwin
			return err
		}
		if len(p.Join) == 0 {
			continue
		}
		a.background("join", func(ctx context.Context) {
			err := p.pool.JoinForever(ctx, func() []string { return a.autojoin.Addresses(ctx, p.Join) }, p.RetryInterval, p.RetryMax)
			if err == nil {
				return
			}
			met := a.node.HasMetOthers(ctx)
			switch {
			case ctx.Err() != nil:
			case met:
				a.logs.Warn("no address to join answers; this agent continues because others have found it", "tried", p.Join, "error", err)
			default:
				a.logs.Error("no other agent found, giving up", "tried", p.Join, "error", err)
				a.fail(err)
			}
		})
	}
	if a.node.WAN != nil {
		a.background("wan flood", func(ctx context.Context) { federation.FloodJoin(ctx, a.node, a.logs.Logger) })
	}
	a.background("tags", func(ctx context.Context) { a.tags.Publish(ctx, a.store, &a.syncState) })
	return nil
}

// joinsBeforeBootstrap reports whether a server with bootstrap set first tries its join addresses. If it finds a
// cluster, it joins that one: its configuration was copied, or it has lost its disk.
func joinsBeforeBootstrap(cfg *config.Config) bool {
	return cfg.Bootstrap && !cfg.DevMode && len(cfg.Gossip.LAN.Join) > 0
}

// bootstrapExpect returns how many servers must meet to bootstrap a cluster, or 0 if this agent takes no part in that.
func bootstrapExpect(cfg *config.Config) int {
	if joinsBeforeBootstrap(cfg) {
		return 1
	}
	return cfg.BootstrapExpect
}

// bootstrapJoinTimeout limits how long a server looks for a cluster before it bootstraps alone.
const bootstrapJoinTimeout = 5 * time.Second

// startBootstrap bootstraps a cluster once enough servers have met. Gossip must be running.
func (a *Agent) startBootstrap() {
	cfg := a.config()
	if bootstrapExpect(cfg) == 0 {
		return
	}
	f := &leader.Founder{
		ID: a.node.ID, Expect: bootstrapExpect(cfg), Replica: a.node.Replica, Members: a.node.Members,
		Promises: &a.promises, Ask: a.node.Forwarder.Promise, Logger: a.logs.With("component", "cluster"),
	}
	a.background("founder", func(ctx context.Context) {
		if joinsBeforeBootstrap(cfg) && !a.node.Replica.HasState() {
			joinCtx, cancel := context.WithTimeout(ctx, bootstrapJoinTimeout)
			_, _ = a.node.LAN.Join(joinCtx, a.autojoin.Addresses(joinCtx, cfg.Gossip.LAN.Join)) // the background join logs failures
			cancel()
		}
		f.Run(ctx)
	})
}

// watchCurrent closes a.current when the catalog has caught up with the cluster.
func (a *Agent) watchCurrent(ctx context.Context) {
	const minPause, maxPause = 2 * time.Millisecond, 100 * time.Millisecond
	for pause := minPause; ctx.Err() == nil; pause = min(pause+pause/8, maxPause) {
		if a.node.IsCurrent() {
			close(a.current)
			return
		}
		_ = wait.Sleep(ctx, pause)
	}
}

// A restarted client delays DNS queries until its catalog is current, for at most currentTimeout after its start. If
// loading a large copy took longer than that, a server still gets minCurrentTimeout to update it.
const (
	currentTimeout    = 500 * time.Millisecond
	minCurrentTimeout = 200 * time.Millisecond
)

// loadTimeout limits how long DNS queries wait while there is no catalog at all. After that they get SERVFAIL.
const loadTimeout = 2 * time.Second

// startDNS starts answering DNS. Queries wait in the sockets until the catalog is loaded, so that a restart fails none.
// A client's saved copy lacks the last seconds before the restart, so it also waits for an update if a server may be
// reachable.
func (a *Agent) startDNS(ctx context.Context) {
	if a.node.Replica == nil {
		a.awaitCurrent(ctx, max(minCurrentTimeout, currentTimeout-time.Since(a.started)))
	}
	for began := time.Now(); !a.node.Ready() && time.Since(began) < loadTimeout && ctx.Err() == nil; {
		_ = wait.Sleep(ctx, 5*time.Millisecond)
	}
	a.dns.Start()
}

// awaitCurrent waits at most limit for the catalog to become current. It returns early if joining has failed.
func (a *Agent) awaitCurrent(ctx context.Context, limit time.Duration) {
	for began := time.Now(); time.Since(began) < limit && a.node.LAN.JoinError() == nil; {
		select {
		case <-ctx.Done():
			return
		case <-a.current:
			return
		case <-time.After(5 * time.Millisecond):
		}
	}
}

func (a *Agent) logDNSAddrs() {
	if a.dns == nil {
		return
	}
	log := func(protocol string, addrs []netip.AddrPort) {
		for _, addr := range addrs {
			a.logs.Info("listening", "protocol", protocol, "address", addr.String())
		}
	}
	overTLS, overHTTPS := a.dns.SecureAddrs()
	log("dns", a.dns.Addrs())
	log("dns-tls", overTLS)
	log("dns-https", overHTTPS)
	log("dns-quic", a.dns.QUICAddrs())
}

func (a *Agent) runRemoteExec(ctx context.Context) {
	remoteexec.Run(ctx, remoteexec.Config{
		Node:     a.config().NodeName,
		Snapshot: a.node.State.Snapshot,
		Policy: func() remoteexec.Policy {
			cfg := a.config()
			return remoteexec.Policy{Disabled: cfg.DisableRemoteExec, Allow: cfg.RemoteExecAllow}
		},
		Client: func() (*client.Client, error) {
			if a.enforcer == nil {
				return a.selfClient("")
			}
			return a.selfClient(a.enforcer.Secret(""))
		},
		Logger: a.logs.With("component", "exec"),
	})
}
