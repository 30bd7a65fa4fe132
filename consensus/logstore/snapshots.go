package logstore

import (
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"
)

// indexedSnapshots is a snapshot store whose readers carry the snapshot's index, which raft does not pass to the FSM.
type indexedSnapshots struct {
	raft.SnapshotStore
	restoring func() bool
}

type snapshotReader struct {
	io.ReadCloser
	index uint64
}

// Open implements raft.SnapshotStore.
func (l indexedSnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, rc, err := l.SnapshotStore.Open(id)
	if err != nil {
		if !l.restoring() {
			return nil, nil, err
		}
		// Raft would panic on an error during a restore. Let the FSM see it as a read error instead.
		return &raft.SnapshotMeta{ID: id}, snapshotReader{io.NopCloser(errReader{err}), 0}, nil
	}
	return meta, snapshotReader{rc, meta.Index}, nil
}

// errReader fails every read.
type errReader struct{ err error }

// Read implements io.Reader.
func (b errReader) Read([]byte) (int, error) { return 0, b.err }

// SnapshotIndex returns the index of the snapshot that raft passes to the FSM's Restore method.
func SnapshotIndex(rc io.ReadCloser) (uint64, error) {
	for {
		switch r := rc.(type) {
		case snapshotReader:
			return r.index, nil
		case raft.ReadCloserWrapper:
			rc = r.WrappedReadCloser()
		default:
			return 0, fmt.Errorf("unexpected snapshot reader of type %T", rc)
		}
	}
}

// ErrGap reports a log that does not reach back to the newest readable snapshot. Its text follows a subject, such as
// "raft state".
var ErrGap = errors.New("has a gap between the newest readable snapshot and the log: restore the directory from a backup, " +
	"or, if other servers hold the data, remove this server from the cluster and let it come back with an empty directory and a new node id")

// CheckNoGap returns ErrGap if starting from the snapshot at index would lose entries. Raft falls back to an older
// snapshot when the newest is unreadable. The log must then cover the difference, because peers rely on what this
// server has acknowledged.
func (b *Backend) CheckNoGap(index uint64) error {
	all, err := b.Snapshots.List()
	if err != nil {
		return err
	}
	first, err := b.Log.FirstIndex()
	if err != nil {
		return err
	}
	last, err := b.Log.LastIndex()
	if err != nil {
		return err
	}
	for _, meta := range all {
		if meta.Index > index && (first == 0 || first > index+1 || last < meta.Index) {
			return ErrGap
		}
	}
	return nil
}

// NewestSnapshot returns the metadata of the newest snapshot. Its index is 0 if there is none.
func (b *Backend) NewestSnapshot() raft.SnapshotMeta {
	all, err := b.Snapshots.List()
	if err != nil || len(all) == 0 {
		return raft.SnapshotMeta{} // the next attempt to take a snapshot reports the error
	}
	return *all[0]
}

// Compact removes old entries. It keeps the newest maxEntries for lagging followers, up to maxBytes in size. It always
// keeps the entries after the older of two snapshots, so that the server can start from that one.
func (s *Store) Compact(maxEntries uint64, maxBytes int64) error {
	b := s.Backend()
	snapshots, err := b.Snapshots.List()
	if err != nil || len(snapshots) == 0 {
		return err
	}
	if len(snapshots) == 1 && s.cfg.Dir != "" {
		return nil
	}
	older := snapshots[len(snapshots)-1].Index
	last, err := b.Log.LastIndex()
	if err != nil {
		return err
	}
	keep := max(1, b.sizes().Within(maxBytes))
	if last > maxEntries {
		keep = max(keep, last-maxEntries+1)
	}
	return TrimLog(s, min(keep-1, older))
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
