package consensus

import (
	"errors"
	"strconv"

	"github.com/hashicorp/raft"

	"muster/consensus/logstore"
)

// lastSnapshot returns where the snapshot ends that raft has last taken or installed. The index is 0 if there is none.
//
// The snapshot store cannot tell. It may have a newer snapshot that raft has failed to install, or somebody may have
// deleted its files.
func lastSnapshot(node *raft.Raft) logstore.Position {
	stats := node.Stats() // raft gives the position only as text, which always is a number
	index, _ := strconv.ParseUint(stats["last_snapshot_index"], 10, 64)
	term, _ := strconv.ParseUint(stats["last_snapshot_term"], 10, 64)
	return logstore.Position{Index: index, Term: term}
}

// stubbedLog is the log as raft reads it. If the log starts right after a snapshot, it has a stub for the snapshot's last
// entry, because a follower compares that entry's term with the leader's. Without the stub, raft 1.7.3 would reject resent
// entries forever.
//
// A stub must never be replicated in place of the real entry or of a restore, so a leader gets none. Nor is there one for
// entry 1: a leader that has just stepped down may still send it, and does not need the entry before to do so.
type stubbedLog struct {
	raft.LogStore
	raft *currentRaft
}

// GetLog implements raft.LogStore.
func (s stubbedLog) GetLog(index uint64, entry *raft.Log) error {
	err := s.LogStore.GetLog(index, entry)
	if !errors.Is(err, raft.ErrLogNotFound) || index <= 1 {
		return err
	}

	node := s.raft.Load()
	if node == nil || node.State() != raft.Follower {
		return err
	}

	snapshot := lastSnapshot(node)
	if index != snapshot.Index {
		return err
	}

	*entry = raft.Log{Index: index, Term: snapshot.Term, Type: raft.LogNoop}
	return nil
}
