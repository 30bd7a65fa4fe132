package leader

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
	"muster/consensus"
	"muster/consensus/gossip"
)

// applier hands commands to the leader, wherever it is.
type applier interface {
	Apply(context.Context, command.Command) (command.Result, error)
}

// raft is this server's member of raft, with what a leader can do about the others.
type raft interface {
	applier
	Servers() []consensus.Server
	AddServer(context.Context, consensus.Server) error
	RemoveServer(ctx context.Context, id string) error
	DemoteServer(ctx context.Context, id string) error
}

// Leader is what an agent does while it leads: it keeps those rows of the
// catalog that no agent registers for itself, and the members of raft, in line with
// the members that gossip knows. What is to be done is decided by [situation.decide].
type Leader struct {
	cfg      Config
	checkups *checkups
	surveyor *surveyor

	busy    sync.Mutex           // held while the cluster is looked at and changed, so that nothing comes between
	leaving map[string]departure // by folded node ID; guarded by busy

	missing map[string]time.Time // as in situation
	since   time.Time            // this agent leads
	failing bool                 // whether the last look ended in an error
}

// Checkup returns what a server said last, if it was asked.
func (d *Leader) Checkup(id string) (Checkup, bool) { return d.checkups.of(id) }

// Run does the duties during each term of leadership that leading announces, until ctx ends.
func (d *Leader) Run(ctx context.Context, leading <-chan bool) {
	stop := func() {}
	defer func() { stop() }()
	for {
		select {
		case <-ctx.Done():
			return
		case lead := <-leading:
			stop()
			stop = func() {}
			if lead {
				stop = d.startTerm(ctx)
			}
		}
	}
}

// startTerm looks after the cluster in the background; the function it returns ends that and waits.
func (d *Leader) startTerm(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var work sync.WaitGroup
	work.Go(func() { d.checkups.run(ctx) })
	work.Go(func() { d.cfg.Sessions.run(ctx) })
	work.Go(func() { d.surveyor.run(ctx) })
	delays := &delayClock{applier: d.cfg.Raft, snapshot: d.cfg.Snapshot, log: d.cfg.Logger}
	work.Go(func() { delays.run(ctx) })
	grace := &graceClock{applier: d.cfg.Raft, snapshot: d.cfg.Snapshot, grace: d.cfg.SessionGrace, log: d.cfg.Logger}
	work.Go(func() { grace.run(ctx) })
	guards := &guardClock{applier: d.cfg.Raft, snapshot: d.cfg.Snapshot, log: d.cfg.Logger}
	work.Go(func() { guards.run(ctx) })
	zoneKeys := &zoneKeyClock{applier: d.cfg.Raft, snapshot: d.cfg.Snapshot, now: d.checkups.commonTime, log: d.cfg.Logger}
	work.Go(func() { zoneKeys.run(ctx) })
	records := &recordClock{applier: d.cfg.Raft, snapshot: d.cfg.Snapshot, log: d.cfg.Logger}
	work.Go(func() { records.run(ctx) })
	if d.cfg.Abroad != nil {
		abroad := &neighbours{Abroad: d.cfg.Abroad, home: d.cfg.Datacenter, applier: d.cfg.Raft, snapshot: d.cfg.Snapshot, log: d.cfg.Logger}
		work.Go(func() { abroad.run(ctx) })
	}
	if d.cfg.InitialManagement != nil {
		tokens := &tokenClock{applier: d.cfg.Raft, snapshot: d.cfg.Snapshot, initial: d.cfg.InitialManagement, log: d.cfg.Logger}
		work.Go(func() { tokens.run(ctx) })
	}
	if d.cfg.Zones != nil {
		work.Go(func() { d.cfg.Zones(ctx) })
	}
	if d.cfg.Mirror != nil {
		work.Go(func() { d.cfg.Mirror(ctx) })
	}
	work.Go(func() { d.term(ctx) })
	return func() { cancel(); work.Wait() }
}

const (
	lookInterval = time.Minute            // between looks when nothing changes
	retryPause   = 100 * time.Millisecond // after a failure
	waitPause    = time.Second            // while time alone may call for more
	deedTime     = 5 * time.Second        // that one look's deeds may take
)

