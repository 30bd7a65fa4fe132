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
	"muster/catalog/pkg/wait"
	"muster/catalog/state"
)

// Tracker receives the sync status. The results say whether the state changed.
type Tracker interface {
	SetServices(services int)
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
	Servers          func() []string // the raft addresses of this cluster's servers
	// Keep is how long copies of Consul's services stay while Consul is unreachable.
	Keep   time.Duration
	Keys   []KeyPrefix
	Status Tracker
	Logger *slog.Logger

	settle time.Duration // overrides [SettleTime] in tests
}

// Mirror copies services and keys between the catalog and Consul.
type Mirror struct {
	cfg Config

	mu       sync.Mutex
	problems map[string]error         // current error of each task
	logged   map[string]loggedProblem // by task
	copies   int                      // number of instances copied from Consul
}

// loggedProblem is the last warning of a task. Another problem of the same task is logged after idleInterval.
type loggedProblem struct {
	text string
	at   time.Time
}

// New returns a Mirror. Call Run to start it.
func New(cfg Config) *Mirror {
	cfg.settle = cmp.Or(cfg.settle, SettleTime)
	return &Mirror{cfg: cfg, logged: map[string]loggedProblem{}}
}

// Run copies until ctx ends. Only the leader may run it. The next leader recognizes existing copies by their marks.
func (m *Mirror) Run(ctx context.Context) {
	// The copies of an earlier leader count while Consul is out of reach. Operators switch Consul off at a count of 0.
	toMuster := ToMuster(m.cfg.Datacenter)
	_, _, copies := toMuster.Plan(nil, HostsOf(m.cfg.Snapshot()))

	m.mu.Lock()
	m.copies = copies
	m.problems = map[string]error{partRead: errNoAnswer, partPull: errNoAnswer, partPush: errNoAnswer}
	for _, p := range m.cfg.Keys {
		m.problems[partKeys+p.Prefix] = errNoAnswer
	}
	m.mu.Unlock()
	ours := &musterSide{m.cfg.Raft, m.cfg.Snapshot}
	if !ours.keepRecords(ctx, m.cfg.Keys, true, func(err error) { m.setStatus(partRead, err) }) {
		return
	}
	api := m.cfg.Consul.In(m.cfg.ConsulDatacenter)
	theirs := newConsulSide(api, m.cfg.ConsulDatacenter, m.cfg.Servers)
	pull := serviceCopier{
		from: theirs, to: ours, keep: m.cfg.Keep, lossGuard: lossGuard{settle: m.cfg.settle},
		direction: func() Direction { return ToMuster(m.cfg.Datacenter) },
		report: func(copies int, err error) {
			m.mu.Lock()
			m.copies = copies
			m.mu.Unlock()
			m.setStatus(partPull, err)
		},
	}
	push := serviceCopier{
		from: ours, to: theirs, lossGuard: lossGuard{settle: m.cfg.settle},
		direction: func() Direction { return ToConsul(m.cfg.Snapshot()) },
		report:    func(_ int, err error) { m.setStatus(partPush, err) },
	}
	var work sync.WaitGroup
	work.Go(func() { theirs.follow(ctx, func(err error) { m.setStatus(partRead, err) }) })
	work.Go(func() { pull.run(ctx) })
	work.Go(func() { push.run(ctx) })
	for _, p := range m.cfg.Keys {
		k := &keyCopier{
			keyPlanner: keyPlanner{KeyPrefix: p, lossGuard: lossGuard{settle: m.cfg.settle}}, musterSide: ours, api: api, log: m.cfg.Logger,
			own:    m.cfg.Servers,
			report: func(err error) { m.setStatus(partKeys+p.Prefix, err) },
		}
		work.Go(func() { k.run(ctx) })
	}
	work.Wait()
}

// tidyPause limits the CPU use of tidyUp while the catalog changes.
const tidyPause = time.Second

