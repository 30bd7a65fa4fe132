package disk

import (
	"sync"

	"github.com/hashicorp/raft"
)

const (
	// recentEntries is how many entries are cached. Raft reads each entry soon after writing it, once per follower and
	// once to apply it.
	recentEntries = 256
	// recentBytes is the size of the largest cached entry. [raft.LogCache] has no such limit.
	recentBytes = 4 << 10
)

// entryCache holds the newest small log entries.
type entryCache struct {
	mu      sync.RWMutex
	entries [recentEntries]raft.Log // ring buffer, by index modulo its size
}

func (r *entryCache) add(logs []*raft.Log) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, l := range logs {
		slot := &r.entries[l.Index%recentEntries]
		if *slot = (raft.Log{}); len(l.Data)+len(l.Extensions) <= recentBytes {
			*slot = *l
		}
	}
}

func (r *entryCache) get(index uint64, l *raft.Log) bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	slot := &r.entries[index%recentEntries]
	if slot.Index != index || index == 0 {
		return false
	}
	*l = *slot
	return true
}

func (r *entryCache) clear() {
	r.mu.Lock()
	defer r.mu.Unlock()
	clear(r.entries[:])
}
