package consensus

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/catalog"
	"muster/consensus/raftnet"
	"muster/contrib/testkit/testwait"
)

func TestCompareLineages(t *testing.T) {
	ours := catalog.Ancestry{Level: 1, Lineage: catalog.Lineage{1}}
	restored := ours.Branch(catalog.Lineage{2}, 100)
	for _, tc := range []struct {
		name      string
		own, peer raftnet.Handshake
		want      string // expected reason; "" for no conflict
	}{
		{"same history", raftnet.Handshake{Ancestry: ours}, raftnet.Handshake{Ancestry: ours}, ""},
		{"an empty server", raftnet.Handshake{Ancestry: ours}, raftnet.Handshake{}, ""},
		{"another cluster", raftnet.Handshake{Ancestry: ours}, raftnet.Handshake{Ancestry: catalog.Ancestry{Level: 1, Lineage: catalog.Lineage{3}}}, "data of another cluster"},
		{"another cluster, before level 1", raftnet.Handshake{Ancestry: ours}, raftnet.Handshake{Ancestry: catalog.Ancestry{Lineage: catalog.Lineage{3}}}, ""},
		{"the peer missed a restore", raftnet.Handshake{Ancestry: restored}, raftnet.Handshake{Ancestry: ours, Commit: 100}, ""},
		{"we missed a restore", raftnet.Handshake{Ancestry: ours, Commit: 90}, raftnet.Handshake{Ancestry: restored}, ""},
		{"the peer has entries that were lost", raftnet.Handshake{Ancestry: restored}, raftnet.Handshake{Ancestry: ours, Commit: 105}, "entries 101 to 105"},
		{"we have entries that were lost", raftnet.Handshake{Ancestry: ours, Commit: 101}, raftnet.Handshake{Ancestry: restored}, "entries 101 to 101"},
	} {
		conflict := compareLineages(tc.own, tc.peer)
		if (conflict == nil) != (tc.want == "") || conflict != nil && !strings.Contains(conflict.Reason, tc.want) {
			t.Errorf("%s: %v, want %q", tc.name, conflict, tc.want)
		}
	}
}

func TestRestoreWasLost(t *testing.T) {
	before := catalog.Ancestry{Level: 1, Lineage: catalog.Lineage{1}}
	restored := raftnet.Handshake{Ancestry: before.Branch(catalog.Lineage{2}, 300), Commit: 300, CommitTerm: 2, Term: 3}
	for _, tc := range []struct {
		name string
		peer raftnet.Handshake
		want bool
	}{
		{"leader of a later term without the restore", raftnet.Handshake{Ancestry: before, Term: 3, Leads: true}, true},
		{"its follower", raftnet.Handshake{Ancestry: before, Term: 3, Leader: true}, false},
		{"leader from before the restore", raftnet.Handshake{Ancestry: before, Term: 1, Leads: true}, false},
		{"leader of another cluster", raftnet.Handshake{Ancestry: catalog.Ancestry{Level: 1, Lineage: catalog.Lineage{3}}, Term: 9, Leads: true}, false},
	} {
		if got := restoreWasLost(restored, tc.peer); got != tc.want {
			t.Errorf("%s: %v, want %v", tc.name, got, tc.want)
		}
	}
}

// copyDir copies the directory of a stopped member.
func copyDir(t *testing.T, from string) string {
	t.Helper()
	to := t.TempDir()
	if err := os.CopyFS(filepath.Join(to, "copy"), os.DirFS(from)); err != nil {
		t.Fatal(err)
	}
	return filepath.Join(to, "copy")
}

// Two unrelated clusters are joined by mistake. Neither may take entries from the other.
func TestServerOfAnotherCluster(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := form(t, 3, stableLeader)
		leader := c.leader()
		other := newCluster(t, stableLeader)
		other.net = c.net
		other.members = make([]*member, 3) // skip the IDs of the first cluster
		foreign := other.add("")
		if err := foreign.Bootstrap([]Server{{ID: foreign.cfg.ID, Address: foreign.cfg.Address, Voter: true}}); err != nil {
			t.Fatal(err)
		}
		awaitLead(t, foreign.Replica, true)
		put(t, foreign.Replica, keys("theirs", 100)...)

		if err := leader.AddServer(testwait.Context(t), Server{ID: foreign.cfg.ID, Address: foreign.cfg.Address}); err != nil {
			t.Fatal(err)
		}
		for _, m := range []*member{leader, foreign} {
			testwait.Until(t, "the history conflict", func() bool {
				s := m.LineageConflicts()
				return len(s) == 1 && strings.Contains(s[0].Reason, "data of another cluster")
			})
			testwait.Until(t, "the remedy in the log", func() bool { return strings.Contains(m.log.String(), "move the directory raft") })
		}
		put(t, foreign.Replica, "still")
		c.put([]*member{foreign}, "ours")
		if p, _ := foreign.state.Snapshot().Pair("ours"); p != nil {
			t.Error("the server of another cluster accepted an entry")
		}
	})
}
