package consensus

import "github.com/hashicorp/raft"

// LastIndex returns the index of the last entry in the local log, committed or not. It is 0 before Start.
func (r *Replica) LastIndex() uint64 {
	m := r.raft.Load()
	if m == nil {
		return 0
	}
	return m.LastIndex()
}

// ServersIndex returns the log index of the configuration that Servers returns, which raft does not expose. It is 0
// before Start.
func (r *Replica) ServersIndex() uint64 {
	m := r.raft.Load()
	if m == nil {
		return 0
	}
	// An uncommitted configuration counts too.
	for i := m.LastIndex(); i > r.commitIndex(m); i-- {
		var l raft.Log
		if err := r.store.Entry(i, &l); err != nil {
			break // compacted
		}
		if l.Type == raft.LogConfiguration {
			return i
		}
	}
	return max(r.fsm.Load().configIndex.Load(), r.store.Backend().NewestSnapshot().ConfigurationIndex)
}
