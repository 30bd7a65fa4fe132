package consensus

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"muster/consensus/logstore"
	"muster/contrib/testkit/testwait"
)

// A new member gets the log in batches, and is ready only after the last.
func TestReadyOnlyWhenCaughtUp(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, stableLeader)
		c.add(t.TempDir())
		c.bootstrap()
		l := c.leader()
		all := keys("a", 1000)
		put(t, l.Replica, all...)
		m := c.add(t.TempDir())
		if err := l.AddServer(testwait.Context(t), Server{ID: m.cfg.ID, Address: m.cfg.Address}); err != nil {
			t.Fatal(err)
		}
		testwait.Until(t, "the new member to be ready", m.Ready)
		expectKeys(t, m.state, all...)

		// After a restart it has the whole log, but needs a leader to become ready.
		c.isolate(m, true)
		c.restart(m)
		put(t, l.Replica, "meanwhile")
		if m.Ready() || m.Leader() != "" {
			t.Error("it is ready without a leader")
		}
		time.Sleep(time.Millisecond)
		if m.LastContact() <= 0 {
			t.Errorf("last contact %v ago", m.LastContact())
		}
		c.isolate(m, false)
		testwait.Until(t, "the member to be ready again", m.Ready)
		expectKeys(t, m.state, append(all, "meanwhile")...)
		if m.Term() != l.Term() || l.LastContact() != 0 {
			t.Errorf("terms %d and %d, last contact of the leader %v", m.Term(), l.Term(), l.LastContact())
		}
	})
}

func TestCheckReady(t *testing.T) {
	r, st := leader(t, config(""))
	put(t, r, "k")
	m, applied := r.raft.Load(), st.Applied()
	for _, tc := range []struct {
		name string
		goal uint64
		want bool
	}{
		{"no leader heard", 0, false},
		{"reached", applied, true},
		{"behind it are entries no state sees", m.CommitIndex(), true},
		{"to come", m.CommitIndex() + 1, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			r.progress.ready.Store(false)
			r.progress.readyIndex.Store(0)
			transportHost{r}.ObserveAppendEntries(&raft.AppendEntriesRequest{LeaderCommitIndex: tc.goal})
			transportHost{r}.ObserveAppendEntries(&raft.AppendEntriesRequest{LeaderCommitIndex: tc.goal + 100}) // only the first commit index counts
			if tc.goal == 0 {
				r.progress.readyIndex.Store(0)
			}
			r.progress.checkReady(m)
			if r.Ready() != tc.want {
				t.Errorf("ready: %v", r.Ready())
			}
		})
	}
}

func TestBehind(t *testing.T) {
	none, _ := start(t, config(""))
	if n := none.Behind(); n != 0 {
		t.Errorf("behind by %d before the start", n)
	}
	r, st := leader(t, config(""))
	put(t, r, "a", "b")
	if n := r.Behind(); n != 0 {
		t.Errorf("a leader that has applied all is behind by %d", n)
	}
	transportHost{r}.ObserveAppendEntries(&raft.AppendEntriesRequest{LeaderCommitIndex: st.Applied() + 100}) // as if from another leader
	if n := r.Behind(); n != 100 {
		t.Errorf("behind by %d, want 100", n)
	}
	transportHost{r}.ObserveAppendEntries(&raft.AppendEntriesRequest{LeaderCommitIndex: 1})
	if n := r.Behind(); n != 0 {
		t.Errorf("behind by %d what was committed long ago", n)
	}
}

// Age counts from when the state was last current, not from the restart or the last contact.
func TestAgeSurvivesARestart(t *testing.T) {
	simulate(t, func(t *testing.T) {
		m := restartAlone(t, false, func(path string) {
			withStore(path, func(s *logstore.Store) {
				c := s.LoadCommitted()
				if time.Since(c.CurrentAt) > idleTime-time.Second {
					t.Errorf("the state was current at %v", c.CurrentAt)
				}
				c.CurrentAt = time.Now().Add(-3 * time.Hour)
				s.SaveApplied(c)
				c.CurrentAt = time.Now().Add(-2 * time.Hour)
				s.SaveCurrent(c)
			})
		}, "k")
		if age := m.Age(); age < 2*time.Hour || age > 2*time.Hour+time.Minute {
			t.Errorf("age %v, want two hours", age)
		}
	})
}

// A follower that is catching up is in constant contact with the leader, but its state is still old.
func TestAgeWhileCatchingUp(t *testing.T) {
	var c freshnessTracker
	c.start(time.Now().Add(-time.Hour))
	if c.observeCommit(100, 50) {
		t.Error("a state at 50 of 100 is called current")
	}
	if age := c.age(); age < time.Hour {
		t.Errorf("age %v while catching up", age)
	}
	c.advance(99)
	if age := c.age(); age < time.Hour {
		t.Errorf("age %v one entry before the end", age)
	}
	c.advance(100)
	if age := c.age(); age > time.Minute {
		t.Errorf("age %v when complete", age)
	}
	if !c.observeCommit(100, 100) {
		t.Error("a complete state is not current")
	}
}
