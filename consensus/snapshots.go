package consensus

import (
	"context"
	"errors"
	"time"

	"muster/catalog"
	"muster/catalog/beat"

	"github.com/hashicorp/raft"
)

// Snapshot takes a snapshot now and compacts the log. It also succeeds if there is nothing new to write. If ctx ends
// first, the snapshot may still complete.
func (r *Replica) Snapshot(ctx context.Context) error {
	err := r.call(ctx, func(m *raft.Raft) error {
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

// Compact removes old entries. It keeps the newest maxEntries for lagging followers, up to maxBytes in size. It always
// keeps the entries after the older of two snapshots, so that the server can start from that one.
func (r *Replica) shorten() error {
	s := r.stores.Load()
	snapshots, err := s.Snapshots.List()
	if err != nil || len(snapshots) == 0 {
		return err
	}
	if len(snapshots) == 1 && r.cfg.Dir != "" {
		return nil
	}
	older := snapshots[len(snapshots)-1].Index
	last, err := s.Log.LastIndex()
	if err != nil {
		return err
	}
	keep := max(1, s.sizes().Within(r.cfg.LogBytes))
	if last > r.cfg.TrailingLogs {
		keep = max(keep, last-r.cfg.TrailingLogs+1)
	}
	return TrimLog(r.fuse, min(keep-1, older))
}

// snapshotLoop takes snapshots when they are due. Raft would only count entries, and at long intervals, so large values
// could fill the disk in between.
func (r *Replica) snapshotLoop() {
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
			continue // still catching up, or the disk is full
		}
		s := r.stores.Load()
		due := s.sizes().After(newest.Index) >= max(r.cfg.LogBytes, newest.Size)
		if !due && time.Now().After(count) {
			count = time.Now().Add(r.cfg.SnapshotInterval)
			last, err := s.Log.LastIndex()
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

// NewestSnapshot returns the metadata of the newest snapshot. Its index is 0 if there is none.
func (r *Replica) newestSnapshot() raft.SnapshotMeta {
	all, err := r.stores.Load().Snapshots.List()
	if err != nil || len(all) == 0 {
		return raft.SnapshotMeta{} // the next attempt to take a snapshot reports the error
	}
	return *all[0]
}

// TrimLog removes the entries that a stored snapshot covers.
func TrimLog(logs raft.LogStore, snapshot uint64) error {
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

// onSnapshotInstalled trims the log after a snapshot from a leader or a restore. Later entries stay, because raft
// remembers the old end of the log and replaces entries only if it finds them. For the same reason the store is not a
// [raft.MonotonicLogStore], whose whole log raft would delete here.
func (r *Replica) onSnapshotInstalled(snapshot uint64) error {
	if !r.fuse.live.Load() {
		return nil // raft is loading its own snapshot at startup
	}
	return TrimLog(r.fuse, snapshot)
}
