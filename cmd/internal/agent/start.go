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
	"muster/cmd/internal/agent/internal/dnsbackend"
	"muster/cmd/internal/agent/internal/remoteexec"
	"muster/cmd/internal/config"
	"muster/consensus/certs"
	"muster/consensus/enroll"
	"muster/consensus/federation"
	"muster/consensus/gossip"
	"muster/consensus/overlay"
)

// Start starts all components. Call it once. After an error, only Close may be called.
func (a *Agent) Start() error {
	// Raft and the server port start first, because other agents may need them to join this one. Everything else reads
	// what the replica or the view has loaded.
	if err := a.role.startCatalog(); err != nil {
		return err
	}
	if err := a.startGossip(); err != nil {
		return fmt.Errorf("gossip: %w", err)
	}
	a.background("clock", a.node.Clock.Run)
	a.background("cpu watch", func(ctx context.Context) { a.ownDelay.Warn(ctx, a.logs.Logger) })
	a.background("events", a.inbox.Run)
	if err := a.role.startDuties(); err != nil {
		return err
	}
	if a.host != nil && !a.config().Waits() {
		a.background("renewal", a.tags.Renewer.Run)
	}
	if a.host != nil && a.isMember() {
		a.background("refusals", a.watchRefusals)
		if a.opts.EnrollAgain != nil && !a.config().Server {
			a.background("return", a.awaitReturn)
		}
	}
	if a.clones != nil && a.copied {
		a.background("clone", a.replaceOriginal)
	}
	a.background("other datacenters", a.remoteViews.Run)
	// The listeners start last, when there is data to serve.
	if a.dns != nil && a.enforcer != nil {
		a.background("dns access", func(ctx context.Context) { a.dnsSource.LogAccess(ctx, a.current) })
	}
	if a.dns != nil && a.isMember() {
		a.background("reach", a.reach.Run)
	}
	if a.certs != (certs.Stores{}) {
		a.background("certificate watch", func(ctx context.Context) { a.certs.WatchExpiry(ctx, a.logs.Logger, a.host != nil) })
	}
	a.background("brake watch", func(ctx context.Context) {
		dnsbackend.WatchBrakes(ctx, a.node.State.Snapshot, a.logs.With("component", "dns"), a.metrics.Guards.Engaged)
	})
	a.background("catalog watch", a.watchCurrent)
	// Probes start before the first sync, because TTL checks may have expired while the agent was down.
	a.registrar.SyncProbes()
	if a.adopted { // the services have been running, and Consul saves no probe results
		a.runner.PassAtFirstSuccess()
	}
	a.background("sources", func(ctx context.Context) { a.sources.Run(ctx, a.registrar) })
	a.background("local sync", func(ctx context.Context) {
		if a.copied || a.startsAsClone(ctx) || a.sources.AwaitLocal(ctx) != nil {
			return
		}
		if a.journal.First() {
			a.registrar.AdoptStatuses(ctx, a.current)
		}
		var work sync.WaitGroup
		defer work.Wait()
		work.Go(func() { a.newOverlayKeeper().Run(ctx) })
		if a.syncsRegistrations() && a.awaitOwnNode(ctx) {
			a.sync.Run(ctx, a.syncer.Run)
		}
	})
	if a.opts.Synced != nil {
		a.background("first sync", a.reportFirstSync)
	}
	a.background("probe watch", a.registrar.Run)
	if a.isMember() {
		a.background("observer", a.observer.Run)
	}
	a.closers.add("probes", func() error { a.runner.Close(); return nil })
	if a.dns != nil {
		a.role.startDNS()
	}
	a.awaitCatalogAfterBoot()
	a.logDNSAddrs()
	a.cfgFiles.Started()
	if arrival := config.NewArrival(a.config()); arrival != nil {
		a.background("missing files", func(ctx context.Context) { a.awaitMissingFiles(ctx, arrival) })
	}
	a.background("https certificate", a.awaitHTTPSCertificate)
	a.background("config files", a.cfgFiles.Run)
	a.background("readiness", a.settle)
	a.http.Start()
	a.listeners.Look()
	a.background("listeners", a.listeners.Run)
	a.closers.add("watches", func() error { a.watches.Close(); return nil })
	a.watches.Set(a.config().Watches)
	if a.isMember() {
		a.background("remote execution", a.runRemoteExec)
		a.background("remote execution rule", a.logMissingExecRule)
	}
	if cfg := a.config(); cfg.AutoReload && cfg.Origin != nil {
		a.background("automatic reload", a.followFiles)
	}
	if a.addresses != nil {
		a.background("address watch", a.watchAddress)
	}
	for _, addr := range a.HTTPAddrs() {
		a.logs.Info("listening", "protocol", "http", "address", addr.String())
	}
	return nil
}

// isMember reports whether this agent takes part in the cluster. A copy of another host only reads, and an agent that
// waits for its address sends nothing at all.
func (a *Agent) isMember() bool { return !a.copied && !a.config().Waits() }

