package consensus

import (
	"fmt"

	"github.com/hashicorp/raft"

	"muster/consensus/logstore"
	"muster/consensus/raftnet"
)

// restoreWasLost reports whether the peer was elected leader after this server's restore, but has the history from
// before that restore.
func restoreWasLost(own, peer raftnet.Handshake) bool {
	_, left := own.History.From(peer.History.Lineage)
	return left && peer.Leads && peer.Term > own.Committed().Term
}

// HistoryConflict is the reason why this server must not exchange raft RPCs with a peer.
type HistoryConflict struct {
	Peer   string // node ID
	Reason string
}

func (s *HistoryConflict) Error() string { return s.Reason }

// compareHistories returns nil if two servers share a history, or if one of them merely missed a restore or recovery.
// Histories exist from level 1 on, so servers at level 0 never conflict.
func compareHistories(own, peer raftnet.Handshake) *HistoryConflict {
	ours, theirs := own.History, peer.History
	if ours.Level == 0 || theirs.Level == 0 || ours.Lineage == theirs.Lineage {
		return nil
	}
	if at, ok := theirs.From(ours.Lineage); ok {
		if own.Commit <= at {
			return nil
		}
		return &HistoryConflict{peer.ID, fmt.Sprintf("the cluster was restored or recovered (history %.8s) without committed entries %d to %d, which only this server holds (history %.8s)",
			theirs.Lineage, at+1, own.Commit, ours.Lineage)}
	}
	if at, ok := ours.From(theirs.Lineage); ok {
		if peer.Commit <= at {
			return nil
		}
		return &HistoryConflict{peer.ID, fmt.Sprintf("it holds committed entries %d to %d of history %.8s, which the cluster has lost (history %.8s)",
			at+1, peer.Commit, theirs.Lineage, ours.Lineage)}
	}
	return &HistoryConflict{peer.ID, fmt.Sprintf("it has the data of another cluster: its history is %.8s, that of this server is %.8s", theirs.Lineage, ours.Lineage)}
}

// handshake returns what this server tells its peers. It waits until the state is loaded. Before that, the server would claim to
// have no committed entries, and the leader of a later history would overwrite them.
func (r *Replica) handshake() raftnet.Handshake {
	<-r.launched
	c := raftnet.Handshake{ID: r.cfg.ID}
	if h := r.history.Load(); h != nil {
		c.History = *h
	}
	m := r.raft.Load()
	if m == nil {
		return c
	}
	c.Last, c.Commit, c.Term = m.LastIndex(), r.knownCommitIndex(m), m.CurrentTerm()
	c.CommitTerm, c.Leader, c.Leads = r.termAt(c.Commit), r.Leader() != "", m.State() == raft.Leader
	return c
}

// knownCommitIndex returns the highest index known to be committed. After a restart, the state can be ahead of raft.
func (r *Replica) knownCommitIndex(m *raft.Raft) uint64 {
	return max(r.commitIndex(m), r.state.Applied())
}

// termAt returns the term of a log entry, or of the snapshot that covers it. It returns 0 if there is neither.
func (r *Replica) termAt(index uint64) uint64 {
	var l raft.Log
	if index == 0 || r.store.Entry(index, &l) == nil {
		return l.Term
	}
	if s := r.store.Backend().NewestSnapshot(); s.Index >= index {
		return s.Term
	}
	return 0
}

// lastEntry returns the position of the last entry in this server's log.
func (r *Replica) lastEntry(m *raft.Raft) logstore.Position {
	index := m.LastIndex()
	return logstore.Position{Index: index, Term: r.termAt(index)}
}
