package consensus

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/hashicorp/raft"

	"muster/catalog"
	"muster/consensus/logstore"
	"muster/consensus/raftnet"
)

// keyAncestry holds the state's ancestry in the stable store. A server needs it before its state is loaded, because it
// can be asked for its vote earlier.
const keyAncestry = "muster/history"

func loadAncestry(b *logstore.Backend) (*catalog.Ancestry, error) {
	text, err := b.Value(keyAncestry)
	if err != nil || text == "" {
		return &catalog.Ancestry{}, err
	}
	h := &catalog.Ancestry{}
	if err := json.Unmarshal([]byte(text), h); err != nil {
		return nil, fmt.Errorf("history in the stable store: %w", err)
	}
	return h, nil
}

// Ancestry returns the last ancestry that this replica saved. After a restart, the state may not have reached it yet.
func (r *Replica) Ancestry() catalog.Ancestry { return *r.ancestry.Load() }

// saveAncestry saves the state's ancestry if it has changed. The FSM calls it after each change. Origins are compared
// too: survivors of a recovery share a lineage, but each has its own origin until it installs the leader's snapshot.
func (r *Replica) saveAncestry() {
	now := r.state.Snapshot().Ancestry()
	if was := r.ancestry.Load(); now.Level == 0 || was != nil && was.Level == now.Level && was.Lineage == now.Lineage && slices.Equal(was.Origins, now.Origins) {
		return
	}
	text, err := json.Marshal(now)
	if err == nil {
		err = r.store.SetValue("write history", keyAncestry, text)
	}
	if err != nil {
		r.log.Error("cannot save the history", "error", err) // the store has already stopped or paused the replica
		return
	}
	r.ancestry.Store(&now)
}

// isVoter reports whether id is a voter in this server's raft configuration.
func (r *Replica) isVoter(id string) bool {
	return slices.ContainsFunc(r.Servers(), func(s Server) bool { return s.ID == id && s.Voter })
}

// recordConflict records a conflict with a peer, or clears it if conflict is nil. It logs each change.
func (r *Replica) recordConflict(peer string, conflict *LineageConflict) {
	r.conflictsMu.Lock()
	was := r.conflicts[peer]
	if conflict == nil {
		delete(r.conflicts, peer)
	} else {
		r.conflicts[peer] = *conflict
	}
	n := len(r.conflicts)
	r.conflictsMu.Unlock()
	r.cfg.Metrics.LineageConflicts(n)
	switch {
	case conflict != nil && was.Reason != conflict.Reason:
		r.log.Error("server has another history: no votes and no log entries are exchanged with it", "id", peer, "reason", conflict.Reason, "remedy", ConflictRemedy)
	case conflict == nil && was.Reason != "":
		r.log.Info("server has the same history as this one again", "id", peer)
	}
}

// ConflictRemedy tells an operator how a server with another lineage can join the cluster.
const ConflictRemedy = "on the server whose data you can do without: save what you need (muster snapshot save -stale FILE, muster kv export -stale), " +
	"stop the agent, move the directory raft out of its data directory, start the agent; it then joins with the cluster's data"

// LineageConflicts returns the peers that this server exchanges no raft RPCs with, and why.
func (r *Replica) LineageConflicts() []LineageConflict {
	r.conflictsMu.Lock()
	defer r.conflictsMu.Unlock()
	return slices.Collect(maps.Values(r.conflicts))
}

// handshaker is the replica's policy for new raft connections.
type handshaker struct{ *Replica }

// Local implements [raftnet.Handshaker].
func (h handshaker) Local() raftnet.Handshake { return h.handshake() }

// Verify implements [raftnet.Handshaker]. It also records the result for LineageConflicts.
func (h handshaker) Verify(peer raftnet.Handshake) (raftnet.Handshake, error) {
	own := h.handshake()
	conflict := compareLineages(own, peer)
	h.recordConflict(peer.ID, conflict)
	if conflict == nil {
		return own, nil
	}
	if restoreWasLost(own, peer) && h.isVoter(peer.ID) {
		h.Withdraw(Diverged, fmt.Errorf("the other servers elected a leader without the restore that this server holds (history %.8s)", own.Ancestry.Lineage))
	}
	return own, conflict
}

// restoreWasLost reports whether the peer was elected leader after this server's restore, but has the lineage from
// before that restore.
func restoreWasLost(own, peer raftnet.Handshake) bool {
	_, left := own.Ancestry.From(peer.Ancestry.Lineage)
	return left && peer.Leads && peer.Term > own.Committed().Term
}

// LineageConflict is the reason why this server must not exchange raft RPCs with a peer.
type LineageConflict struct {
	Peer   string // node ID
	Reason string
}

func (s *LineageConflict) Error() string { return s.Reason }

// compareLineages returns nil if two servers share a lineage, or if one of them merely missed a restore or recovery.
// Lineages exist from level 1 on, so servers at level 0 never conflict.
func compareLineages(own, peer raftnet.Handshake) *LineageConflict {
	ours, theirs := own.Ancestry, peer.Ancestry
	if ours.Level == 0 || theirs.Level == 0 || ours.Lineage == theirs.Lineage {
		return nil
	}
	if at, ok := theirs.From(ours.Lineage); ok {
		if own.Commit <= at {
			return nil
		}
		return &LineageConflict{peer.ID, fmt.Sprintf("the cluster was restored or recovered (history %.8s) without committed entries %d to %d, which only this server holds (history %.8s)",
			theirs.Lineage, at+1, own.Commit, ours.Lineage)}
	}
	if at, ok := ours.From(theirs.Lineage); ok {
		if peer.Commit <= at {
			return nil
		}
		return &LineageConflict{peer.ID, fmt.Sprintf("it holds committed entries %d to %d of history %.8s, which the cluster has lost (history %.8s)",
			at+1, peer.Commit, theirs.Lineage, ours.Lineage)}
	}
	return &LineageConflict{peer.ID, fmt.Sprintf("it has the data of another cluster: its history is %.8s, that of this server is %.8s", theirs.Lineage, ours.Lineage)}
}

// handshake returns what this server tells its peers. It waits until the state is loaded. Before that, the server would claim to
// have no committed entries, and the leader of a later lineage would overwrite them.
func (r *Replica) handshake() raftnet.Handshake {
	<-r.launched
	c := raftnet.Handshake{ID: r.cfg.ID}
	if h := r.ancestry.Load(); h != nil {
		c.Ancestry = *h
	}
	node := r.raft.Load()
	if node == nil {
		return c
	}
	c.Last, c.Commit, c.Term = node.LastIndex(), r.knownCommitIndex(node), node.CurrentTerm()
	c.CommitTerm, c.Leader, c.Leads = r.termAt(c.Commit), r.Leader() != "", node.State() == raft.Leader
	return c
}

// knownCommitIndex returns the highest index known to be committed. After a restart, the state can be ahead of raft.
func (r *Replica) knownCommitIndex(node *raft.Raft) uint64 {
	return max(r.commitIndex(node), r.state.Applied())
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
func (r *Replica) lastEntry(node *raft.Raft) logstore.Position {
	index := node.LastIndex()
	return logstore.Position{Index: index, Term: r.termAt(index)}
}
