package consensus

import (
	"testing"

	"github.com/hashicorp/raft"
)

func TestLastProvenEntry(t *testing.T) {
	entries := &raft.AppendEntriesRequest{PrevLogEntry: 4, PrevLogTerm: 1, Entries: []*raft.Log{{Index: 5, Term: 2}, {Index: 6, Term: 3}}}
	snapshot := &raft.InstallSnapshotRequest{LastLogIndex: 9, LastLogTerm: 2}
	for _, tc := range []struct {
		name        string
		rpc         raft.RPC
		limit       uint64
		index, term uint64 // 0 if there is no such entry
	}{
		{"last entry", raft.RPC{Command: entries}, 100, 6, 3},
		{"earlier entry", raft.RPC{Command: entries}, 5, 5, 2},
		{"previous entry", raft.RPC{Command: entries}, 4, 4, 1},
		{"all above the limit", raft.RPC{Command: entries}, 3, 0, 0},
		{"heartbeat", raft.RPC{Command: &raft.AppendEntriesRequest{}}, 100, 0, 0},
		{"snapshot", raft.RPC{Command: snapshot}, 9, 9, 2},
		{"snapshot above the limit", raft.RPC{Command: snapshot}, 8, 0, 0},
		{"vote request", raft.RPC{Command: &raft.RequestVoteRequest{LastLogIndex: 1}}, 100, 0, 0},
	} {
		got, ok := lastProvenEntry(tc.rpc, tc.limit)
		if ok != (tc.index > 0) || ok && (got.Index != tc.index || got.Term != tc.term) {
			t.Errorf("%s: got %+v, %v; want entry %d of term %d", tc.name, got, ok, tc.index, tc.term)
		}
	}
}
