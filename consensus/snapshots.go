package consensus

import (
	"context"
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"muster/catalog"
	"muster/catalog/beat"
	"muster/consensus/logstore"
)

// Snapshot takes a snapshot now and compacts the log. It also succeeds if there is nothing new to write. If ctx ends
// first, the snapshot may still complete.
func (r *Replica) Snapshot(ctx context.Context) error {
	err := r.call(ctx, func(m *raft.Raft) error {
		if err := m.Snapshot().Error(); err != nil && !errors.Is(err, raft.ErrNothingNewToSnapshot) {
			return err
		}
		return r.store.Compact(r.cfg.TrailingLogs, r.cfg.LogBytes)
	})
	if err != nil {
		return catalog.Errorf(catalog.Unavailable, "snapshot: %w", err)
	}
	return nil
}

// snapshotLoop takes snapshots when they are due. Raft would only count entries, and at long intervals, so large values
// could fill the disk in between.
func (r *Replica) snapshotLoop() {
	every := min(3*time.Second, r.cfg.SnapshotInterval)
	tick := beat.NewTicker(every)
	defer tick.Stop()
	newest := r.store.Backend().NewestSnapshot()
	for count := time.Now().Add(r.cfg.SnapshotInterval); ; {
		select {
		case <-tick.C:
			tick.Again()
		case <-r.store.Grown():
		case <-r.failed:
			return
		case <-r.stop:
			return
		}
		if !r.Ready() || r.Paused() != nil {
			continue // still catching up, or the disk is full
		}
		s := r.store.Backend()
		due := s.BytesAfter(newest.Index) >= max(r.cfg.LogBytes, newest.Size)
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
		newest = r.store.Backend().NewestSnapshot()
	}
}

// onSnapshotInstalled trims the log after a snapshot from a leader or a restore. Later entries stay, because raft
// remembers the old end of the log and replaces entries only if it finds them. For the same reason the store is not a
// [raft.MonotonicLogStore], whose whole log raft would delete here.
func (r *Replica) onSnapshotInstalled(snapshot uint64) error {
	if !r.store.RaftRunning() {
		return nil // raft is loading its own snapshot at startup
	}
	return logstore.TrimLog(r.store, snapshot)
}
