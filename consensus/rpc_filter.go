package consensus

import (
	"fmt"
	"math"
	"slices"

	"github.com/hashicorp/raft"

	"muster/consensus/logstore"
)

// rpcFilter is the replica's policy for raft RPCs.
type rpcFilter struct{ *Replica }

// CheckCandidacy implements [raftnet.RPCFilter].
func (f rpcFilter) CheckCandidacy(last logstore.Position) error { return f.votes.checkCandidacy(last) }

// AdmitVoteRequest implements [raftnet.RPCFilter].
func (f rpcFilter) AdmitVoteRequest(rpc raft.RPC) bool {
	c, transfer, refuse := parseVoteRequest(rpc)
	if refuse == nil {
		return true
	}
	if !transfer {
		select {
		case <-f.votes.allowed:
		case <-f.stop:
			return true // raft answers it while shutting down
		}
	}
	node := f.raft.Load()
	if node == nil {
		return true
	}
	err := f.votes.checkVote(c, f.lastEntry(node))
	if err == nil && node.LastIndex() == 0 {
		err = f.checkEmptyLogVote(c)
	}
	if err != nil {
		logf := f.raftLog.Warn
		if node.LastIndex() > c.last.Index { // routine: raft would refuse this vote too
			logf = f.raftLog.Info
		}
		logf("vote refused", "reason", err)
		refuse(node.CurrentTerm())
		return false
	}
	return true
}

// parseVoteRequest reads a vote or pre-vote request. refuse answers it negatively, and is nil for other RPCs.
func parseVoteRequest(rpc raft.RPC) (c candidate, transfer bool, refuse func(term uint64)) {
	switch req := rpc.Command.(type) {
	case *raft.RequestVoteRequest:
		return candidate{req.Term, logstore.Position{Index: req.LastLogIndex, Term: req.LastLogTerm}}, req.LeadershipTransfer, func(term uint64) {
			rpc.Respond(&raft.RequestVoteResponse{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}, Term: term}, nil)
		}
	case *raft.RequestPreVoteRequest:
		return candidate{req.Term, logstore.Position{Index: req.LastLogIndex, Term: req.LastLogTerm}}, false, func(term uint64) {
			rpc.Respond(&raft.RequestPreVoteResponse{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}, Term: term}, nil)
		}
	}
	return candidate{}, false, nil
}

// CheckLeaderRPC implements [raftnet.RPCFilter]. It rejects a leader whose log contradicts an entry that this server
// has applied. Raft would delete the entry from the log but not from the state, and the servers would diverge
// permanently. If that leader is a voter of this cluster, this server withdraws.
func (f rpcFilter) CheckLeaderRPC(rpc raft.RPC) error {
	if _, ok := lastProvenEntry(rpc, math.MaxUint64); !ok {
		return nil
	}
	<-f.launched // wait until the state is loaded
	leaderID, term := senderOf(rpc)
	node := f.raft.Load()
	if node == nil || term < node.CurrentTerm() {
		return nil
	}
	commit := f.knownCommitIndex(node)
	// Logs that agree on an entry agree on all earlier ones, so it is enough to check the last one committed here.
	entry, ok := lastProvenEntry(rpc, commit)
	if !ok || !f.contradicts(entry) {
		return nil
	}
	leader := string(leaderID)
	conflict := &LineageConflict{leader, fmt.Sprintf("the leader's log lacks entries from %d on, which are committed on this server up to %d", entry.Index, commit)}
	f.lineages.recordConflict(conflict.Peer, conflict)
	if f.isVoter(leader) {
		f.Withdraw(Diverged, conflict)
	} else { // a recovery removed the sender; make it reconnect and compare lineages again
		f.stream.CloseInbound()
	}
	return conflict
}

// HasEntriesUpTo implements [raftnet.RPCFilter]. It asks raft and not the snapshot store, because the store also has a
// snapshot that raft has failed to install.
func (f rpcFilter) HasEntriesUpTo(last logstore.Position) bool {
	node := f.raft.Load()
	if node == nil || last.Index > node.LastIndex() {
		return false
	}

	var own raft.Log
	if f.store.Entry(last.Index, &own) == nil {
		return own.Term == last.Term
	}
	return last.Index <= node.AppliedIndex() // these are committed, and have left the log
}

// SnapshotAfter implements [raftnet.RPCFilter].
func (f rpcFilter) SnapshotAfter(index uint64) (snapshot uint64, ok bool) {
	node := f.raft.Load()
	if node == nil || index >= node.AppliedIndex() { // the usual case, which must be cheap
		return 0, false
	}

	snapshot = lastSnapshot(node).Index
	return snapshot, index < snapshot
}

// senderOf returns the ID and term of the leader that sent an RPC.
func senderOf(rpc raft.RPC) (id []byte, term uint64) {
	switch req := rpc.Command.(type) {
	case *raft.InstallSnapshotRequest:
		return req.ID, req.Term
	case *raft.AppendEntriesRequest:
		return req.ID, req.Term
	}
	return nil, 0
}

// lastProvenEntry returns the last entry at or below limit that an RPC proves to be in the leader's log.
func lastProvenEntry(rpc raft.RPC, limit uint64) (entry logstore.Position, ok bool) {
	switch req := rpc.Command.(type) {
	case *raft.InstallSnapshotRequest:
		return logstore.Position{Index: req.LastLogIndex, Term: req.LastLogTerm}, req.LastLogIndex <= limit
	case *raft.AppendEntriesRequest:
		for _, l := range slices.Backward(req.Entries) {
			if l.Index <= limit {
				return logstore.PositionOf(l), true
			}
		}
		return logstore.Position{Index: req.PrevLogEntry, Term: req.PrevLogTerm}, req.PrevLogEntry > 0 && req.PrevLogEntry <= limit
	}
	return logstore.Position{}, false
}

// contradicts reports whether this server has a different entry at the index of a leader's entry.
func (f rpcFilter) contradicts(entry logstore.Position) bool {
	var own raft.Log
	found := f.store.Entry(entry.Index, &own) == nil
	if found && own.Term == entry.Term {
		return false
	}
	if s := f.store.Backend().NewestSnapshot(); entry.Index <= s.Index {
		return entry.Term > s.Term // terms never decrease along a log
	}
	return found
}
