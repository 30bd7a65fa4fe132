package consensus

import (
	"os"
	"path/filepath"

	"muster/consensus/disk"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/types"
)

// Backend is where a replica keeps what it must not forget.
type Backend struct {
	Log       raft.LogStore
	Stable    raft.StableStore
	Snapshots raft.SnapshotStore
	Close     func() error
}

// sized is a log that knows how many bytes its entries have. Those for tests need not.
type sized interface {
	After(index uint64) int64  // of the entries after one
	Within(limit int64) uint64 // the first index from which on they have no more than that
}

// sizes returns the sizes of the log.
func (s *Backend) sizes() sized {
	if logs, ok := s.Log.(sized); ok {
		return logs
	}
	return &disk.Sizes{}
}

func NewMemoryBackend() *Backend {
	s := disk.NewMemory()
	return &Backend{Log: s, Stable: s, Snapshots: raft.NewInmemSnapshotStore(), Close: func() error { return nil }}
}

// OpenDiskBackend opens or makes the stores under dir: wal/ and snapshots/. The file
// system is an argument for the sake of tests that break it.
func OpenDiskBackend(dir string, files types.VFS, logger hclog.Logger) (*Backend, error) {
	_, err := os.Stat(filepath.Join(dir, PeersFile))
	log, snapshots, err := disk.Open(dir, disk.Options{Files: files, Logger: logger, AcceptLoss: err == nil})
	if err != nil {
		return nil, err
	}
	return &Backend{Log: log, Stable: log, Snapshots: snapshots, Close: log.Close}, nil
}
