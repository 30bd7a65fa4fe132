package raftnet

import (
	"fmt"
	"io"
	"slices"

	"github.com/hashicorp/raft"

	"muster/consensus/logstore"
)

// dispatchSnapshot passes a leader's snapshot to raft, unless this server already has the entries that it covers.
//
// A leader that gives up on a snapshot sends another over a new connection, but the network may still deliver the first.
// Raft installs any snapshot of the current term. The state would go back in time, and raft would panic when it found
// that the entries after the old snapshot are no longer in the log.
func (t *Transport) dispatchSnapshot(rpc raft.RPC, req *raft.InstallSnapshotRequest) {
	follows, err := t.raftFollowsSender(req)

	switch {
	case err != nil:
		rpc.Respond(&raft.InstallSnapshotResponse{}, err)
	case follows && t.cfg.Filter.HasEntriesUpTo(logstore.Position{Index: req.LastLogIndex, Term: req.LastLogTerm}):
		t.work.Go(func() { acknowledgeSnapshot(rpc, req) })
	default:
		t.deliver(rpc)
	}
}

// raftFollowsSender gives raft's main loop a heartbeat from the sender of a snapshot, and reports whether raft accepts it.
// Raft handles one RPC at a time, so by then it has also finished with any snapshot or entries that arrived earlier.
func (t *Transport) raftFollowsSender(req *raft.InstallSnapshotRequest) (bool, error) {
	answers := make(chan raft.RPCResponse, 1)
	t.deliver(raft.RPC{
		Command:  &raft.AppendEntriesRequest{RPCHeader: req.RPCHeader, Term: req.Term, Leader: req.Leader},
		RespChan: answers,
	})

	select {
	case answer := <-answers:
		response, ok := answer.Response.(*raft.AppendEntriesResponse)
		return ok && response.Success, answer.Error
	case <-t.done:
		return false, raft.ErrTransportShutdown
	}
}

// acknowledgeSnapshot reports success without installing a snapshot. A leader that still waits for the answer then goes on
// with the entries after it. The leader sends all the data before it reads the answer, so the data must be read.
func acknowledgeSnapshot(rpc raft.RPC, req *raft.InstallSnapshotRequest) {
	if _, err := io.CopyN(io.Discard, rpc.Reader, req.Size); err != nil {
		rpc.Respond(&raft.InstallSnapshotResponse{}, fmt.Errorf("read snapshot: %w", err))
		return
	}

	rpc.Respond(&raft.InstallSnapshotResponse{Term: req.Term, Success: true}, nil)
}

// skipEntriesUpTo removes from a request the entries that the local snapshot covers.
//
// The log may no longer have them. Raft would then reject the request, and the leader would go back until it sent an older
// snapshot, which changes nothing. If the request starts at entry 1, raft would even append it to an empty log, and the
// entry after the snapshot could not follow.
func skipEntriesUpTo(snapshot uint64, req *raft.AppendEntriesRequest) {
	if lastIndexOf(req) < snapshot { // only a heartbeat remains
		req.PrevLogEntry, req.PrevLogTerm, req.Entries, req.LeaderCommitIndex = 0, 0, nil, 0
		return
	}

	if i := slices.IndexFunc(req.Entries, func(l *raft.Log) bool { return l.Index == snapshot }); i >= 0 {
		req.PrevLogEntry, req.PrevLogTerm, req.Entries = snapshot, req.Entries[i].Term, req.Entries[i+1:]
	}
}