// tidyUp runs on a leader that does not sync, until ctx ends. It ends the copying of all prefixes, because both sides may
// now be written. It also removes the copies that waited for an agent, once that agent has registered them.
func tidyUp(ctx context.Context, raft applier, snapshot func() *state.Snapshot, log *slog.Logger) {
	ours := &musterSide{raft, snapshot}
	report := func(err error) { log.Warn("cannot tidy up after the move from Consul, retrying", "error", err) }
	for {
		snap := snapshot()
		nodes, index := snap.Nodes()
		if !ours.keepRecords(ctx, nil, false, report) {
			return
		}
		if slices.ContainsFunc(nodes, (*catalog.Node).Copied) {
			index = snap.RowsIndex()
		}
		if err := ours.apply(ctx, planHandOver(snap, nodes)); err == nil {
			select {
			case <-index.Changed:
			case <-ctx.Done():
			}
		} else if ctx.Err() == nil {
			report(err)
		}
		if wait.Sleep(ctx, tidyPause) != nil {
			return
		}
	}
}

// The tasks of a Mirror.
const (
	partRead = "" // sorts first, and its error explains all others
	partPull = "services of Consul"
	partPush = "services of muster"
	partKeys = "keys " // and the prefix
)

// errNoAnswer is the status of a task before Consul's first response.
var errNoAnswer = errors.New("no answer from Consul yet")

// setStatus records the outcome of one task, updates the source's status and logs any change.
func (m *Mirror) setStatus(part string, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	before, last := m.problems[part], m.logged[part]
	if err != nil && (before == nil || errors.Is(before, errNoAnswer) || err.Error() != last.text && time.Since(last.at) >= idleInterval) {
		m.logged[part] = loggedProblem{err.Error(), time.Now()}
		m.cfg.Logger.Warn("the catalogs of muster and Consul are not in sync; existing copies stay", "consul", m.cfg.Consul.Addr(), "error", err, "kept_for", m.cfg.Keep)
	}
	if err != nil {
		m.problems[part] = err
	} else {
		delete(m.problems, part)
	}
	var errs []error
	for _, part := range slices.Sorted(maps.Keys(m.problems)) {
		if err := m.problems[part]; !errors.Is(err, errNoAnswer) {
			if errs = append(errs, err); part == partRead {
				break
			}
		}
	}
	m.cfg.Status.SetServices(m.copies)
	switch {
	case len(errs) > 0:
		m.cfg.Status.MarkStale(errors.Join(errs...))
	case len(m.problems) == 0 && m.cfg.Status.MarkCurrent(m.copies):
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

// keepRecords applies [planRecords]. It retries until it succeeds, and returns false if ctx ends first.
func (c *musterSide) keepRecords(ctx context.Context, prefixes []KeyPrefix, syncing bool, report func(error)) bool {
	for retry := (wait.Backoff{Min: firstRetry, Max: lastRetry}); ctx.Err() == nil; _ = wait.Sleep(ctx, retry.Next()) {
		snap := c.snapshot()
		commands := planRecords(snap, prefixes, syncing)
		if len(commands) == 0 {
			return true
		}
		if snap.Lineage() == (catalog.Lineage{}) {
			continue // the leader sets it in a moment
		}
		_, err := c.raft.Apply(ctx, &command.Batch{Commands: commands})
		if err == nil {
			return true
		}
		if ctx.Err() == nil {
			report(fmt.Errorf("write %s: %w", recordPrefix, err))
		}
	}
	return false
}

// batchSize bounds the commands in one log entry.
const batchSize = 256

func (c *musterSide) apply(ctx context.Context, changes []Change) error {
	var errs []error
	for part := range slices.Chunk(changes, batchSize) {
		snap, batch := c.snapshot(), &command.Batch{}
		for _, change := range part {
			if err := change.requireRoom(snap); err != nil {
				errs = append(errs, err)
				batch.Commands = append(batch.Commands, healthOf(snap, change.Register)...)
			} else {
				batch.Commands = append(batch.Commands, change.command())
			}
		}
		if len(batch.Commands) == 0 {
			continue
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
