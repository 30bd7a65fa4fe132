package consensus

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
			return 0, fmt.Errorf("snapshot comes in a %T", rc)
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
func complete(s *Backend) func(index uint64) error {
	return func(index uint64) error {
		all, err := s.Snapshots.List()
		if err != nil {
			return err
		}
		first, err := s.Log.FirstIndex()
		if err != nil {
			return err
		}
		last, err := s.Log.LastIndex()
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
}
