package consensus

import (
	"cmp"
	"fmt"

	"muster/catalog"

	"github.com/hashicorp/raft"
)

// card is what a server tells a peer about itself before any raft message. Raft compares only index and term of
// log entries. Two clusters that began separately have entries with equal index and term and different content.
type card struct {
	ID      string
	History catalog.History
	Last    uint64 // index of the last log entry
	Commit  uint64 // highest index that it knows to be committed
	Term    uint64
	Leader  bool // it knows a live leader, or is one

	// Older servers send neither of these.
	CommitTerm uint64 `json:",omitempty"` // term of the entry at Commit
	Leads      bool   `json:",omitempty"` // it is the leader
}

// committed returns the last entry that the server knows to be committed. The term is an upper bound.
func (c card) committed() position { return position{c.Commit, cmp.Or(c.CommitTerm, c.Term)} }

// overruled reports whether a peer still has the history that this server left by a restore, and was elected after that restore.
func overruled(own, peer card) bool {
	_, left := own.History.From(peer.History.Lineage)
	return left && peer.Leads && peer.Term > own.committed().term
}

// Separation is the reason why two servers must not exchange raft messages.
type Separation struct {
	Peer   string // its node id
	Reason string
}

func (s *Separation) Error() string { return s.Reason }

// compare returns nil if two servers share one history, or if one of them only missed a restore or a recovery.
// The first card is this server's. Histories are known from level 1 on; older servers are not compared.
func compare(own, peer card) *Separation {
	ours, theirs := own.History, peer.History
	if ours.Level == 0 || theirs.Level == 0 || ours.Lineage == theirs.Lineage {
		return nil
	}
	if at, ok := theirs.From(ours.Lineage); ok {
		if own.Commit <= at {
			return nil
		}
		return &Separation{peer.ID, fmt.Sprintf("the cluster was restored or recovered (history %.8s) without committed entries %d to %d, which only this server holds (history %.8s)",
			theirs.Lineage, at+1, own.Commit, ours.Lineage)}
	}
	if at, ok := ours.From(theirs.Lineage); ok {
		if peer.Commit <= at {
			return nil
		}
		return &Separation{peer.ID, fmt.Sprintf("it holds committed entries %d to %d of history %.8s, which the cluster has lost (history %.8s)",
			at+1, peer.Commit, theirs.Lineage, ours.Lineage)}
	}
	return &Separation{peer.ID, fmt.Sprintf("it has the data of another cluster: its history is %.8s, that of this server is %.8s", theirs.Lineage, ours.Lineage)}
}

// card returns what this server tells its peers now. It waits until the state is loaded: before that, the server would
// claim to have no committed entries, and the leader of a later history would overwrite them.
func (r *Replica) card() card {
	<-r.launched
	c := card{ID: r.cfg.ID}
	if h := r.history.Load(); h != nil {
		c.History = *h
	}
	m := r.raft.Load()
	if m == nil {
		return c
	}
	c.Last, c.Commit, c.Term = m.LastIndex(), r.confirmedIndex(m), m.CurrentTerm()
	c.CommitTerm, c.Leader, c.Leads = r.termAt(c.Commit), r.Leader() != "", m.State() == raft.Leader
	return c
}

// confirmedIndex is the highest index that this server knows to be committed. After a start, the state knows more than raft.
func (r *Replica) confirmedIndex(m *raft.Raft) uint64 {
	return max(r.commitIndex(m), r.state.Applied())
}

// termAt returns the term of a log entry, or that of the snapshot that covers it. It returns 0 if there is neither.
func (r *Replica) termAt(index uint64) uint64 {
	var l raft.Log
	if index == 0 || r.entry(index, &l) == nil {
		return l.Term
	}
	if s := r.newestSnapshot(); s.Index >= index {
		return s.Term
	}
	return 0
}

// lastEntry returns where this server's log ends.
func (r *Replica) lastEntry(m *raft.Raft) position {
	index := m.LastIndex()
	return position{index, r.termAt(index)}
}