// term looks at once, whenever members, nodes or the service of the servers change, and at intervals.
func (d *Leader) term(ctx context.Context) {
	d.missing, d.since = map[string]time.Time{}, time.Now()
	for {
		d.busy.Lock()
		members, met := d.cfg.Members()
		snap := d.cfg.Snapshot()
		_, nodes := snap.Nodes()
		servers := snap.ServiceMark(catalog.ServersService)
		s := d.look(members, snap, time.Now())
		todo := s.decide()
		pause := lookInterval
		if todo.wait {
			pause = waitPause
		}
		err := d.do(ctx, todo)
		d.busy.Unlock()
		if err != nil && ctx.Err() == nil {
			if !d.failing {
				d.cfg.Logger.Warn("cannot update the list of servers and nodes, trying again", "error", err)
			}
			d.failing = true
			pause, met, nodes.Changed, servers.Changed = retryPause, nil, nil, nil
		} else {
			d.failing = false
		}
		select {
		case <-ctx.Done():
			return
		case <-met:
		case <-nodes.Changed:
		case <-servers.Changed:
		case <-time.After(pause):
		}
	}
}

// look takes in the situation and notes what it has been for how long.
func (d *Leader) look(members []gossip.Member, snap *state.Snapshot, now time.Time) *situation {
	autopilot, _ := snap.Autopilot()
	members = slices.DeleteFunc(slices.Clone(members), func(m gossip.Member) bool { return !catalog.EqualFold(m.Datacenter, d.cfg.Datacenter) })
	s := &situation{
		datacenter: d.cfg.Datacenter, version: d.cfg.Version, self: d.cfg.Node, expect: d.cfg.Expect, now: now,
		members: members, servers: d.cfg.Raft.Servers(), catalog: snap, autopilot: autopilot, initial: d.cfg.Autopilot,
		healthy: map[string]time.Time{}, missing: d.missing, parting: d.parting(members, now),
		acquainted: now.Sub(d.cfg.Started) >= missingIsFailed, settled: now.Sub(d.since) >= NoServerTime,
	}
	rand.Read(s.lineage[:]) // never fails
	missing := map[string]bool{}
	named := map[string]bool{}
	for _, m := range members {
		named[catalog.Fold(m.Name)] = true
	}
	nodes, _ := snap.Nodes()
	for _, n := range nodes {
		if !named[catalog.Fold(n.Name)] {
			missing[catalog.Fold(n.Name)] = true
		}
	}
	known := Holders(members)
	for _, r := range s.servers {
		m := known[catalog.Fold(r.ID)]
		if m == nil {
			missing[r.ID] = true
		} else if k, _ := d.checkups.of(r.ID); k.Healthy && m.Status == gossip.Alive {
			s.healthy[r.ID] = k.Since
		}
	}
	note(d.missing, missing, now)
	return s
}

// note keeps since when something has been so.
func note(since map[string]time.Time, is map[string]bool, now time.Time) {
	maps.DeleteFunc(since, func(key string, _ time.Time) bool { return !is[key] })
	for key := range is {
		if since[key].IsZero() {
			since[key] = now
		}
	}
}

// maxDeeds bounds how many commands go into one log entry.
const maxDeeds = 256

// do carries deeds out. What fails is left for the next look.
func (d *Leader) do(ctx context.Context, todo deeds) error {
	ctx, cancel := context.WithTimeout(ctx, deedTime)
	defer cancel()
	var errs []error
	for commands := range slices.Chunk(todo.commands, maxDeeds) {
		res, err := d.cfg.Raft.Apply(ctx, &command.Batch{Commands: commands})
		if err != nil {
			return fmt.Errorf("register members: %w", err)
		}
		for _, out := range res.Batch {
			errs = append(errs, out.Err)
		}
	}
	for _, name := range todo.expel {
		if err := d.cfg.Expel(name); err != nil {
			return fmt.Errorf("expel %s: %w", name, err)
		}
	}
	for _, id := range todo.remove {
		d.cfg.Logger.Info("removing a server from raft", "id", id)
		if err := d.cfg.Raft.RemoveServer(ctx, id); err != nil {
			return fmt.Errorf("remove server %s from raft: %w", id, err)
		}
	}
	for _, name := range todo.foreign {
		d.cfg.Logger.Error("server not added to raft: it has the data of another cluster", "server", name, "remedy", consensus.ConflictRemedy)
	}
	for _, name := range todo.tooOld {
		d.cfg.Logger.Warn("server not added to raft: its version of muster is too old for this cluster, upgrade it", "server", name)
	}
	for _, s := range todo.put {
		d.cfg.Logger.Info("adding a server to raft", "id", s.ID, "address", s.Address, "voter", s.Voter)
		if err := d.cfg.Raft.AddServer(ctx, s); err != nil {
			return fmt.Errorf("add server %s to raft: %w", s.ID, err)
		}
	}
	return errors.Join(errs...)
}
