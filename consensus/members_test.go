package consensus

import (
	"strings"
	"testing"
	"time"

	"muster/catalog"
	"muster/consensus/raftnet"
	"muster/contrib/testkit/testrace"
	"muster/contrib/testkit/testwait"
)

func TestMembershipErrors(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := form(t, 3, stableLeader)
		l := c.leader()
		f := c.others(l)[0]
		for _, tc := range []struct {
			name string
			do   func() error
			code catalog.Code
			text string
		}{
			{"add on a follower", func() error { return f.AddServer(testwait.Context(t), Server{ID: "x", Address: "h:1"}) }, catalog.Unavailable, "the leader is " + l.cfg.Address},
			{"remove on a follower", func() error { return f.RemoveServer(testwait.Context(t), l.cfg.ID) }, catalog.Unavailable, "is not the leader"},
			{"hand over on a follower", func() error { return f.TransferLeadership(testwait.Context(t), "") }, catalog.Unavailable, "is not the leader"},
			{"restore on a follower", func() error { return f.Restore(testwait.Context(t), strings.NewReader("")) }, catalog.Unavailable, "is not the leader"},
			{"read index on a follower", func() error { _, err := f.ReadIndex(testwait.Context(t), catalog.Default); return err }, catalog.Unavailable, "is not the leader"},
			{"add without an id", func() error { return l.AddServer(testwait.Context(t), Server{Address: "h:1"}) }, catalog.Invalid, "id is missing"},
			{"add without a port", func() error { return l.AddServer(testwait.Context(t), Server{ID: "x", Address: "h"}) }, catalog.Invalid, "not host:port"},
			{"add at another's address", func() error { return l.AddServer(testwait.Context(t), Server{ID: "x", Address: f.cfg.Address}) }, catalog.Conflict, "belongs to server " + f.cfg.ID},
			{"remove a stranger", func() error { return l.RemoveServer(testwait.Context(t), "x") }, catalog.NotFound, "no server x"},
			{"hand over to a stranger", func() error { return l.TransferLeadership(testwait.Context(t), "x") }, catalog.NotFound, "no server x"},
			{"hand over to itself", func() error { return l.TransferLeadership(testwait.Context(t), l.cfg.ID) }, catalog.Conflict, "is already the leader"},
			{"restore rubbish", func() error { return l.Restore(testwait.Context(t), strings.NewReader("rubbish")) }, catalog.Invalid, "header"},
			{"expired", func() error { return l.AddServer(expiredContext(t), Server{ID: "x", Address: "h:1"}) }, catalog.Unavailable, "deadline"},
		} {
			if err := tc.do(); catalog.CodeOf(err) != tc.code || !strings.Contains(err.Error(), tc.text) {
				t.Errorf("%s: %s: %v, want %s: %s", tc.name, catalog.CodeOf(err), err, tc.code, tc.text)
			}
		}
		if got := l.Servers(); len(got) != 3 {
			t.Errorf("configuration is %+v", got)
		}
	})
}

func TestSingleServerMembershipErrors(t *testing.T) {
	r := leaderReplica(t)
	if err := r.RemoveServer(testwait.Context(t), nodeID); catalog.CodeOf(err) != catalog.Conflict {
		t.Errorf("remove the last: %v", err)
	}
	if err := r.TransferLeadership(testwait.Context(t), ""); catalog.CodeOf(err) != catalog.Conflict {
		t.Errorf("transfer without a target: %v", err)
	}
	if s := unstartedReplica(t).Servers(); s != nil {
		t.Errorf("servers before Start: %+v", s)
	}
}

// find returns a server from the leader's configuration, and the number of servers.
func (c *cluster) find(id string) (found Server, n int) {
	servers := c.leader().Servers()
	for _, s := range servers {
		if s.ID == id {
			found = s
		}
	}
	return found, len(servers)
}

