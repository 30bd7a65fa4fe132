package disk

import (
	"sync"

	"github.com/hashicorp/raft"
)

// Sizes tracks the size of each log entry.
type Sizes struct {
	mu    sync.Mutex
	first uint64
	bytes []uint32
}

// add records an entry at the end of the log.
func (s *Sizes) add(index uint64, size int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n := index - s.first; len(s.bytes) == 0 || index < s.first || n > uint64(len(s.bytes)) {
		s.first, s.bytes = index, s.bytes[:0]
	} else {
		s.bytes = s.bytes[:n]
	}
	s.bytes = append(s.bytes, uint32(size))
}

// remove drops entries at the start or the end of the log.
func (s *Sizes) remove(first, last uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	end := s.first + uint64(len(s.bytes))
	switch {
	case last < s.first || first >= end:
	case first > s.first:
		s.bytes = s.bytes[:first-s.first]
	default:
		gone := min(last+1, end) - s.first
		s.first += gone
		s.bytes = append([]uint32(nil), s.bytes[gone:]...)
	}
}

// After returns the total size of the entries after index.
func (s *Sizes) After(index uint64) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	sum := int64(0)
	for i := len(s.bytes) - 1; i >= 0 && s.first+uint64(i) > index; i-- {
		sum += int64(s.bytes[i])
	}
	return sum
}

// Within returns the first index of the longest log suffix that fits into limit bytes.
func (s *Sizes) Within(limit int64) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := len(s.bytes)
	for ; i > 0 && limit >= int64(s.bytes[i-1]); i-- {
		limit -= int64(s.bytes[i-1])
	}
	return s.first + uint64(i)
}

// Memory is an in-memory log and stable store.
type Memory struct {
	*raft.InmemStore
	Sizes
}

// NewMemory returns an empty log.
func NewMemory() *Memory { return &Memory{InmemStore: raft.NewInmemStore()} }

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
