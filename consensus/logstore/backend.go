package logstore

import (
	"fmt"
	"os"
	"path/filepath"

	"muster/consensus/disk"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/types"
)

// PeersFile is the file in which an operator gives a new raft configuration to a cluster that has permanently lost its
// quorum.
const PeersFile = "peers.json"

// Position identifies a log entry. Within one cluster it is unique, because only a term's leader creates entries in
// that term.
type Position struct{ Index, Term uint64 }

// Lacks reports whether a log that ends at p cannot contain the given committed entry. A log that ends in a later term
// contains every entry committed before that term, however short it is.
func (p Position) Lacks(entry Position) bool { return p.Index < entry.Index && p.Term <= entry.Term }

// PositionOf returns the position of an entry.
func PositionOf(l *raft.Log) Position { return Position{l.Index, l.Term} }

// Backend is the unprotected storage below a Store. Anyone may read it. Once Open has returned, writes must go through
// the Store.
type Backend struct {
	Log       raft.LogStore
	Stable    raft.StableStore
	Snapshots raft.SnapshotStore
	Close     func() error
}

// OpenBackend opens a backend. The logger is for the libraries.
type OpenBackend func(hclog.Logger) (*Backend, error)

// NewMemoryBackend returns an empty backend that persists nothing.
func NewMemoryBackend() *Backend {
	m := disk.NewMemory()
	return &Backend{Log: m, Stable: m, Snapshots: NewMemorySnapshots(), Close: func() error { return nil }}
}

// OpenDiskBackend opens or creates dir/wal and dir/snapshots. Tests inject faults through files.
func OpenDiskBackend(dir string, files types.VFS, logger hclog.Logger) (*Backend, error) {
	_, err := os.Stat(filepath.Join(dir, PeersFile))
	log, snapshots, err := disk.Open(dir, disk.Options{Files: files, Logger: logger, AcceptLoss: err == nil})
	if err != nil {
		return nil, err
	}
	return &Backend{Log: log, Stable: log, Snapshots: snapshots, Close: log.Close}, nil
}

// HasState reports whether there is a term, a log entry or a snapshot.
func (b *Backend) HasState() (bool, error) {
	return raft.HasExistingState(b.Log, b.Stable, b.Snapshots)
}

// notFound is the in-memory store's error text for a missing key. Raft compares the text too.
const notFound = "not found"

// Value reads a string from the stable store. It returns "" for a missing key.
func (b *Backend) Value(key string) (string, error) {
	val, err := b.Stable.Get([]byte(key))
	if err != nil && err.Error() == notFound {
		return "", nil
	}
	return string(val), err
}

// Number reads a number from the stable store. It returns 0 for a missing key.
func (b *Backend) Number(key string) (uint64, error) {
	n, err := b.Stable.GetUint64([]byte(key))
	if err != nil && err.Error() != notFound {
		return 0, fmt.Errorf("read %s: %w", key, err)
	}
	return n, nil
}

// BytesAfter returns the total size of the log entries after index.
func (b *Backend) BytesAfter(index uint64) int64 { return b.sizes().After(index) }

// MissingFile returns what [disk.Log.MissingFile] does, or "" for a log that has no files.
func (b *Backend) MissingFile() string {
	if log, ok := b.Log.(*disk.Log); ok {
		return log.MissingFile()
	}
	return ""
}

// sizer is implemented by logs that embed [disk.Sizes].
type sizer interface {
	After(index uint64) int64
	Within(limit int64) uint64
}

// sizes returns the sizes of the log's entries. They are all zero for a test's log that does not track them.
func (b *Backend) sizes() sizer {
	if log, ok := b.Log.(sizer); ok {
		return log
	}
	return &disk.Sizes{}
}
