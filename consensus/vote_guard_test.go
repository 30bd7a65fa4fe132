package consensus

import (
	"strings"
	"testing"
	"time"

	"muster/consensus/logstore"
	"muster/contrib/testkit/testwait"
)

func TestVoteGuard(t *testing.T) {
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

// One member's directory is replaced by an old copy while another member lags. Together they are a majority that lacks
// acknowledged writes. The member that has those writes is slow to start an election.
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

// A member with an emptied directory and its old ID must not vote before it has caught up.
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
