package consensus

import (
	"context"
	"errors"
	"time"

	"muster/catalog"
	"muster/catalog/beat"

	"github.com/hashicorp/raft"
)

// Snapshot writes a snapshot now and shortens the log behind it. It succeeds
// when there is nothing new to write. When ctx ends first the snapshot may still come about.
func (r *Replica) Snapshot(ctx context.Context) error {
	err := r.await(ctx, func(m *raft.Raft) error {
		if err := m.Snapshot().Error(); err != nil && !errors.Is(err, raft.ErrNothingNewToSnapshot) {
			return err
		}
		return r.shorten()
	})
	if err != nil {
		return catalog.Errorf(catalog.Unavailable, "snapshot: %w", err)
	}
	return nil
}

// shorten removes log entries that only servers far behind would need; those get a snapshot.
// What came after the older of two snapshots stays, so that a server can start from that one.
func (r *Replica) shorten() error {
	s := r.stores.Load()
	snapshots, err := s.snapshots.List()
	if err != nil || len(snapshots) == 0 {
		return err
	}
	if len(snapshots) == 1 && r.cfg.Dir != "" {
		return nil
	}
	older := snapshots[len(snapshots)-1].Index
	last, err := s.logs.LastIndex()
	if err != nil {
		return err
	}
	keep := max(1, s.sizes().Within(r.cfg.LogBytes))
	if last > r.cfg.TrailingLogs {
		keep = max(keep, last-r.cfg.TrailingLogs+1)
	}
	return trimLog(r.fuse, min(keep-1, older))
}

// keepShort takes snapshots when they are due. Raft would look at the number of log entries
// only, and at long intervals: large values fill a disk in between.
func (r *Replica) keepShort() {
	every := min(3*time.Second, r.cfg.SnapshotInterval)
	tick := beat.NewTicker(every)
	defer tick.Stop()
	newest := r.newestSnapshot()
	for count := time.Now().Add(r.cfg.SnapshotInterval); ; {
		select {
		case <-tick.C:
			tick.Again()
		case <-r.fuse.grown:
		case <-r.failed:
			return
		case <-r.stop:
			return
		}
		if !r.Ready() || r.Paused() != nil {
			continue // it is still applying what it has, or the disk is full
		}
		s := r.stores.Load()
		due := s.sizes().After(newest.Index) >= max(r.cfg.LogBytes, newest.Size)
		if !due && time.Now().After(count) {
			count = time.Now().Add(r.cfg.SnapshotInterval)
			last, err := s.logs.LastIndex()
			due = err == nil && last >= newest.Index+r.cfg.SnapshotThreshold
		}
		if !due {
			continue
		}
		tick.Reset(every)
		if err := r.Snapshot(context.Background()); err != nil {
			r.log.Warn("no snapshot was taken: the raft log grows until one is", "error", err, "next_try", r.cfg.SnapshotInterval)
			tick.Reset(r.cfg.SnapshotInterval)
		}
		newest = r.newestSnapshot()
	}
}

// newestSnapshot describes the newest snapshot; without one its index is 0.
func (r *Replica) newestSnapshot() raft.SnapshotMeta {
	all, err := r.stores.Load().snapshots.List()
	if err != nil || len(all) == 0 {
		return raft.SnapshotMeta{} // the next snapshot tells of an error
	}
	return *all[0]
}

// trimLog removes the entries up to the index of a stored snapshot.
func trimLog(logs raft.LogStore, snapshot uint64) error {
	first, err := logs.FirstIndex()
	if err != nil || first == 0 || first > snapshot {
		return err
	}
	last, err := logs.LastIndex()
	if err != nil {
		return err
	}
	return logs.DeleteRange(first, min(last, snapshot))
}

// installed trims the log after a snapshot has come from a leader or a restore. Later entries stay: raft remembers where
// the log ends, and replaces entries only if it finds them. That is why the store does not claim to be a
// [raft.MonotonicLogStore], whose whole log raft would delete here.
func (r *Replica) installed(snapshot uint64) error {
	if !r.fuse.live.Load() {
		return nil // raft loads its own snapshot at the start
	}
	return trimLog(r.fuse, snapshot)
}
