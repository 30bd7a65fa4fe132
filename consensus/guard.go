package consensus

import (
	"fmt"
	"slices"

	"github.com/hashicorp/raft"
)

// RPCFilter decides which RPCs reach raft, and whether raft may ask for votes.
type RPCFilter interface {
	// AdmitVoteRequest reports whether raft gets a vote or pre-vote request. If not, the filter has answered it. It may
	// block; each request has its own goroutine.
	AdmitVoteRequest(raft.RPC) bool
	// CheckLeaderRPC returns why raft must not get an AppendEntries or InstallSnapshot request, or nil. The sender gets
	// the error.
	CheckLeaderRPC(raft.RPC) error
	// CheckCandidacy returns why this server must not ask for votes with a log that ends at last, or nil.
	CheckCandidacy(last Position) error
}

// dispatch passes an incoming RPC to raft unless the filter rejects it. Vote requests get their own goroutine, so that
// the leader's RPCs do not queue behind them.
func (w *Transport) dispatch(rpc raft.RPC) {
	switch rpc.Command.(type) {
	case *raft.RequestVoteRequest, *raft.RequestPreVoteRequest:
		w.work.Go(func() {
			if w.filter.AdmitVoteRequest(rpc) {
				w.deliver(withCandidateID(rpc))
			}
		})
		return
	case *raft.AppendEntriesRequest, *raft.InstallSnapshotRequest:
		if err := w.filter.CheckLeaderRPC(rpc); err != nil {
			rpc.Respond(nil, err)
			return
		}
	}
	if req, ok := rpc.Command.(*raft.AppendEntriesRequest); ok {
		// Raft would commit up to the end of the local log, but only the entries up to this request's are known to
		// match the leader's.
		req.LeaderCommitIndex = min(req.LeaderCommitIndex, lastIndexOf(req))
	}
	w.deliver(rpc)
}

func (w *Transport) deliver(rpc raft.RPC) {
	select {
	case w.rpcs <- rpc:
	case <-w.done:
	}
}

// withCandidateID adds the candidate's ID to the address in a vote request. Raft records its vote under that address.
// Without the ID, two servers that swap addresses could both get the vote of one term.
func withCandidateID(rpc raft.RPC) raft.RPC {
	if req, ok := rpc.Command.(*raft.RequestVoteRequest); ok && len(req.ID) > 0 {
		again := *req
		again.Addr = []byte(joinTarget(raft.ServerID(req.ID), raft.ServerAddress(req.Addr)))
		rpc.Command = &again
	}
	return rpc
}

// DecodePeer implements raft.Transport. It removes the ID that withCandidateID adds.
func (w *Transport) DecodePeer(b []byte) raft.ServerAddress {
	if _, addr, err := splitTarget(raft.ServerAddress(b)); err == nil {
		return raft.ServerAddress(addr)
	}
	return w.NetworkTransport.DecodePeer(b)
}

// CheckCandidacy implements [raftnet.RPCFilter].
func (r *Replica) CheckCandidacy(last Position) error { return r.votes.checkCandidacy(last) }

// CheckLeaderRPC implements [raftnet.RPCFilter]. It rejects a leader whose log contradicts an entry that this server
// has applied. Raft would delete the entry from the log but not from the state, and the servers would diverge
// permanently. If that leader is a voter of this cluster, this server goes into quarantine.
func (r *Replica) CheckLeaderRPC(rpc raft.RPC) error {
	leader, term, entries := leadersEntries(rpc)
	if len(entries) == 0 {
		return nil
	}
	<-r.launched // wait until the state is loaded
	m := r.raft.Load()
	if m == nil || term < m.CurrentTerm() {
		return nil
	}
	commit := r.knownCommitIndex(m)
	// Logs that agree on an entry agree on all earlier ones, so it is enough to check the last one committed here.
	entries = slices.DeleteFunc(entries, func(e Position) bool { return e.Index > commit })
	if len(entries) == 0 || !r.contradicts(entries[len(entries)-1]) {
		return nil
	}
	conflict := &HistoryConflict{leader, fmt.Sprintf("the leader's log lacks entries from %d on, which are committed on this server up to %d", entries[len(entries)-1].Index, commit)}
	r.recordConflict(conflict.Peer, conflict)
	if r.isVoter(leader) {
		r.Quarantine(conflict)
	} else { // a recovery removed the sender; make it reconnect and compare histories again
		r.stream.closePeer("")
	}
	return conflict
}

// leadersEntries returns the sender and the term of a leader's message, and the entries that it shows to be in the leader's log, in order.
func leadersEntries(rpc raft.RPC) (leader string, term uint64, entries []Position) {
	switch req := rpc.Command.(type) {
	case *raft.InstallSnapshotRequest:
		return string(req.ID), req.Term, []Position{{req.LastLogIndex, req.LastLogTerm}}
	case *raft.AppendEntriesRequest:
		if req.PrevLogEntry > 0 {
			entries = append(entries, Position{req.PrevLogEntry, req.PrevLogTerm})
		}
		for _, l := range req.Entries {
			entries = append(entries, Position{l.Index, l.Term})
		}
		return string(req.ID), req.Term, entries
	}
	return "", 0, nil
}

// contradicts reports whether this server has a different entry at the index of a leader's entry.
func (r *Replica) contradicts(entry Position) bool {
	var own raft.Log
	found := r.entry(entry.Index, &own) == nil
	if found && own.Term == entry.Term {
		return false
	}
	if s := r.newestSnapshot(); entry.Index <= s.Index {
		return entry.Term > s.Term // terms never decrease along a log
	}
	return found
}
