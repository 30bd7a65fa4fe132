package consensus

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"muster/catalog"
	"muster/catalog/pkg/testwait"
	"muster/consensus/logstore"
	"muster/consensus/raftnet"
)

func TestCompareHistories(t *testing.T) {
	ours := catalog.History{Level: 1, Lineage: catalog.Lineage{1}}
	restored := ours.Branch(catalog.Lineage{2}, 100)
	for _, tc := range []struct {
		name      string
		own, peer raftnet.Handshake
		want      string // "": raft messages are exchanged
	}{
		{"same history", raftnet.Handshake{History: ours}, raftnet.Handshake{History: ours}, ""},
		{"an empty server", raftnet.Handshake{History: ours}, raftnet.Handshake{}, ""},
		{"another cluster", raftnet.Handshake{History: ours}, raftnet.Handshake{History: catalog.History{Level: 1, Lineage: catalog.Lineage{3}}}, "data of another cluster"},
		{"another cluster, before level 1", raftnet.Handshake{History: ours}, raftnet.Handshake{History: catalog.History{Lineage: catalog.Lineage{3}}}, ""},
		{"the peer missed a restore", raftnet.Handshake{History: restored}, raftnet.Handshake{History: ours, Commit: 100}, ""},
		{"we missed a restore", raftnet.Handshake{History: ours, Commit: 90}, raftnet.Handshake{History: restored}, ""},
		{"the peer has entries that were lost", raftnet.Handshake{History: restored}, raftnet.Handshake{History: ours, Commit: 105}, "entries 101 to 105"},
		{"we have entries that were lost", raftnet.Handshake{History: ours, Commit: 101}, raftnet.Handshake{History: restored}, "entries 101 to 101"},
	} {
		conflict := compareHistories(tc.own, tc.peer)
		if (conflict == nil) != (tc.want == "") || conflict != nil && !strings.Contains(conflict.Reason, tc.want) {
			t.Errorf("%s: %v, want %q", tc.name, conflict, tc.want)
		}
	}
}

func TestBallot(t *testing.T) {
	committed := logstore.Position{Index: 50, Term: 3}
	for _, tc := range []struct {
		name      string
		term      uint64            // of the other servers at the start
		last      logstore.Position // of the voter's log
		candidate candidate
		want      string
	}{
		{name: "complete candidate", term: 3, last: committed, candidate: candidate{4, committed}},
		{name: "short log of the same term", last: logstore.Position{Index: 10, Term: 3}, candidate: candidate{4, logstore.Position{Index: 49, Term: 3}}, want: "50 is committed"},
		{name: "short log of an earlier term", last: logstore.Position{Index: 10, Term: 2}, candidate: candidate{4, logstore.Position{Index: 49, Term: 2}}, want: "50 is committed"},
		{name: "short log of a later term", last: logstore.Position{Index: 10, Term: 2}, candidate: candidate{5, logstore.Position{Index: 20, Term: 4}}},
		{name: "voter may have forgotten its vote", term: 4, last: logstore.Position{Index: 10, Term: 3}, candidate: candidate{4, logstore.Position{Index: 60, Term: 3}}, want: "may have voted in term 4"},
		{name: "but not in a new term", term: 4, last: logstore.Position{Index: 10, Term: 3}, candidate: candidate{5, logstore.Position{Index: 60, Term: 3}}},
	} {
		b := newVoteGuard()
		b.require("peer", committed)
		b.require("lagging peer", logstore.Position{Index: 5, Term: 1})
		b.observeTerm(tc.term)
		err := b.checkVote(tc.candidate, tc.last)
		if (err == nil) != (tc.want == "") || err != nil && !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%s: %v, want %q", tc.name, err, tc.want)
		}
		if err := b.checkCandidacy(tc.candidate.last); (err != nil) != strings.Contains(tc.want, "is committed") {
			t.Errorf("%s: may the candidate stand? %v", tc.name, err)
		}
	}
}

func TestOverruled(t *testing.T) {
	before := catalog.History{Level: 1, Lineage: catalog.Lineage{1}}
	restored := raftnet.Handshake{History: before.Branch(catalog.Lineage{2}, 300), Commit: 300, CommitTerm: 2, Term: 3}
	for _, tc := range []struct {
		name string
		peer raftnet.Handshake
		want bool
	}{
		{"leader of a later term without the restore", raftnet.Handshake{History: before, Term: 3, Leads: true}, true},
		{"its follower", raftnet.Handshake{History: before, Term: 3, Leader: true}, false},
		{"leader from before the restore", raftnet.Handshake{History: before, Term: 1, Leads: true}, false},
		{"leader of another cluster", raftnet.Handshake{History: catalog.History{Level: 1, Lineage: catalog.Lineage{3}}, Term: 9, Leads: true}, false},
	} {
		if got := restoreWasLost(restored, tc.peer); got != tc.want {
			t.Errorf("%s: %v, want %v", tc.name, got, tc.want)
		}
	}
}

// copyDir copies the directory of a member that does not run.
func copyDir(t *testing.T, from string) string {
	t.Helper()
	to := t.TempDir()
	if err := os.CopyFS(filepath.Join(to, "copy"), os.DirFS(from)); err != nil {
		t.Fatal(err)
	}
	return filepath.Join(to, "copy")
}

