package raftnet

import (
	"github.com/hashicorp/raft"

	"muster/consensus/logstore"
)

// RPCFilter decides which RPCs reach raft, and whether raft may ask for votes.
type RPCFilter interface {
	// AdmitVoteRequest reports whether raft gets a vote or pre-vote request. If not, the filter has answered it. It may
	// block; each request has its own goroutine.
	AdmitVoteRequest(raft.RPC) bool
	// CheckLeaderRPC returns why raft must not get an AppendEntries or InstallSnapshot request, or nil. The sender gets
	// the error.
	CheckLeaderRPC(raft.RPC) error
	// HasEntriesUpTo reports whether raft already has a leader's entries up to last, so that it needs no snapshot of them.
	HasEntriesUpTo(last logstore.Position) bool
	// SnapshotAfter returns the index of the local snapshot, if raft has loaded it and it ends after index.
	SnapshotAfter(index uint64) (snapshot uint64, ok bool)
	// CheckCandidacy returns why this server must not ask for votes with a log that ends at last, or nil.
	CheckCandidacy(last logstore.Position) error
}

// dispatch passes an incoming RPC to raft unless the filter rejects it. Vote requests get their own goroutine, so that
// the leader's RPCs do not queue behind them.
func (t *Transport) dispatch(rpc raft.RPC) {
	switch rpc.Command.(type) {
	case *raft.RequestVoteRequest, *raft.RequestPreVoteRequest:
		t.work.Go(func() {
			if t.cfg.Filter.AdmitVoteRequest(rpc) {
				t.deliver(withCandidateID(rpc))
			}
		})
		return
	case *raft.AppendEntriesRequest, *raft.InstallSnapshotRequest:
		if err := t.cfg.Filter.CheckLeaderRPC(rpc); err != nil {
			rpc.Respond(nil, err)
			return
		}
	}

	switch req := rpc.Command.(type) {
	case *raft.InstallSnapshotRequest:
		t.dispatchSnapshot(rpc, req)
	case *raft.AppendEntriesRequest:
		// Raft would commit up to the end of the local log, but only the entries up to this request's are known to
		// match the leader's.
		req.LeaderCommitIndex = min(req.LeaderCommitIndex, lastIndexOf(req))
		t.dispatchEntries(rpc, req)
	default:
		t.deliver(rpc)
	}
}

func (t *Transport) deliver(rpc raft.RPC) {
	select {
	case t.rpcs <- rpc:
	case <-t.done:
	}
}

// withCandidateID adds the candidate's ID to the address in a vote request. Raft records its vote under that address.
// Without the ID, two servers that swap addresses could both get the vote of one term.
func withCandidateID(rpc raft.RPC) raft.RPC {
	if req, ok := rpc.Command.(*raft.RequestVoteRequest); ok && len(req.ID) > 0 {
		clone := *req
		clone.Addr = []byte(joinTarget(raft.ServerID(req.ID), raft.ServerAddress(req.Addr)))
		rpc.Command = &clone
	}
	return rpc
}

// DecodePeer implements raft.Transport. It removes the ID that withCandidateID adds.
func (t *Transport) DecodePeer(b []byte) raft.ServerAddress {
	if _, addr, err := splitTarget(raft.ServerAddress(b)); err == nil {
		return raft.ServerAddress(addr)
	}
	return t.NetworkTransport.DecodePeer(b)
}