func TestAddPromoteMoveAndRemoveServer(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := form(t, 1, stableLeader)
		l := c.leader()
		m := c.add("")
		server := Server{ID: m.cfg.ID, Address: m.cfg.Address}
		add := func() {
			t.Helper()
			before := l.CommitIndex()
			for range 2 { // the second changes nothing
				if err := l.AddServer(testwait.Context(t), server); err != nil {
					t.Fatal(err)
				}
			}
			if after := l.CommitIndex(); after != before+1 {
				t.Errorf("two calls made %d log entries", after-before)
			}
			if got, n := c.find(server.ID); got != server || n != 2 {
				t.Errorf("configuration has %+v of %d, want %+v", got, n, server)
			}
		}
		add()
		c.expect([]*member{m}, "formed")
		testwait.Until(t, "the new member to be ready", m.Ready)
		if peers := m.Peers(); len(peers) != 2 {
			t.Errorf("the new one knows of %v", peers)
		}
		if err := l.TransferLeadership(testwait.Context(t), server.ID); catalog.CodeOf(err) != catalog.Conflict || !strings.Contains(err.Error(), "has no vote") {
			t.Errorf("hand over to a non-voter: %v", err)
		}

		server.Voter = true
		add()
		if err := l.AddServer(testwait.Context(t), Server{ID: server.ID, Address: server.Address}); err != nil {
			t.Fatal(err)
		}
		if got, _ := c.find(server.ID); !got.Voter {
			t.Error("AddServer took a vote away")
		}

		// Move it to another address. With two voters, the change commits only because the leader uses the new address
		// immediately.
		m.Close()
		time.Sleep(5 * commitTimeout) // raft reads the address without its lock when a pipeline fails, so let that happen first
		m.cfg.Address = ""
		c.start(m)
		server.Address = m.cfg.Address
		if err := l.AddServer(testwait.Context(t), server); err != nil {
			t.Fatal(err)
		}
		put(t, l.Replica, "moved")
		c.expect([]*member{m}, "formed", "moved")

		if err := l.RemoveServer(testwait.Context(t), server.ID); err != nil {
			t.Fatal(err)
		}
		put(t, l.Replica, "without")
		if _, n := c.find(server.ID); n != 1 {
			t.Errorf("%d servers are left", n)
		}
	})
}

func TestLeaderRemovesItself(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := form(t, 3, nil)
		old := c.leader()
		if err := old.RemoveServer(testwait.Context(t), old.cfg.ID); err != nil {
			t.Fatal(err)
		}
		c.put([]*member{old}, "after")
		c.expect(c.others(old), "after")
		l := c.leader(old)
		if old.IsLeader() || len(l.Servers()) != 2 {
			t.Errorf("it leads: %v; configuration is %+v", old.IsLeader(), l.Servers())
		}
	})
}

// A server that lost its disk comes back under a new id at the old address.
func TestWipedServerReturns(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, func(cfg *Config) { stableLeader(cfg); cfg.TrailingLogs = 1 })
		for range 3 {
			c.add(t.TempDir())
		}
		c.bootstrap()
		l := c.leader()
		put(t, l.Replica, keys("a", 50)...)
		if err := l.Snapshot(testwait.Context(t)); err != nil {
			t.Fatal(err)
		}
		lost := c.others(l)[0]
		former := lost.cfg.ID
		lost.Close()
		lost.cfg.Dir, lost.cfg.ID = t.TempDir(), id(9)
		c.start(lost)
		fresh := Server{ID: lost.cfg.ID, Address: lost.cfg.Address}
		if err := l.AddServer(testwait.Context(t), fresh); catalog.CodeOf(err) != catalog.Conflict {
			t.Fatalf("AddServer at an address that is taken: %v", err)
		}
		if err := l.RemoveServer(testwait.Context(t), former); err != nil {
			t.Fatal(err)
		}
		if err := l.AddServer(testwait.Context(t), fresh); err != nil {
			t.Fatal(err)
		}
		c.expect([]*member{lost}, keys("a", 50)...)
		fresh.Voter = true
		if err := l.AddServer(testwait.Context(t), fresh); err != nil {
			t.Fatal(err)
		}
		if got, n := c.find(fresh.ID); n != 3 || !got.Voter {
			t.Errorf("configuration has %+v of %d", got, n)
		}
		// Its vote counts: with another voter down, writes need it.
		c.others(l, lost)[0].Close()
		put(t, l.Replica, "by two")
	})
}

