package consensus

import (
	"bufio"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"muster/catalog"
	"muster/catalog/state"
	"muster/consensus/logstore"
)

// restoredMagic starts a raft snapshot created by a user's restore. The state that follows is loaded as a change at the
// snapshot's index. Any other snapshot is loaded with its indexes unchanged.
const restoredMagic = "muster restored\x01"

// continuedMagic replaces restoredMagic from level 1 on. The new history precedes the state, as JSON prefixed by its
// length in two bytes.
const continuedMagic = "muster restored\x02"

// maxHistoryBytes is the size of the largest history that all releases can read there.
const maxHistoryBytes = 16 << 10

// maxRestoredIndex keeps a forged snapshot from exhausting raft's index space.
const maxRestoredIndex = 1 << 62

// Restore replaces the state of the whole cluster by a persisted state, and returns once a quorum has it. Indexes never
// go backwards: to readers, everything changes at once. Writes in flight fail with an unknown outcome.
//
// Damaged, truncated or foreign input is refused with Invalid before anything changes. The error is Unavailable if this
// replica is not the leader or the outcome is unknown.
func (r *Replica) Restore(ctx context.Context, saved io.Reader) error {
	if err := r.requireLeader(ctx); err != nil {
		return err
	}
	now := r.state.Snapshot()
	head, err := restoreHeader(now.History().Branch(catalog.NewLineage(), 0))
	if err != nil {
		return err
	}
	all, err := r.openSpool(head)
	if err != nil {
		return err
	}
	defer all.Close()
	index, err := spoolAndVerify(saved, all, now.Level())
	if err != nil {
		return err
	}
	return r.installSnapshot(ctx, all, index)
}

// installSnapshot has raft install a snapshot on all servers, at an index above the given one.
func (r *Replica) installSnapshot(ctx context.Context, snapshot *logstore.Spool, index uint64) error {
	err := r.write(ctx, func(m *raft.Raft) error {
		r.restoring.Add(1)
		defer r.restoring.Add(-1)
		meta := &raft.SnapshotMeta{Version: raft.SnapshotVersionMax, Index: index, Size: snapshot.Size()}
		return m.Restore(meta, snapshot.Reader(), 0)
	})
	if err == nil {
		err = r.Err() // the FSM halts if it cannot load the verified snapshot
	}
	if err != nil {
		return catalog.Errorf(catalog.Unavailable, "restore: %w", err)
	}
	return nil
}

func (r *Replica) isRestoring() bool { return r.restoring.Load() > 0 }

// restoreHeader returns the header of a raft snapshot that restores a state into history h.
func restoreHeader(h catalog.History) ([]byte, error) {
	if h.Level == 0 {
		return []byte(restoredMagic), nil
	}
	text, err := json.Marshal(h)
	if err != nil {
		return nil, err
	}
	if len(text) > maxHistoryBytes {
		return nil, fmt.Errorf("the history has %d bytes, the limit is %d", len(text), maxHistoryBytes)
	}
	return append(binary.BigEndian.AppendUint16([]byte(continuedMagic), uint16(len(text))), text...), nil
}

// readHistory reads the history that follows continuedMagic.
func readHistory(in io.Reader) (h catalog.History, err error) {
	var size uint16
	if err := binary.Read(in, binary.BigEndian, &size); err != nil {
		return h, err
	}
	text := make([]byte, size)
	if _, err := io.ReadFull(in, text); err != nil {
		return h, err
	}
	err = json.Unmarshal(text, &h)
	return h, err
}

// openSpool returns a spool that starts with head.
func (r *Replica) openSpool(head []byte) (*logstore.Spool, error) {
	s, err := logstore.NewSpool(r.cfg.Dir)
	if err == nil {
		if _, err = s.Write(head); err != nil {
			s.Close()
		}
	}
	if err != nil {
		return nil, catalog.Errorf(catalog.Unavailable, "restore: %w", err)
	}
	return s, nil
}

// spoolAndVerify copies a persisted state to the spool, checks that it decodes, and returns its index. It refuses a
// state that needs a higher feature level.
func spoolAndVerify(saved io.Reader, into *logstore.Spool, level int) (index uint64, err error) {
	found, err := state.Inspect(io.TeeReader(saved, into), nil)
	switch {
	case into.Err() != nil:
		return 0, catalog.Errorf(catalog.Unavailable, "restore: %w", into.Err())
	case err != nil:
		return 0, catalog.Errorf(catalog.Invalid, "restore: %w", err)
	case found.Level > level:
		return 0, catalog.Errorf(catalog.Conflict, "restore: the snapshot uses rules of level %d, the cluster is at level %d: upgrade every server first", found.Level, level)
	case found.Index > maxRestoredIndex:
		return 0, catalog.Errorf(catalog.Invalid, "restore: index %d is out of range", found.Index)
	}
	return found.Index, nil
}

// Restore implements raft.FSM. An ordinary snapshot keeps the index in its own header, which can be slightly below
// raft's. No-ops and barriers are not part of the state, and all replicas must end up at the same index.
func (f *fsm) Restore(rc io.ReadCloser) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	defer rc.Close()
	if f.err != nil {
		return f.err
	}
	err := f.load(rc)
	if err == nil && f.onChange != nil {
		f.onChange()
	}
	if err != nil && f.restoring != nil && f.restoring() {
		// Raft would panic on an error. It is safe to return nil: nothing more is applied, and raft is about to be
		// stopped.
		f.err = fmt.Errorf("restore: %w", err)
		f.fail(f.err)
		return nil
	}
	return err
}

func (f *fsm) load(rc io.ReadCloser) error {
	index, err := logstore.SnapshotIndex(rc)
	if err != nil {
		return err
	}
	if f.checkSnapshot != nil {
		if f.snapshotErr = f.checkSnapshot(index); f.snapshotErr != nil {
			return f.snapshotErr
		}
	}
	if f.delivered.Index == 0 && index <= f.state.Applied() {
		f.delivered, f.hasSnapshot = logstore.Position{Index: index}, true // raft restarts after a pause, and the state is already ahead
		return nil
	}
	if err := f.restoreState(bufio.NewReader(rc), index); err != nil {
		return err
	}
	f.delivered, f.hasSnapshot = logstore.Position{Index: index}, true
	if f.onApplied != nil {
		f.onApplied(f.delivered)
	}
	if f.onSnapshot != nil {
		return f.onSnapshot(index)
	}
	return nil
}

// restoreState replaces the state by the snapshot at index.
func (f *fsm) restoreState(in *bufio.Reader, index uint64) error {
	head, err := in.Peek(len(restoredMagic))
	switch {
	case err != nil: // Restore reports a short read
	case string(head) == restoredMagic:
		in.Discard(len(head))
		return f.state.RestoreAt(in, index)
	case string(head) == continuedMagic:
		in.Discard(len(head))
		h, err := readHistory(in)
		if err != nil {
			return fmt.Errorf("history of the snapshot: %w", err)
		}
		return f.state.RestoreAs(in, index, h)
	}
	return f.state.Restore(in)
}
