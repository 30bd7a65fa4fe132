package consul

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"muster/catalog"
	"muster/catalog/client"
	"muster/catalog/command"
	"muster/catalog/state"
)

// Source receives the sync status. Both methods report whether the state changed.
type Source interface {
	MarkCurrent(services int) bool
	MarkStale(cause error) bool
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
		if m.cfg.Source.MarkStale(err) {
			m.cfg.Logger.Warn("the catalogs of muster and Consul are not in sync; existing copies stay", "consul", m.cfg.Consul.Addr(), "error", err, "kept_for", m.cfg.Keep)
		}
		return
	}
	if len(m.problems) > 0 {
		return
	}
	if m.cfg.Source.MarkCurrent(m.copies) {
		m.cfg.Logger.Info("the catalogs of muster and Consul are in sync", "consul", m.cfg.Consul.Addr(), "services", m.copies)
	}
}

// applier submits commands to the raft log.
type applier interface {
	Apply(context.Context, command.Command) (command.Result, error)
}

// musterSide is muster's own catalog.
type musterSide struct {
	raft     applier
	snapshot func() *state.Snapshot
}

// current returns an unknown view until the cluster has a lineage, which distinguishes its copies from other clusters'.
func (c *musterSide) current() (view, <-chan struct{}) {
	snap := c.snapshot()
	return view{hosts: HostsOf(snap), known: snap.Lineage() != catalog.Lineage{}}, snap.RowsIndex().Changed
}

// batchSize bounds the commands in one log entry.
const batchSize = 256

func (c *musterSide) apply(ctx context.Context, changes []Change) error {
	var errs []error
	for part := range slices.Chunk(changes, batchSize) {
		batch := &command.Batch{}
		for i := range part {
			batch.Commands = append(batch.Commands, part[i].command())
		}
		res, err := c.raft.Apply(ctx, batch)
		if err != nil {
			return fmt.Errorf("write copies: %w", err)
		}
		for _, out := range res.Batch {
			errs = append(errs, out.Err)
		}
	}
	return summarize(errs)
}

// command converts a change to a raft command. A muster agent may just have taken the name of a copied node. So
// removals compare the row's index, and registrations carry the node ID, which must match.
func (c *Change) command() command.Command {
	r := c.Remove
	switch {
	case r == nil:
		return c.Register
	case r.ServiceID != "":
		i := catalog.Instance{Node: r.Node, ID: r.ServiceID, ModifyIndex: r.Index}
		return &command.Txn{Ops: []command.TxnOp{{Service: &command.TxnService{Verb: "delete-cas", Instance: i}}}}
	case r.CheckID != "":
		k := catalog.Check{Node: r.Node, ID: r.CheckID, ModifyIndex: r.Index}
		return &command.Txn{Ops: []command.TxnOp{{Check: &command.TxnCheck{Verb: "delete-cas", Check: k}}}}
	}
	n := catalog.Node{Name: r.Node, ModifyIndex: r.Index}
	return &command.Txn{Ops: []command.TxnOp{{Node: &command.TxnNode{Verb: "delete-cas", Node: n}}}}
}

// summarize returns the first non-nil error, with a count of the others.
func summarize(errs []error) error {
	errs = slices.DeleteFunc(errs, func(err error) bool { return err == nil })
	switch len(errs) {
	case 0:
		return nil
	case 1:
		return errs[0]
	}
	return errors.Join(errs[0], fmt.Errorf("and %d more like it", len(errs)-1))
}
