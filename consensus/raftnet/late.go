//lint:file-ignore SA1019 Raft still reads the field Leader if a header has no address, so a heartbeat must pass it on.

package raftnet

import (
	"fmt"
	"io"
	"slices"

	"github.com/hashicorp/raft"

	"muster/consensus/logstore"
)

// A leader whose connection fails sends its request again over a new one, but the network may still deliver the first
// request seconds later. This file keeps raft from acting on what this server already has.

// dispatchSnapshot passes a leader's snapshot to raft, unless this server already has the entries that it covers.
//
// Raft installs any snapshot of the current term. The state would go back in time, and raft would panic when it found
// that the entries after the old snapshot are no longer in the log.
func (t *Transport) dispatchSnapshot(rpc raft.RPC, req *raft.InstallSnapshotRequest) {
	accepted, err := t.exchangeHeartbeat(req.RPCHeader, req.Term, req.Leader)

	switch {
	case err != nil:
		rpc.Respond(&raft.InstallSnapshotResponse{}, err)
	case accepted && t.cfg.Filter.HasEntriesUpTo(logstore.Position{Index: req.LastLogIndex, Term: req.LastLogTerm}):
		t.work.Go(func() { acknowledgeSnapshot(rpc, req) })
	default:
		t.deliver(rpc)
	}
}

// acknowledgeSnapshot reports success without installing a snapshot. A leader that still waits for the answer then sends
// the entries after the snapshot. The leader sends all the data before it reads the answer, so the data must be read.
func acknowledgeSnapshot(rpc raft.RPC, req *raft.InstallSnapshotRequest) {
	if _, err := io.CopyN(io.Discard, rpc.Reader, req.Size); err != nil {
		rpc.Respond(&raft.InstallSnapshotResponse{}, fmt.Errorf("read snapshot: %w", err))
		return
	}

	rpc.Respond(&raft.InstallSnapshotResponse{Term: req.Term, Success: true}, nil)
}

// dispatchEntries passes a leader's entries to raft, except those that this server's snapshot covers.
//
// The log may no longer have those entries. Raft would then reject the request, and the leader would go back until it
// sent an older snapshot, which changes nothing.
func (t *Transport) dispatchEntries(rpc raft.RPC, req *raft.AppendEntriesRequest) {
	// Raft appends entry 1 to any empty log, even after a snapshot, and the entry after the snapshot could not follow. So
	// a snapshot that raft is still installing must count too.
	if req.PrevLogEntry == 0 && len(req.Entries) > 0 {
		if _, err := t.exchangeHeartbeat(req.RPCHeader, req.Term, req.Leader); err != nil {
			rpc.Respond(&raft.AppendEntriesResponse{}, err)
			return
		}
	}

	if snapshot, ok := t.cfg.Filter.SnapshotAfter(req.PrevLogEntry); ok {
		skipEntriesUpTo(snapshot, req)
	}
	t.deliver(rpc)
}

// skipEntriesUpTo removes from a request the entries up to an index.
func skipEntriesUpTo(index uint64, req *raft.AppendEntriesRequest) {
	if lastIndexOf(req) < index { // only a heartbeat remains
		req.PrevLogEntry, req.PrevLogTerm = 0, 0
		req.Entries = nil
		req.LeaderCommitIndex = 0
		return
	}

	if i := slices.IndexFunc(req.Entries, func(l *raft.Log) bool { return l.Index == index }); i >= 0 {
		req.PrevLogEntry, req.PrevLogTerm = index, req.Entries[i].Term
		req.Entries = req.Entries[i+1:]
	}
}

// exchangeHeartbeat gives raft's main loop a heartbeat in a leader's name, and waits for the answer. Raft handles one RPC
// at a time, so by then it has finished with all that arrived earlier. If raft accepts the heartbeat, it follows that
// leader from then on, as it would after the leader's own request.
func (t *Transport) exchangeHeartbeat(header raft.RPCHeader, term uint64, leader []byte) (accepted bool, err error) {
	answers := make(chan raft.RPCResponse, 1)
	t.deliver(raft.RPC{Command: &raft.AppendEntriesRequest{RPCHeader: header, Term: term, Leader: leader}, RespChan: answers})

	select {
	case answer := <-answers:
		response, ok := answer.Response.(*raft.AppendEntriesResponse)
		return ok && response.Success, answer.Error
	case <-t.done:
		return false, raft.ErrTransportShutdown
	}
}
