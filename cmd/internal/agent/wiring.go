package agent

import (
	"fmt"
	"path/filepath"
	"runtime"
	"time"

	"muster/catalog/local"
	"muster/catalog/pkg/restartstate"
	"muster/cmd/internal/config"
	"muster/metrics"
	"muster/probes"
)

// New builds an agent from a valid configuration and binds all its ports. On failure it releases everything it has
// opened.
func New(cfg config.Config, opts Options) (*Agent, error) {
	a := &Agent{opts: opts, started: time.Now(), done: make(chan struct{}), current: make(chan struct{})}
	a.cfg.Store(&cfg)
	if err := a.build(&cfg); err != nil {
		_ = a.closers.closeAll() // the build error is the one that matters
		return nil, err
	}
	return a, nil
}

// build creates the components in dependency order. Closers run in the reverse order.
func (a *Agent) build(cfg *config.Config) error {
	// The log comes first: everyone else writes to it.
	a.logs = newLogs(a.opts.LogOutput, cfg.LogLevel, cfg.LogJSON, a.opts.LogColour)
	if a.opts.LogJournal {
		a.logs.journal(a.opts.LogOutput, cfg.LogJSON)
	}
	for _, w := range cfg.Warnings {
		a.logs.Warn("configuration", "warning", w)
	}

	// The series exist from the start; sizes are counted when somebody looks.
	a.metrics = metrics.New(metrics.Build{Version: a.opts.Version, Revision: a.opts.Revision, GoVersion: runtime.Version(), Datacenter: cfg.Datacenter})
	a.metrics.ConsulNames = cfg.ConsulMetrics
	a.metrics.BeforeGather(a.measure)
	if b, is := a.opts.LogOutput.(*LogBuffer); is {
		b.report(a.logs.Logger, a.metrics.Log)
	}

	// Who this node is must be known before it can be a raft member.
	dir := cfg.DataDir
	err := prepareDataDir(dir, a.logs.Logger)
	if err != nil {
		return err
	}
	if a.id, err = nodeID(dir, cfg.NodeID, a.logs.Logger); err != nil {
		return err
	}

	// Who may do what, if anybody is asked.
	a.buildAccess(cfg)

	// The catalog, and the way to whoever writes to it: raft on servers, a view of
	// theirs on clients. It is closed last, for everyone above may still want to
	// write while stopping.
	if err := a.buildCerts(cfg); err != nil {
		return err
	}
	if err := prepareViews(dir); err != nil {
		return err
	}
	role := a.buildClient
	if cfg.Server {
		role = a.buildServer
	}
	if err := role(cfg); err != nil {
		return err
	}

	a.discovery = discovery{ask: askCloud, log: a.logs.With("component", "join")}
	// Who else there is, and what other datacenters hold.
	if err := a.buildGossip(cfg); err != nil {
		return err
	}
	a.abroad = newAbroad(a, cfg)

	// What this node registers, and the loop that brings the catalog in line.
	if a.journal, err = restartstate.Open(under(dir, "local"), restartstate.Life("/proc"), a.logs.With("component", "local")); err != nil {
		return err
	}
	a.closers.add("journal", a.journal.Close)
	a.store, err = local.New(local.Config{
		Node:              a.nodeRow,
		Dir:               under(dir, "local"),
		ScriptsFromConfig: cfg.EnableScriptChecks || cfg.EnableLocalScriptChecks,
		ScriptsFromHTTP:   cfg.EnableScriptChecks,
		UpdateInterval:    cfg.CheckUpdateInterval,
		Copies:            len(cfg.Containers.Sockets()) > 0,
		Journal:           a.journal,
		Logger:            a.logs.With("component", "local"),
	})
	if err != nil {
		return err
	}
	if _, err := a.store.LoadConfig(cfg.Services, cfg.Checks); err != nil {
		return fmt.Errorf("services of the configuration: %w", err)
	}
	a.store.SetGuard(cfg.DefaultGuard())
	a.syncer = local.NewSyncer(local.SyncConfig{
		Store: a.store, Applier: ownApplier{a}, Snapshot: a.state.Snapshot, Tokens: a.ownTokens(),
		Agents:  func() int { return len(a.lan.Members()) },
		Logger:  a.logs.With("component", "sync"),
		Observe: a.metrics.Checks.Applied,
		InLine:  a.inLine.set,
	})

	// Probes report to the store; the witness times what becomes of failures.
	a.witness = newWitness(cfg.NodeName, a.state.Snapshot, a.metrics.Checks.Answered)
	a.runner = probes.New(probes.Config{
		Report:   a.report,
		Snapshot: a.state.Snapshot, Visible: a.visibleToCheck, Current: a.current, Node: cfg.NodeName, Journal: a.journal,
		WatchListeners: !cfg.DisableListenerWatch,
		Logger:         a.logs.With("component", "probes"), Metrics: a.metrics.Checks,
	})

	if err := a.buildObserver(cfg); err != nil {
		return err
	}

	// The doors: DNS, then HTTP.
	if err := a.buildSnapshots(cfg); err != nil {
		return err
	}
	if err := a.buildDNS(cfg); err != nil {
		return err
	}
	if err := a.buildUpdater(cfg); err != nil {
		return err
	}
	if err := a.buildHTTP(cfg); err != nil {
		return err
	}
	return a.buildWatches(cfg) // they ask the HTTP API
}

// Path returns the path of name in the data directory, or "" if the agent runs in memory.
func under(dir, name string) string {
	if dir == "" {
		return ""
	}
	return filepath.Join(dir, name)
}
