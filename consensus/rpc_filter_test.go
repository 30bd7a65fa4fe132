package consensus

import (
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"muster/consensus/raftnet"
	"muster/contrib/testkit/testwait"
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

// Two members continue from old copies while the third alone has some acknowledged entries. When it returns, it must
// detect that and keep them.
func TestDivergedServerWithdraws(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, nil)
		for range 3 {
			c.add(t.TempDir())
		}
		c.bootstrap()
		c.put(nil, keys("a", 10)...)
		holder := c.leader()
		var rest []*member
		for _, m := range c.members {
			if m != holder {
				rest = append(rest, m)
			}
		}
		c.expect(rest, keys("a", 10)...)
		var saved []string
		for _, m := range rest {
			if err := m.Close(); err != nil {
				t.Fatal(err)
			}
			saved = append(saved, copyDir(t, m.cfg.Dir))
			c.start(m)
		}
		c.put(nil, keys("b", 50)...)
		c.expect(c.members, keys("b", 50)...)
		c.isolate(holder, true)
		for i, m := range rest {
			if err := m.Close(); err != nil {
				t.Fatal(err)
			}
			m.cfg.Dir = saved[i]
		}
		for _, m := range rest {
			c.start(m)
		}
		c.put([]*member{holder}, keys("c", 50)...)
		c.isolate(holder, false)
		testwait.Until(t, "the history conflict", func() bool {
			s := holder.LineageConflicts()
			return len(s) > 0 && strings.Contains(s[0].Reason, "which are committed on this server")
		})
		testwait.Until(t, "the withdrawal", func() bool { return holder.Diverged() != nil })
		expectKeys(t, holder.state, keys("b", 50)...)
		c.put([]*member{holder}, "on they go")
	})
}

// An empty request carries a commit index that covers entries from a deposed leader in the follower's log. The follower
// must not commit those.
func TestCommitIsLimitedToMatchedEntries(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := formOnDisk(t, 3)
		old := c.strandLeader()
		c.isolate(old, true)
		c.start(old)
		m, other := old.raft.Load(), c.others(old)[0]
		agreed := old.state.Applied()
		var resp raft.AppendEntriesResponse
		err := c.senderFor(other).AppendEntries("", old.target(), &raft.AppendEntriesRequest{
			RPCHeader: other.header(),
			Term:      m.CurrentTerm() + 1, PrevLogEntry: agreed, PrevLogTerm: old.termAt(agreed), LeaderCommitIndex: m.LastIndex(),
		}, &resp)
		if err != nil || !resp.Success {
			t.Fatalf("the request was refused: %+v, %v", resp, err)
		}
		if m.CommitIndex() != agreed {
			t.Errorf("the commit index is %d, want %d", m.CommitIndex(), agreed)
		}
	})
}

// senderFor returns a transport that sends RPCs in a member's name. It has a new address, which no partition covers.
func (c *cluster) senderFor(m *member) *raft.NetworkTransport {
	stream := raftnet.NewStream(raftnet.StreamConfig{
		Port: c.net.listen(""), ID: m.cfg.ID, Address: m.cfg.Address,
		Locate: m.Replica.cfg.Locate, Handshaker: handshaker{m.Replica},
	})
	sender := raft.NewNetworkTransportWithLogger(stream, 1, testwait.Timeout, hclog.NewNullLogger())
	c.t.Cleanup(func() { sender.Close() })
	return sender
}

// target returns the address at which such a transport reaches the member.
func (m *member) target() raft.ServerAddress {
	return raft.ServerAddress(m.cfg.ID + "@" + m.cfg.Address)
}

// header returns the header of the member's RPCs.
func (m *member) header() raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(m.cfg.ID), Addr: []byte(m.cfg.Address)}
}
