package consensus

import (
	"bufio"
	"context"
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"muster/catalog"
	"muster/catalog/state"
)

// restoredMagic begins a raft snapshot that a user asked to be restored. What
// follows is a state to be loaded as a new fact at the snapshot's index; any other
// snapshot is a state to be loaded as it is.
const restoredMagic = "muster restored\x01"

// continuedMagic is the same from level 1 on. The history that the state gets, as readSized reads it, stands before the state.
const continuedMagic = "muster restored\x02"

// maxRestoredIndex keeps a forged index from leaving raft no indexes to go on with.
const maxRestoredIndex = 1 << 62

// Restore replaces the state of the whole cluster by one that [catalog.Snapshot.Persist]
// wrote, and returns when a quorum has it. Input that is damaged, truncated or foreign is
// refused with Invalid before anything changes. Indexes do not
// run back: to readers it looks as if all had changed at once. Writes under way fail with an unknown
// outcome. The error is Unavailable unless this replica leads, and when the outcome is unknown.
func (r *Replica) Restore(ctx context.Context, saved io.Reader) error {
	if err := r.mustLead(ctx); err != nil {
		return err
	}
	now := r.state.Snapshot()
	head, err := restoredHead(now.History().Branch(catalog.NewLineage(), 0))
	if err != nil {
		return err
	}
	all, err := r.spool(head)
	if err != nil {
		return err
	}
	defer all.close()
	index, err := examine(saved, all, now.Level())
	if err != nil {
		return err
	}
	return r.replace(ctx, all, index)
}

// replace has raft install a snapshot, at an index above the given one, on all servers.
func (r *Replica) replace(ctx context.Context, snapshot *spool, index uint64) error {
	err := r.write(ctx, func(m *raft.Raft) error {
		r.restoring.Add(1)
		defer r.restoring.Add(-1)
		meta := &raft.SnapshotMeta{Version: raft.SnapshotVersionMax, Index: index, Size: snapshot.size}
		return m.Restore(meta, snapshot.reader(), 0)
	})
	if err == nil {
		err = r.Err() // the fsm halts when it cannot load what was examined before
	}
	if err != nil {
		return catalog.Errorf(catalog.Unavailable, "restore: %w", err)
	}
	return nil
}

func (r *Replica) isRestoring() bool { return r.restoring.Load() > 0 }

// restoredHead returns the beginning of a raft snapshot that restores a state as one of a history.
func restoredHead(h catalog.History) ([]byte, error) {
	if h.Level == 0 {
		return []byte(restoredMagic), nil
	}
	return appendSized([]byte(continuedMagic), h)
}

// spool returns a spool that begins with something.
func (r *Replica) spool(head []byte) (*spool, error) {
	s, err := newSpool(r.cfg.Dir)
	if err == nil {
		if _, err = s.Write(head); err != nil {
			s.close()
		}
	}
	if err != nil {
		return nil, catalog.Errorf(catalog.Unavailable, "restore: %w", err)
	}
	return s, nil
}

// examine copies a persisted state, decodes it for a test on the way, and returns its index. The state must not need rules above a level.
func examine(saved io.Reader, into *spool, level int) (index uint64, err error) {
	found, err := state.Inspect(io.TeeReader(saved, into), nil)
	switch {
	case into.failed != nil:
		return 0, catalog.Errorf(catalog.Unavailable, "restore: %w", into.failed)
	case err != nil:
		return 0, catalog.Errorf(catalog.Invalid, "restore: %w", err)
	case found.Level > level:
		return 0, catalog.Errorf(catalog.Conflict, "restore: the snapshot uses rules of level %d, the cluster is at level %d: upgrade every server first", found.Level, level)
	case found.Index > maxRestoredIndex:
		return 0, catalog.Errorf(catalog.Invalid, "restore: index %d is out of range", found.Index)
	}
	return found.Index, nil
}

// Restore implements raft.FSM. What was Persist'ed here keeps its own index, which may lie
// a little below the snapshot's: entries that raft keeps to itself are no part of the
// state, and every replica's state must have the same index.
func (f *fsm) Restore(rc io.ReadCloser) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	defer rc.Close()
	if f.err != nil {
		return f.err
	}
	err := f.load(rc)
	if err == nil && f.applied != nil {
		f.applied()
	}
	if err != nil && f.restoring != nil && f.restoring() {
		// Raft would panic. It may go on instead: nothing more is applied, and it is about to be stopped.
		f.err = fmt.Errorf("restore: %w", err)
		f.fail(f.err)
		return nil
	}
	return err
}

func (f *fsm) load(rc io.ReadCloser) error {
	index, err := indexOf(rc)
	if err != nil {
		return err
	}
	if f.admit != nil {
		if f.refusal = f.admit(index); f.refusal != nil {
			return f.refusal
		}
	}
	if f.given.index == 0 && index <= f.state.Applied() {
		f.given, f.loaded = position{index: index}, true // raft starts again under a state that is ahead of it
		return nil
	}
	if err := f.replace(bufio.NewReader(rc), index); err != nil {
		return err
	}
	f.given, f.loaded = position{index: index}, true
	if f.reached != nil {
		f.reached(f.given)
	}
	if f.installed != nil {
		return f.installed(index)
	}
	return nil
}

// replace makes the state that of a snapshot at an index.
func (f *fsm) replace(in *bufio.Reader, index uint64) error {
	head, err := in.Peek(len(restoredMagic))
	switch {
	case err != nil: // Restore knows what to say of a short read
	case string(head) == restoredMagic:
		in.Discard(len(head))
		return f.state.RestoreAt(in, index)
	case string(head) == continuedMagic:
		in.Discard(len(head))
		var h catalog.History
		if err := readSized(in, &h); err != nil {
			return fmt.Errorf("history of the snapshot: %w", err)
		}
		return f.state.RestoreAs(in, index, h)
	}
	return f.state.Restore(in)
}
