package disk

import (
	"errors"

	"github.com/hashicorp/raft"
)

// Memory is an in-memory log and stable store.
type Memory struct {
	*raft.InmemStore
	Sizes

	// Snapshots are the snapshots that the log continues. It may be nil.
	Snapshots raft.SnapshotStore
}

// NewMemory returns an empty log.
func NewMemory() *Memory { return &Memory{InmemStore: raft.NewInmemStore()} }

// GetLog implements raft.LogStore. Like [Log.GetLog], it returns a stub for the last entry of the newest snapshot.
func (m *Memory) GetLog(index uint64, log *raft.Log) error {
	err := m.InmemStore.GetLog(index, log)
	if !errors.Is(err, raft.ErrLogNotFound) || m.Snapshots == nil {
		return err
	}

	all, err := m.Snapshots.List()
	if err != nil {
		return err
	}
	if len(all) == 0 {
		return raft.ErrLogNotFound
	}
	return getStub(&position{index: all[0].Index, term: all[0].Term}, index, log)
}

// StoreLog implements raft.LogStore.
func (m *Memory) StoreLog(l *raft.Log) error { return m.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore.
func (m *Memory) StoreLogs(logs []*raft.Log) error {
	for _, l := range logs {
		m.add(l.Index, len(l.Data))
	}
	return m.InmemStore.StoreLogs(logs)
}

// DeleteRange implements raft.LogStore.
func (m *Memory) DeleteRange(first, last uint64) error {
	m.remove(first, last)
	return m.InmemStore.DeleteRange(first, last)
}
