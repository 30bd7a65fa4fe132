package consensus

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"muster/consensus/logstore"
	"muster/contrib/testkit/testwait"
)

// A heartbeat is the first that a leader hears of its successor, and a write follows at once.
func TestDeposedLeaderAppendsNothingInItsSuccessorsTerm(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := form(t, 3, stableLeader)
		c.expect(c.members, "formed")
		voters := c.others()
		old := c.leader()
		successor := c.others(old)[0]

		c.isolate(old, true)
		c.elect(successor)
		c.put([]*member{old}, "kept")

		c.carryHeartbeat(successor, old)
		if _, err := old.Apply(testwait.Context(t), set("refused")); err == nil {
			t.Error("the deposed leader has committed a write")
		}

		c.isolate(old, false)
		c.put([]*member{old}, "later")
		c.expect(voters, "kept", "later")
		c.expectNot(voters, "refused")
	})
}

// A candidate's main loop counts votes. If a heartbeat made it a follower beside that loop, it could still win them, and
// lead in a term that has a leader already.
func TestOnlyAFollowerOfTheTermTakesTheFastPath(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := form(t, 3, stableLeader)
		leader := c.leader()
		follower, candidate := c.others(leader)[0], c.others(leader)[1]

		c.isolate(candidate, true)
		testwait.Until(t, "the candidacy", func() bool { return candidate.raft.Load().State() == raft.Candidate })

		for _, row := range []struct {
			name       string
			member     *member
			termsAhead uint64
			want       bool
		}{
			{"a follower", follower, 0, true},
			{"a follower of an earlier term", follower, 1, false},
			{"a candidate", candidate, 0, false},
			{"the leader", leader, 0, false},
		} {
			term := row.member.raft.Load().CurrentTerm() + row.termsAhead
			if got := (transportHost{row.member.Replica}).FollowsIn(term); got != row.want {
				t.Errorf("%s takes the fast path: %t, want %t", row.name, got, row.want)
			}
		}
	})
}

// elect makes a member the leader, as the last step of a transfer does.
func (c *cluster) elect(m *member) {
	c.t.Helper()

	asker := c.others(m, c.leader())[0]
	if err := <-asker.transport.RequestElection(raft.ServerID(m.cfg.ID), raft.ServerAddress(m.cfg.Address)); err != nil {
		c.t.Fatal(err)
	}
	testwait.Until(c.t, "the election", m.IsLeader)
}

// carryHeartbeat brings one heartbeat of a leader through a partition. It adds a member that carries it.
func (c *cluster) carryHeartbeat(leader, to *member) {
	c.t.Helper()

	request := &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(leader.cfg.ID), Addr: []byte(leader.cfg.Address)},
		Term:      leader.raft.Load().CurrentTerm(),
	}

	var response raft.AppendEntriesResponse
	err := c.add("").transport.AppendEntries(raft.ServerID(to.cfg.ID), raft.ServerAddress(to.cfg.Address), request, &response)
	if err != nil || !response.Success {
		c.t.Fatalf("the heartbeat gets %+v, %v", response, err)
	}
}

// A follower's disk is bad during a handover. If the old leader then dies, its successor depends on that follower.
func TestBadDiskOfAFollowerDeposesNoNewLeader(t *testing.T) {
	for _, tc := range []struct {
		name          string
		write         time.Duration
		oldLeaderDies bool
	}{
		{"a slow disk", 800 * time.Millisecond, false},
		{"a slow disk that the quorum needs", 800 * time.Millisecond, true},
		{"a frozen disk", 20 * time.Second, false},
	} {
		runSimulated(t, tc.name, func(t *testing.T) {
			c, disks := delayableCluster(t)
			old := c.leader()
			successor := c.others(old)[0]
			follower := c.others(old)[1]

			disks[follower.cfg.ID].delay.Store(int64(tc.write))
			c.elect(successor)
			term := successor.raft.Load().CurrentTerm()
			if tc.oldLeaderDies {
				c.kill(old)
			}

			put(t, successor.Replica, keys("during", 5)...)
			disks[follower.cfg.ID].delay.Store(0)
			time.Sleep(tc.write)
			c.expect(c.others(old), keys("during", 5)...)

			if now := successor.raft.Load().CurrentTerm(); now != term || !successor.IsLeader() {
				t.Errorf("the leader of term %d is deposed, and the term is %d", term, now)
			}
		})
	}
}

// delayableStore is an in-memory store whose writes take as long as the test says.
type delayableStore struct {
	*raft.InmemStore
	delay atomic.Int64 // a time.Duration
}

func (s *delayableStore) StoreLogs(l []*raft.Log) error {
	return slowStore{s.InmemStore, time.Duration(s.delay.Load())}.StoreLogs(l)
}

func (s *delayableStore) SetUint64(k []byte, v uint64) error {
	return slowStore{s.InmemStore, time.Duration(s.delay.Load())}.SetUint64(k, v)
}

func delayableCluster(t *testing.T) (*cluster, map[string]*delayableStore) {
	disks := map[string]*delayableStore{}
	c := newCluster(t, func(cfg *Config) { cfg.HeartbeatTimeout = 1200 * time.Millisecond })
	c.stores = func(id string) (*logstore.Backend, error) {
		disks[id] = &delayableStore{InmemStore: raft.NewInmemStore()}
		return &logstore.Backend{Log: disks[id], Stable: disks[id], Snapshots: logstore.NewMemorySnapshots(), Close: func() error { return nil }}, nil
	}
	for range 3 {
		c.add("")
	}
	c.bootstrap()
	c.put(nil, "formed")
	c.expect(c.members, "formed")
	return c, disks
}