// Servers that restart at each other's addresses keep their identities, and the configuration can then be corrected.
func TestMembersExchangeAddresses(t *testing.T) {
	testrace.SkipMovingServers(t)
	for _, tc := range []struct {
		name  string
		moved []int // these members take the address of the next one in the list
		found bool  // whether Config.Locate knows the new addresses
	}{
		{"two, and raft has to do with what it has", []int{1, 2}, false},
		{"all, each found by its id", []int{0, 1, 2}, true},
	} {
		runSimulated(t, tc.name, func(t *testing.T) {
			now := map[string]string{} // written while no member runs
			c := newCluster(t, func(cfg *Config) {
				if tc.found {
					cfg.Locate = func(id string) string { return now[id] }
				}
			})
			for range 3 {
				c.add(t.TempDir())
			}
			c.bootstrap()
			c.put(nil, "formed")
			for _, m := range c.members {
				now[m.cfg.ID] = m.cfg.Address
			}
			for _, m := range c.members {
				if err := m.Close(); err != nil {
					t.Fatal(err)
				}
			}
			for i, at := range tc.moved {
				c.members[at].cfg.Address = now[c.members[tc.moved[(i+1)%len(tc.moved)]].cfg.ID]
			}
			for _, m := range c.members {
				now[m.cfg.ID] = m.cfg.Address
			}
			for _, m := range c.members {
				c.start(m)
			}
			c.put(nil, "exchanged")

			leader := c.leader()
			for _, m := range c.members {
				if err := leader.AddServer(t.Context(), Server{ID: m.cfg.ID, Address: raftnet.PlaceholderAddress(m.cfg.ID)}); err != nil {
					t.Fatal(err)
				}
			}
			for _, s := range c.servers() {
				if err := leader.AddServer(t.Context(), s); err != nil {
					t.Fatal(err)
				}
			}
			c.put(nil, "in line")
			c.expect(c.members, "formed", "exchanged", "in line")
			testwait.Until(t, "the new addresses", func() bool {
				for _, s := range leader.Servers() {
					for _, m := range c.members {
						if s.ID == m.cfg.ID && (s.Address != m.cfg.Address || !s.Voter) {
							return false
						}
					}
				}
				return true
			})
		})
	}
}

// A server that answers at another's address gets none of its RPCs.
func TestMessageForAnotherMember(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := form(t, 1, nil)
		only := c.members[0]
		foreign := c.add("")
		if err := only.AddServer(t.Context(), Server{ID: id(7), Address: foreign.cfg.Address}); err != nil {
			t.Fatal(err)
		}
		testwait.Until(t, "the refusal in the log", func() bool { return strings.Contains(foreign.log.String(), "it is meant for server") })
		if foreign.HasState() {
			t.Error("the server accepted RPCs meant for another")
		}
	})
}

func TestAVoterStaysIfAnotherHasJustFailed(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := form(t, 3, stableLeader)
		l := c.leader()
		failed, sound := c.others(l)[0], c.others(l)[1]
		c.isolate(failed, true)
		time.Sleep(time.Millisecond) // virtual time stands still, so its last answer could count as a new one

		err := l.DemoteServer(testwait.Context(t), sound.cfg.ID)
		want := "there is no answer from " + failed.cfg.Address
		if catalog.CodeOf(err) != catalog.Unavailable || !strings.Contains(err.Error(), want) {
			t.Errorf("demote the sound server: %v, want %q", err, want)
		}
		put(t, l.Replica, "leads on")

		if err := l.DemoteServer(testwait.Context(t), failed.cfg.ID); err != nil {
			t.Errorf("demote the failed server: %v", err)
		}
	})
}
