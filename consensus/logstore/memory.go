package logstore

import (
	"io"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// memorySnapshots keeps the newest complete snapshot. raft.InmemSnapshotStore alone lists a snapshot while it is being
// written, and loses the previous one if that is cancelled.
type memorySnapshots struct {
	newest atomic.Pointer[raft.InmemSnapshotStore]

	mu    sync.Mutex
	index uint64 // of the newest snapshot
}

// NewMemorySnapshots returns a snapshot store without a disk.
func NewMemorySnapshots() raft.SnapshotStore {
	m := &memorySnapshots{}
	m.newest.Store(raft.NewInmemSnapshotStore())
	return m
}

// Create implements raft.SnapshotStore.
func (m *memorySnapshots) Create(version raft.SnapshotVersion, index, term uint64, c raft.Configuration, at uint64, via raft.Transport) (raft.SnapshotSink, error) {
	next := raft.NewInmemSnapshotStore()
	sink, err := next.Create(version, index, term, c, at, via)
	if err != nil {
		return nil, err
	}
	return &memorySink{SnapshotSink: sink, into: next, index: index, owner: m}, nil
}

// List implements raft.SnapshotStore.
func (m *memorySnapshots) List() ([]*raft.SnapshotMeta, error) { return m.newest.Load().List() }

// Open implements raft.SnapshotStore.
func (m *memorySnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	return m.newest.Load().Open(id)
}

// publish makes a finished snapshot the newest, unless another covers more entries.
func (m *memorySnapshots) publish(snapshot *raft.InmemSnapshotStore, index uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()

	if index >= m.index {
		m.index = index
		m.newest.Store(snapshot)
	}
}

// memorySink publishes its snapshot at the first Close, unless it was cancelled.
type memorySink struct {
	raft.SnapshotSink
	into  *raft.InmemSnapshotStore
	index uint64
	owner *memorySnapshots
	ended bool
}

// Close implements raft.SnapshotSink.
func (s *memorySink) Close() error {
	if !s.ended {
		s.ended = true
		s.owner.publish(s.into, s.index)
	}
	return nil
}

// Cancel implements raft.SnapshotSink.
func (s *memorySink) Cancel() error {
	s.ended = true
	return nil
}