// watchRefusals reports why the servers refuse this host, until ctx ends. It takes a revoked host out of the cluster.
func (a *Agent) watchRefusals(ctx context.Context) {
	n := a.node
	watch := enroll.RefusalWatch{Renewer: a.tags.Renewer, KeyFile: a.config().TLS.RPC.KeyFile, Node: n, Refusal: n.Refusal, Beat: a.beat}
	if !a.config().Server {
		watch.FeedRejected = a.forwarder.FeedRejected
	}

	watch.Run(ctx)
	if !n.Refusal.Revoked() {
		return
	}
	n.Revoke(n.Refusal.Err())
	a.role.recheckPeers()
	if err := n.LeaveGossip(ctx, a.host.Logger); err != nil { // frees the name for a successor
		a.host.Logger.Warn("cannot leave gossip", "error", err)
	}
}

// awaitReturn restarts this agent with its new credentials, once it has enrolled again.
func (a *Agent) awaitReturn(ctx context.Context) {
	attempt := func() (bool, error) { return a.opts.EnrollAgain(ctx, a.node.ServerAddrs()) }
	if !enroll.AwaitReturn(ctx, a.node, attempt, a.host.Logger) {
		return
	}
	next, err := a.loadForRestart()
	if err != nil {
		a.fail(fmt.Errorf("the configuration after the new enrolment: %w", err))
		return
	}
	a.restart(next)
}

// awaitOwnNode returns true when this agent may register its node. If it finds that it is a copy, it ends the agent.
func (a *Agent) awaitOwnNode(ctx context.Context) bool {
	if a.host == nil {
		return true
	}
	err := a.host.AwaitOwnNode(ctx, a.current)
	if errors.Is(err, enroll.ErrRestart) {
		a.restart(*a.config())
	} else if err != nil && ctx.Err() == nil {
		a.fail(err)
	}
	return err == nil
}

// newOverlayKeeper returns what keeps DNS answers right while health does not get through the catalog.
func (a *Agent) newOverlayKeeper() *overlay.Keeper {
	return overlay.NewKeeper(overlay.Config{
		Node: a.config().NodeName, ID: a.node.ID, Store: a.store, Changes: a.store.Follow(), Gossip: a.node.LAN, Copy: a.node,
		File: datadir.Path(a.config().DataDir, "removals"), Overlay: a.node.Overlay, Logger: a.logs.With("component", "dns"),
		OwnDelay: a.ownDelay, Beat: a.beat,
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

// startGossip starts the pools and joins the configured addresses in the background.
func (a *Agent) startGossip() error {
	if a.config().Waits() {
		return nil
	}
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
		if err := p.pool.Start(); err != nil && !errors.Is(err, gossip.ErrStarted) { // by the check for a twin
			return err
		}
		if len(p.Join) == 0 {
			continue
		}
		a.background("join", func(ctx context.Context) {
			addresses := func() []string { return a.autojoin.Addresses(ctx, p.Join) }
			if err := a.node.Join(ctx, p.pool, p.Pool, addresses, a.logs.Logger); err != nil {
				a.fail(err)
			} else if !cfg.Server {
				p.pool.SeekServers(ctx, addresses, p.RetryInterval)
			}
		})
	}
	if a.node.WAN != nil {
		a.background("wan flood", func(ctx context.Context) { federation.FloodJoin(ctx, a.node.LAN, a.node.WAN, a.node.ID, a.logs.Logger) })
	}
	a.background("tags", func(ctx context.Context) { a.tags.Publish(ctx, a.store, a.syncer, &a.syncState) })
	return nil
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

// reportFirstSync calls [Options.Synced] when that is due, unless ctx ends first.
func (a *Agent) reportFirstSync(ctx context.Context) {
	for ctx.Err() == nil {
		inSync, syncChanged := a.syncState.Get()
		snap := a.node.Snapshot()
		if inSync && snap.NodeByID(a.node.ID) != nil {
			a.opts.Synced()
			return
		}

		select {
		case <-ctx.Done():
		case <-syncChanged:
		case <-snap.NodeIndex(a.config().NodeName).Changed:
		}
	}
}

// loadTimeout limits how long DNS queries wait while there is no catalog at all. After that they get SERVFAIL.
const loadTimeout = 2 * time.Second

// serveDNS starts answering DNS. Queries wait in the sockets until the catalog is loaded, so that a restart fails none.
func (a *Agent) serveDNS(ctx context.Context) {
	for began := time.Now(); !a.node.Ready() && time.Since(began) < loadTimeout && ctx.Err() == nil; {
		_ = wait.Sleep(ctx, 5*time.Millisecond)
	}
	if <-a.mayServe {
		a.dns.Start()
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
	log("dns-containers", a.dns.ContainerAddrs())
	log("dns-tls", overTLS)
	log("dns-https", overHTTPS)
	log("dns-quic", a.dns.QUICAddrs())
}

func (a *Agent) runRemoteExec(ctx context.Context) {
	remoteexec.Run(ctx, remoteexec.Config{
		Node:     a.config().NodeName,
		Snapshot: a.node.State.Snapshot,
		ForNode:  a.inbox.Has,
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
