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

// Source receives the sync status. Both methods report whether the state changed.
type Source interface {
	Current(services int) bool
	Behind(why error) bool
}

// Config configures a Mirror.
type Config struct {
	Consul           *client.Client // client for a Consul agent, limited to [MaxConns]
	ConsulDatacenter string         // empty means the agent's own
	Datacenter       string         // of this cluster
	Raft             applier
	Snapshot         func() *state.Snapshot
	// Keep is how long copies of Consul's services stay while Consul is unreachable.
	Keep   time.Duration
	Keys   []KeyPrefix
	Source Source
	Logger *slog.Logger

	settle time.Duration // overrides [SettleTime] in tests
}

// Mirror copies services and keys between the catalog and Consul.
type Mirror struct {
	cfg Config

	mu       sync.Mutex
	problems map[string]error // current error of each task
	copies   int              // number of instances copied from Consul
}

// New returns a Mirror. Call Run to start it.
func New(cfg Config) *Mirror {
	cfg.settle = cmp.Or(cfg.settle, SettleTime)
	return &Mirror{cfg: cfg}
}

// Run copies until ctx ends. Only the leader may run it. The next leader recognizes existing copies by their marks.
func (m *Mirror) Run(ctx context.Context) {
	m.mu.Lock()
	m.problems = map[string]error{"": errNoAnswer}
	m.mu.Unlock()
	ours := &musterSide{m.cfg.Raft, m.cfg.Snapshot}
	theirs := newConsulSide(m.cfg.Consul, m.cfg.ConsulDatacenter)
	pull := serviceCopier{
		from: theirs, to: ours, keep: m.cfg.Keep, lossGuard: lossGuard{settle: m.cfg.settle},
		direction: func() Direction { return ToMuster(m.cfg.Datacenter) },
		report: func(copies int, err error) {
			m.mu.Lock()
			m.copies = copies
			m.mu.Unlock()
			m.setStatus("services of Consul", err)
		},
	}
	push := serviceCopier{
		from: ours, to: theirs, lossGuard: lossGuard{settle: m.cfg.settle},
		direction: func() Direction { return ToConsul(m.cfg.Snapshot().History()) },
		report:    func(_ int, err error) { m.setStatus("services of muster", err) },
	}
	var work sync.WaitGroup
	work.Go(func() { theirs.follow(ctx, func(err error) { m.setStatus("", err) }) })
	work.Go(func() { theirs.watchCritical(ctx) })
	work.Go(func() { pull.run(ctx) })
	work.Go(func() { push.run(ctx) })
	for _, p := range m.cfg.Keys {
		k := &keyCopier{
			KeyPrefix: p, musterSide: ours, api: m.cfg.Consul.In(m.cfg.ConsulDatacenter), lossGuard: lossGuard{settle: m.cfg.settle},
			report: func(err error) { m.setStatus("keys "+p.Prefix, err) },
		}
		work.Go(func() { k.run(ctx) })
	}
	work.Wait()
}

// errNoAnswer is the status before Consul's first response.
var errNoAnswer = errors.New("no answer from Consul yet")

// setStatus records the outcome of one task, updates the source's status and logs any change.
func (m *Mirror) setStatus(part string, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err != nil {
		m.problems[part] = err
	} else {
		delete(m.problems, part)
	}
	for _, part := range slices.Sorted(maps.Keys(m.problems)) {
		err := m.problems[part]
		if errors.Is(err, errNoAnswer) {
			continue // only the first failure is logged, so it must be a real one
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