// TestServerOfAnotherCluster joins two clusters that began separately. Neither takes anything from the other.
func TestServerOfAnotherCluster(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := form(t, 3, calm)
		leader := c.leader()
		c.name(leader, catalog.Lineage{1})
		other := newCluster(t, calm)
		other.net = c.net
		other.members = make([]*member, 3) // for the next id
		stranger := other.add("")
		if err := stranger.Bootstrap([]Server{{ID: stranger.cfg.ID, Address: stranger.cfg.Address, Voter: true}}); err != nil {
			t.Fatal(err)
		}
		awaitLead(t, stranger.Replica, true)
		other.name(stranger, catalog.Lineage{2})
		put(t, stranger.Replica, keys("theirs", 100)...)

		if err := leader.AddServer(testwait.Context(t), Server{ID: stranger.cfg.ID, Address: stranger.cfg.Address}); err != nil {
			t.Fatal(err)
		}
		for _, m := range []*member{leader, stranger} {
			testwait.Until(t, "the history conflict", func() bool {
				s := m.Separations()
				return len(s) == 1 && strings.Contains(s[0].Reason, "data of another cluster")
			})
			if !strings.Contains(m.log.String(), "move the directory raft") {
				t.Error("the log does not say what to do")
			}
		}
		put(t, stranger.Replica, "still")
		c.put([]*member{stranger}, "ours")
		if p, _ := stranger.state.Snapshot().Pair("ours"); p != nil {
			t.Error("the stranger took an entry of the cluster")
		}
	})
}

// TestOldCopyOfADirectory puts an old copy in the place of a member's directory while another member lags. Both together
// are a majority, and lack what was acknowledged since. The member that has it is slow to stand for election.
func TestOldCopyOfADirectory(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, func(cfg *Config) {
			if cfg.ID == id(0) {
				cfg.HeartbeatTimeout = 3 * time.Second
			}
		})
		for range 3 {
			c.add(t.TempDir())
		}
		c.bootstrap()
		c.put(nil, keys("a", 10)...)
		holder, old, lagging := c.members[0], c.members[1], c.members[2]
		testwait.Until(t, "the slow member to become leader", func() bool {
			return holder.IsLeader() || c.leader().TransferLeadership(testwait.Context(t), holder.cfg.ID) == nil && holder.IsLeader()
		})
		if err := old.Close(); err != nil {
			t.Fatal(err)
		}
		saved := copyDir(t, old.cfg.Dir)
		c.start(old)
		if err := lagging.Close(); err != nil {
			t.Fatal(err)
		}
		c.put([]*member{lagging}, keys("b", 50)...)
		if err := old.Close(); err != nil {
			t.Fatal(err)
		}
		testwait.Until(t, "the leader to step down", func() bool { return holder.Leader() == "" })
		old.cfg.Dir = saved
		c.start(old)
		c.start(lagging)
		c.put(nil, "after")
		c.expect(c.members, append(keys("b", 50), "after")...)
	})
}

// TestLostEntriesComeBack lets two members go on without the third, which alone holds acknowledged entries. It must
// notice when it comes back, and keep them.
func TestLostEntriesComeBack(t *testing.T) {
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
			s := holder.Separations()
			return len(s) > 0 && strings.Contains(s[0].Reason, "which are committed on this server")
		})
		testwait.Until(t, "the quarantine", func() bool { return holder.Quarantined() != nil })
		expectKeys(t, holder.state, keys("b", 50)...)
		c.put([]*member{holder}, "on they go")
	})
}

// TestEmptiedDirectory empties the directory of a member that keeps its id. It must not vote before it has caught up.
func TestEmptiedDirectory(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, nil)
		for range 3 {
			c.add(t.TempDir())
		}
		c.bootstrap()
		c.put(nil, keys("a", 10)...)
		leader := c.leader()
		lagging, emptied := c.members[0], c.members[1]
		if lagging == leader {
			lagging = c.members[2]
		} else if emptied == leader {
			emptied = c.members[2]
		}
		if err := lagging.Close(); err != nil {
			t.Fatal(err)
		}
		c.put([]*member{lagging}, keys("b", 20)...)
		for _, m := range []*member{leader, emptied} {
			if err := m.Close(); err != nil {
				t.Fatal(err)
			}
		}
		emptied.cfg.Dir = t.TempDir()
		c.start(emptied)
		c.start(lagging)
		testwait.Until(t, "the refused vote", func() bool { return strings.Contains(emptied.log.String(), "it votes once it has caught up") })
		c.start(leader)
		c.put(nil, "after")
		c.expect(c.members, append(keys("b", 20), "after")...)
	})
}

// A message without entries calls an index committed that the follower has from a deposed leader. It must not apply those entries.
func TestCommitEndsWithTheMessage(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := formOnDisk(t, 3)
		old := c.strandLeader()
		c.isolate(old, true)
		c.start(old)
		m, other := old.raft.Load(), c.others(old)[0]
		agreed := old.state.Applied()
		// A second transport of another member gets past the partition.
		stream := raftnet.NewStream(raftnet.StreamConfig{
			Port: c.net.listen(""), ID: other.cfg.ID, Address: other.cfg.Address,
			Locate: other.Replica.cfg.Locate, Handshaker: handshaker{other.Replica},
		})
		sender := raft.NewNetworkTransportWithLogger(stream, 1, testwait.Timeout, hclog.NewNullLogger())
		defer stream.Close()
		defer sender.Close()
		var resp raft.AppendEntriesResponse
		err := sender.AppendEntries("", raft.ServerAddress(old.cfg.ID+"@"+old.cfg.Address), &raft.AppendEntriesRequest{
			RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(other.cfg.ID), Addr: []byte(other.cfg.Address)},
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
