package consul

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"muster/catalog/client"
	"muster/catalog/state"
)

// Source is told how Consul stands as a source of services; both methods report whether that is news.
type Source interface {
	Current(services int) bool
	Behind(why error) bool
}

// Config is what a Mirror needs.
type Config struct {
	Consul           *client.Client // a Consul agent, with [MaxConns]
	ConsulDatacenter string         // empty: that of the agent
	Datacenter       string         // of this cluster
	Raft             applier
	Snapshot         func() *state.Snapshot
	// Keep is how long copies of Consul's services stay while it does not answer.
	Keep   time.Duration
	Keys   []KeyPrefix
	Source Source
	Logger *slog.Logger

	settle time.Duration // in place of [SettleTime], for tests
}

// Mirror copies services and keys between the catalog and Consul.
type Mirror struct {
	cfg Config

	mu       sync.Mutex
	problems map[string]error // by part of the work
	copies   int              // of services from Consul
}

// New returns a mirror that does nothing yet.
func New(cfg Config) *Mirror {
	cfg.settle = cmp.Or(cfg.settle, SettleTime)
	return &Mirror{cfg: cfg}
}

// Run copies until ctx ends, on the leader alone. What is copied already is told by its marks, so the next leader goes on.
func (m *Mirror) Run(ctx context.Context) {
	m.mu.Lock()
	m.problems = map[string]error{"": errSilent}
	m.mu.Unlock()
	ours := &cluster{m.cfg.Raft, m.cfg.Snapshot}
	theirs := newConsul(m.cfg.Consul, m.cfg.ConsulDatacenter)
	pull := way{
		from: theirs, to: ours, keep: m.cfg.Keep, caution: caution{settle: m.cfg.settle},
		direction: func() Direction { return ToMuster(m.cfg.Datacenter) },
		report: func(copies int, err error) {
			m.mu.Lock()
			m.copies = copies
			m.mu.Unlock()
			m.note("services of Consul", err)
		},
	}
	push := way{
		from: ours, to: theirs, caution: caution{settle: m.cfg.settle},
		direction: func() Direction { return ToConsul(m.cfg.Snapshot().History()) },
		report:    func(_ int, err error) { m.note("services of muster", err) },
	}
	var work sync.WaitGroup
	work.Go(func() { theirs.follow(ctx, func(err error) { m.note("", err) }) })
	work.Go(func() { theirs.watchCritical(ctx) })
	work.Go(func() { pull.run(ctx) })
	work.Go(func() { push.run(ctx) })
	for _, p := range m.cfg.Keys {
		k := &keyCopier{
			KeyPrefix: p, cluster: ours, api: m.cfg.Consul.In(m.cfg.ConsulDatacenter), caution: caution{settle: m.cfg.settle},
			report: func(err error) { m.note("keys "+p.Prefix, err) },
		}
		work.Go(func() { k.run(ctx) })
	}
	work.Wait()
}

// errSilent is how it stands before the first answer.
var errSilent = errors.New("no answer from Consul yet")

// note tells the source how one part of the work stands, and the log if that is news.
func (m *Mirror) note(part string, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err != nil {
		m.problems[part] = err
	} else {
		delete(m.problems, part)
	}
	for _, part := range slices.Sorted(maps.Keys(m.problems)) {
		err := m.problems[part]
		if errors.Is(err, errSilent) {
			continue // no news: only the first failure is, and that must be a real one
		}
		if m.cfg.Source.Behind(err) {
			m.cfg.Logger.Warn("the catalogs of muster and Consul are not in sync; existing copies stay", "consul", m.cfg.Consul.Addr(), "error", err, "kept_for", m.cfg.Keep)
		}
		return
	}
	if len(m.problems) > 0 {
		return
	}
	if m.cfg.Source.Current(m.copies) {
		m.cfg.Logger.Info("the catalogs of muster and Consul are in sync", "consul", m.cfg.Consul.Addr(), "services", m.copies)
	}
}
