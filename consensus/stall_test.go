package consensus

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/pkg/testwait"
	"muster/consensus/logstore"
)

// icy is a store in memory whose writes hang while it is frozen.
type icy struct {
	*raft.InmemStore
	freezer
}

func (s *icy) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }
func (s *icy) StoreLogs(l []*raft.Log) error {
	s.wait()
	return s.InmemStore.StoreLogs(l)
}
func (s *icy) SetUint64(k []byte, v uint64) error {
	s.wait()
	return s.InmemStore.SetUint64(k, v)
}

// iceCluster is three members whose disks the test can freeze.
func iceCluster(t *testing.T, adjust func(*Config)) (*cluster, map[string]*icy) {
	disks := map[string]*icy{}
	c := newCluster(t, adjust)
	c.stores = func(id string) (*logstore.Backend, error) {
		disks[id] = &icy{InmemStore: raft.NewInmemStore()}
		return &logstore.Backend{Log: disks[id], Stable: disks[id], Snapshots: raft.NewInmemSnapshotStore(), Close: func() error { return nil }}, nil
	}
	for range 3 {
		c.add("")
	}
	c.bootstrap()
	return c, disks
}

func TestFrozenDiskOfTheLeader(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c, disks := iceCluster(t, nil)
		c.put(nil, keys("a", 20)...)
		old := c.leader()
		_, changed := old.LeaderWatch()
		thaw := disks[old.cfg.ID].freeze(t)

		// The write that finds the disk frozen is not waited for any longer than the disk is.
		began := time.Now()
		if _, err := old.Apply(testwait.Context(t), set("hung")); !errors.Is(err, command.ErrOutcomeUnknown) || !errors.Is(err, errDiskTimeout) || catalog.CodeOf(err) != catalog.Unavailable {
			t.Errorf("Apply on the frozen leader: %v", err)
		}
		<-changed
		if addr, _ := old.LeaderWatch(); addr != "" || old.Leader() != "" || old.IsLeader() {
			t.Errorf("the frozen leader says the leader is %q", addr)
		}
		for _, mode := range []catalog.Consistency{catalog.Default, catalog.Consistent} {
			if _, err := old.Read(testwait.Context(t), mode); !errors.Is(err, errStalled) || catalog.CodeOf(err) != catalog.Unavailable {
				t.Errorf("Read in mode %v on the frozen leader: %v", mode, err)
			}
		}
		if _, err := old.Apply(testwait.Context(t), set("late")); !errors.Is(err, command.ErrNothingWritten) || !errors.Is(err, errStalled) {
			t.Errorf("second Apply on the frozen leader: %v", err)
		}
		if got := old.Stats()["disk_stalled"]; got != "true" {
			t.Errorf("disk_stalled is %q", got)
		}

		c.put([]*member{old}, "b")
		took := time.Since(began)
		t.Logf("writable again %v after the disk froze", took)
		if took > 5*time.Second {
			t.Errorf("writable again only %v after the disk froze", took)
		}
		c.expect(c.others(old), keys("a", 20)...)
		awaitLead(t, old.Replica, false)

		thaw()
		testwait.Until(t, "the old leader to follow", func() bool { return old.Leader() != "" && old.Leader() == c.leader().cfg.Address })
		c.expect(c.members, append(keys("a", 20), "b")...)
		c.put(nil, "c")
		c.expect([]*member{old}, "c")
		if got := old.Stats()["disk_stalled"]; got != "false" {
			t.Errorf("disk_stalled is %q", got)
		}
	})
}

// A disk that answers just before the others have replaced the leader.
func TestBriefStall(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c, disks := iceCluster(t, nil)
		l := c.leader()
		thaw := disks[l.cfg.ID].freeze(t)
		if _, err := l.Apply(testwait.Context(t), set("hung")); !errors.Is(err, errDiskTimeout) {
			t.Fatalf("Apply: %v", err)
		}
		thaw()
		c.put(nil, "after")
		c.expect(c.members, "after")
		for _, m := range c.members {
			testwait.Until(t, "agreement on a leader", func() bool { return m.Leader() != "" && m.Leader() == c.leader().cfg.Address })
		}
	})
}

func TestFrozenDiskOfAFollower(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c, disks := iceCluster(t, calm)
		l := c.leader()
		f := c.others(l)[0]
		thaw := disks[f.cfg.ID].freeze(t)
		put(t, l.Replica, keys("a", 20)...)
		testwait.Until(t, "the stall", f.watchdog.Stalled)
		if f.Leader() != l.cfg.Address {
			t.Errorf("it has forgotten the leader, for %q", f.Leader())
		}
		put(t, l.Replica, "b")
		thaw()
		c.expect(c.members, append(keys("a", 20), "b")...)
		if c.leader() != l {
			t.Error("the leader changed")
		}
	})
}

// A slow disk is no reason to withdraw, and reads go on meanwhile: the followers still follow.
func TestSlowDiskOfTheLeader(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c, disks := iceCluster(t, calm)
		l := c.leader()
		put(t, l.Replica, "a")
		thaw := disks[l.cfg.ID].freeze(t)
		slow := make(chan error)
		go func() { _, err := l.Apply(context.Background(), set("b")); slow <- err }()
		time.AfterFunc(l.Replica.cfg.DiskTimeout/2, thaw)
		for waiting := true; waiting; {
			select {
			case err := <-slow:
				if err != nil {
					t.Errorf("Apply: %v", err)
				}
				waiting = false
			default:
				if _, err := l.Read(testwait.Context(t), catalog.Default); err != nil {
					t.Fatalf("Read: %v", err)
				}
				time.Sleep(10 * time.Millisecond)
			}
		}
		if n := l.watchdog.Stalls(); n != 0 {
			t.Errorf("it withdrew %d times", n)
		}
	})
}

// TestCommitNeedsTheLeadersDisk: followers have an entry before the leader's disk has, and nobody sees it before that.
func TestCommitNeedsTheLeadersDisk(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c, disks := iceCluster(t, func(c *Config) { c.DiskTimeout = time.Minute })
		c.put(nil, "before")
		c.expect(c.members, "before")
		l := c.leader()
		last := l.LastIndex()
		thaw := disks[l.cfg.ID].freeze(t)
		done := make(chan error, 1)
		go func() {
			_, err := l.Apply(testwait.Context(t), set("early"))
			done <- err
		}()
		for _, m := range c.others(l) {
			testwait.Until(t, "the entry on a follower", func() bool { return m.LastIndex() > last })
		}
		seen := func(m *member) bool {
			p, _ := m.state.Snapshot().Pair("early")
			return p != nil
		}
		for _, m := range c.members {
			if seen(m) || m.CommitIndex() > last {
				t.Errorf("%s takes an entry for committed that its leader could lose: commit index %d, want %d", m.cfg.ID, m.CommitIndex(), last)
			}
		}
		thaw()
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		c.expect(c.members, "early")
	})
}
