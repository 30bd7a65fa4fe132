package consensus

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"muster/catalog"
	"muster/catalog/command"
	"muster/consensus/logstore"
)

// icy is a store in memory whose writes hang while it is frozen.
type icy struct {
	*raft.InmemStore
	mu sync.RWMutex // held for writing while frozen
}

// thawed returns when the store is not frozen.
func (s *icy) thawed() {
	s.mu.RLock()
	defer s.mu.RUnlock()
}

func (s *icy) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }
func (s *icy) StoreLogs(l []*raft.Log) error {
	s.thawed()
	return s.InmemStore.StoreLogs(l)
}
func (s *icy) SetUint64(k []byte, v uint64) error {
	s.thawed()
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

func freeze(t *testing.T, disk *icy) (thaw func()) {
	disk.mu.Lock()
	thaw = sync.OnceFunc(disk.mu.Unlock)
	t.Cleanup(thaw) // or raft could not end
	return thaw
}

func TestFrozenDiskOfTheLeader(t *testing.T) {
	c, disks := iceCluster(t, nil)
	c.put(nil, keys("a", 20)...)
	old := c.leader()
	_, changed := old.LeaderWatch()
	thaw := freeze(t, disks[old.cfg.ID])

	// The write that finds the disk frozen is not waited for any longer than the disk is.
	began := time.Now()
	if _, err := old.Apply(within(t), set("hung")); !errors.Is(err, command.ErrOutcomeUnknown) || !errors.Is(err, errDiskTimeout) || catalog.CodeOf(err) != catalog.Unavailable {
		t.Errorf("Apply on the frozen leader: %v", err)
	}
	<-changed
	if addr, _ := old.LeaderWatch(); addr != "" || old.Leader() != "" || old.IsLeader() {
		t.Errorf("the frozen leader says the leader is %q", addr)
	}
	for _, mode := range []catalog.Consistency{catalog.Default, catalog.Consistent} {
		if _, err := old.Read(within(t), mode); !errors.Is(err, errStalled) || catalog.CodeOf(err) != catalog.Unavailable {
			t.Errorf("Read in mode %v on the frozen leader: %v", mode, err)
		}
	}
	if _, err := old.Apply(within(t), set("late")); !errors.Is(err, command.ErrNothingWritten) || !errors.Is(err, errStalled) {
		t.Errorf("second Apply on the frozen leader: %v", err)
	}
	if got := old.Stats()["disk_stalled"]; got != "true" {
		t.Errorf("disk_stalled is %q", got)
	}

	c.put([]*member{old}, "b")
	took := time.Since(began)
	t.Logf("writable again %v after the disk froze", took)
	if took > 10*time.Second { // the promise is 5 s, on a machine of its own
		t.Errorf("writable again only %v after the disk froze", took)
	}
	c.expect(c.others(old), keys("a", 20)...)
	awaitLead(t, old.Replica, false)

	thaw()
	until(t, "the thawed leader follows", func() bool { return old.Leader() != "" && old.Leader() == c.leader().cfg.Address })
	c.expect(c.members, append(keys("a", 20), "b")...)
	c.put(nil, "c")
	c.expect([]*member{old}, "c")
	if got := old.Stats()["disk_stalled"]; got != "false" {
		t.Errorf("disk_stalled is %q", got)
	}
}

// A disk that answers just before the others have replaced the leader.
func TestBriefStall(t *testing.T) {
	c, disks := iceCluster(t, nil)
	l := c.leader()
	thaw := freeze(t, disks[l.cfg.ID])
	if _, err := l.Apply(within(t), set("hung")); !errors.Is(err, errDiskTimeout) {
		t.Fatalf("Apply: %v", err)
	}
	thaw()
	c.put(nil, "after")
	c.expect(c.members, "after")
	for _, m := range c.members {
		until(t, "all agree on a leader", func() bool { return m.Leader() != "" && m.Leader() == c.leader().cfg.Address })
	}
}

func TestFrozenDiskOfAFollower(t *testing.T) {
	c, disks := iceCluster(t, calm)
	l := c.leader()
	f := c.others(l)[0]
	thaw := freeze(t, disks[f.cfg.ID])
	put(t, l.Replica, keys("a", 20)...)
	until(t, "the follower withdraws", f.watchdog.Stalled)
	if f.Leader() != l.cfg.Address {
		t.Errorf("it has forgotten the leader, for %q", f.Leader())
	}
	put(t, l.Replica, "b")
	thaw()
	c.expect(c.members, append(keys("a", 20), "b")...)
	if c.leader() != l {
		t.Error("the leader changed")
	}
}

// A slow disk is no reason to withdraw, and reads go on meanwhile: the followers still follow.
func TestSlowDiskOfTheLeader(t *testing.T) {
	c, disks := iceCluster(t, calm)
	l := c.leader()
	put(t, l.Replica, "a")
	thaw := freeze(t, disks[l.cfg.ID])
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
			if _, err := l.Read(within(t), catalog.Default); err != nil {
				t.Fatalf("Read: %v", err)
			}
		}
	}
	if n := l.watchdog.Stalls(); n != 0 {
		t.Errorf("it withdrew %d times", n)
	}
}

// TestCommitNeedsTheLeadersDisk: followers have an entry before the leader's disk has, and nobody sees it before that.
func TestCommitNeedsTheLeadersDisk(t *testing.T) {
	c, disks := iceCluster(t, func(c *Config) { c.DiskTimeout = time.Minute })
	c.put(nil, "before")
	c.expect(c.members, "before")
	l := c.leader()
	last := l.LastIndex()
	thaw := freeze(t, disks[l.cfg.ID])
	done := make(chan error, 1)
	go func() {
		_, err := l.Apply(within(t), set("early"))
		done <- err
	}()
	for _, m := range c.others(l) {
		until(t, "a follower has the entry", func() bool { return m.LastIndex() > last })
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
}
