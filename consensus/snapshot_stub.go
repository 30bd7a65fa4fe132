package consensus

import (
	"errors"

	"github.com/hashicorp/raft"

	"muster/consensus/logstore"
)

// appliedSnapshot returns where the newest snapshot ends whose entries raft has applied. The store may also have a newer
// one that raft has failed to install. The index is 0 if there is none.
func (r *Replica) appliedSnapshot(node *raft.Raft) (logstore.Position, error) {
	snapshots, err := r.store.Backend().Snapshots.List()
	if err != nil {
		return logstore.Position{}, err
	}

	for _, meta := range snapshots {
		if meta.Index <= node.AppliedIndex() {
			return logstore.Position{Index: meta.Index, Term: meta.Term}, nil
		}
	}
	return logstore.Position{}, nil
}

// stubbedLog is the log as raft reads it. If the log starts right after a snapshot, it has a stub for the snapshot's last
// entry, because a follower compares that entry's term with the leader's. Without the stub, raft 1.7.3 would reject resent
// entries forever.
//
// A leader gets no stub, because it could replicate the stub in place of the real entry or of a restore.
type stubbedLog struct {
	raft.LogStore
	replica *Replica
}

// GetLog implements raft.LogStore.
func (s stubbedLog) GetLog(index uint64, entry *raft.Log) error {
	err := s.LogStore.GetLog(index, entry)
	if !errors.Is(err, raft.ErrLogNotFound) {
		return err
	}

	node := s.replica.raft.Load()
	if node == nil || node.State() != raft.Follower {
		return err
	}

	snapshot, err := s.replica.appliedSnapshot(node)
	if err != nil {
		return err
	}
	if index != snapshot.Index {
		return raft.ErrLogNotFound
	}

	*entry = raft.Log{Index: index, Term: snapshot.Term, Type: raft.LogNoop}
	return nil
}
