package consensus

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/contrib/testkit/testwait"
)

func TestDeadLeaderIsReplaced(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, nil)
		for range 3 {
			c.add(t.TempDir())
		}
		c.bootstrap()
		for round := range 3 {
			old := c.leader()
			key := fmt.Sprint("before ", round)
			c.put(nil, key)
			old = c.leader()
			_, changed := c.others(old)[0].LeaderWatch()
			c.kill(old)
			began := time.Now()
			c.put([]*member{old}, fmt.Sprint("after ", round))
			t.Logf("round %d: writable again after %v", round, time.Since(began))
			<-changed
			for _, m := range c.others(old) {
				testwait.Until(t, "all members to know the new leader", func() bool {
					addr, _ := m.LeaderWatch()
					return addr == c.leader(old).cfg.Address && m.Leader() == addr
				})
			}
			c.expect(c.others(old), key)
			c.revive(old)
			c.expect(c.members, key, fmt.Sprint("after ", round))
			testwait.Until(t, "the restarted member to be ready", old.Ready)
		}
		first := dump(t, c.members[0].state)
		for _, m := range c.members[1:] {
			testwait.Until(t, "equal states", func() bool { return bytes.Equal(first, dump(t, m.state)) })
		}
	})
}

func TestTwoOfThreeDieAndReturn(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, nil)
		for range 3 {
			c.add(t.TempDir())
		}
		c.bootstrap()
		c.put(nil, keys("a", 20)...)
		c.expect(c.members, keys("a", 20)...)
		l := c.leader()
		for _, m := range c.others(l) {
			c.kill(m)
		}
		testwait.Until(t, "the leader to step down", func() bool { return !l.IsLeader() })
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		if _, err := l.Apply(ctx, set("lost")); catalog.CodeOf(err) != catalog.Unavailable {
			t.Errorf("Apply without a quorum: %v", err)
		}
		for _, mode := range []catalog.Consistency{catalog.Default, catalog.Consistent} {
			if _, err := l.Read(ctx, mode); catalog.CodeOf(err) != catalog.Unavailable {
				t.Errorf("Read in mode %v without a quorum: %v", mode, err)
			}
		}
		if f, err := l.Read(ctx, catalog.Stale); err != nil || f.KnownLeader {
			t.Errorf("stale Read: %+v, %v", f, err)
		}
		expectKeys(t, l.state, keys("a", 20)...)
		for _, m := range c.others(l) {
			c.revive(m)
		}
		c.put(nil, "again")
		c.expect(c.members, append(keys("a", 20), "again")...)
	})
}

// A partitioned leader must not serve values that the others have since changed.
func TestPartitionedLeader(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := form(t, 3, stableLeader)
		old := c.leader()
		put(t, old.Replica, "k")
		var served time.Time // start of the last read that the old leader served
		stop := make(chan struct{})
		var reader sync.WaitGroup
		reader.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
				}
				ctx, cancel := context.WithTimeout(context.Background(), time.Second)
				began := time.Now()
				if _, err := old.Read(ctx, catalog.Default); err == nil {
					served = began
				}
				cancel()
				time.Sleep(time.Millisecond)
			}
		})
		c.isolate(old, true)
		l := c.leader(old)
		if _, err := l.Apply(testwait.Context(t), &command.SetKey{Key: []byte("k"), Value: []byte("new")}); err != nil {
			t.Fatal(err)
		}
		changed := time.Now()
		close(stop)
		reader.Wait()
		if served.IsZero() || !served.Before(changed) {
			t.Errorf("the old leader served a read %v after the value had changed", served.Sub(changed))
		}
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		for _, mode := range []catalog.Consistency{catalog.Default, catalog.Consistent} {
			if _, err := old.Read(ctx, mode); err == nil {
				t.Errorf("the old leader answers in mode %v", mode)
			}
			if _, err := old.ReadIndex(ctx, mode); err == nil {
				t.Errorf("the old leader gives an index in mode %v", mode)
			}
		}
		if _, err := old.Apply(ctx, set("lost")); catalog.CodeOf(err) != catalog.Unavailable {
			t.Errorf("Apply on the old leader: %v", err)
		}
		c.isolate(old, false)
		testwait.Until(t, "the old leader to follow", func() bool {
			p, _ := old.state.Snapshot().Pair("k")
			return old.Leader() == l.cfg.Address && string(p.Value) == "new"
		})
		if p, _ := old.state.Snapshot().Pair("lost"); p != nil {
			t.Error("a write without a quorum was applied")
		}
	})
}

// The read lease expires before raft deposes a partitioned leader.
func TestLeaseEnds(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := form(t, 3, stableLeader)
		l := c.leader()
		m, term := l.raft.Load(), l.leaderTerm.Load()
		lease := l.Replica.cfg.lease()
		if !l.quorumRespondedSince(m, term, time.Now().Add(-lease)) {
			t.Error("a healthy leader has no lease")
		}
		c.isolate(l, true)
		testwait.Until(t, "the lease to expire", func() bool { return !l.quorumRespondedSince(m, term, time.Now().Add(-lease)) })
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		t.Logf("still the leader: %v", l.IsLeader())
		if _, err := l.Read(ctx, catalog.Default); catalog.CodeOf(err) != catalog.Unavailable {
			t.Errorf("Read: %v", err)
		}
	})
}

// Two followers that cannot reach each other each still form a quorum with the leader.
func TestFollowersPartitionedFromEachOther(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := form(t, 3, stableLeader)
		l := c.leader()
		f := c.others(l)
		c.net.partition(true, f[0].cfg.Address, f[1].cfg.Address)
		put(t, l.Replica, keys("a", 20)...)
		c.expect(c.members, keys("a", 20)...)
		if c.leader() != l {
			t.Error("the leader changed")
		}
	})
}

func TestRollingRestart(t *testing.T) {
	skipIfShort(t)
	t.Parallel() // in real time, so that writes overlap the restarts
	c := newCluster(t, func(cfg *Config) {
		cfg.SnapshotInterval, cfg.SnapshotThreshold, cfg.TrailingLogs = 20*time.Millisecond, 50, 10
		cfg.DiskTimeout = testwait.Timeout
	})
	for range 3 {
		c.add(t.TempDir())
	}
	c.bootstrap()
	var mu sync.Mutex
	var acked []string
	stop := make(chan struct{})
	var work sync.WaitGroup
	for w := range 2 {
		work.Go(func() {
			for i := 0; ; i++ {
				select {
				case <-stop:
					return
				default:
				}
				key := fmt.Sprintf("%d/%d", w, i)
				if c.write(key) {
					mu.Lock()
					acked = append(acked, key)
					mu.Unlock()
				}
			}
		})
	}
	enough := func(n int) {
		t.Helper()
		testwait.Until(t, "more writes", func() bool { mu.Lock(); defer mu.Unlock(); return len(acked) >= n })
	}
	for round := range 3 {
		enough(200 * (round + 1))
		m := c.leader()
		c.pause.Lock()
		if err := m.TransferLeadership(testwait.Context(t), ""); err != nil {
			t.Log(err) // restart it anyway
		}
		c.restart(m)
		c.pause.Unlock()
		testwait.Until(t, "the member to be ready again", m.Ready)
	}
	enough(800)
	close(stop)
	work.Wait()
	c.expect(c.members, acked...)
	t.Logf("%d writes acknowledged, all are there", len(acked))
}

// write tries one write on the leader and reports whether it was acknowledged.
func (c *cluster) write(key string) bool {
	c.pause.RLock()
	defer c.pause.RUnlock()
	for _, m := range c.members {
		if m.IsLeader() {
			ctx, cancel := context.WithTimeout(context.Background(), testwait.Timeout)
			defer cancel()
			_, err := m.Apply(ctx, set(key))
			return err == nil
		}
	}
	return false
}

// Followers learn of a commit immediately, even if nothing else is written.
func TestFollowersLearnOfCommitsImmediately(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := form(t, 3, stableLeader)
		l := c.leader()
		for _, m := range c.others(l) {
			testwait.Until(t, "replication pipelines", func() bool {
				return l.transport.Pipelines() == 2 && m.Ready()
			})
		}
		var worst, sum time.Duration
		const n = 50
		for i := range n {
			put(t, l.Replica, fmt.Sprint(i))
			index, began := l.state.Applied(), time.Now()
			for _, m := range c.others(l) {
				for m.state.Applied() < index {
					<-m.state.Reached(index)
				}
			}
			took := time.Since(began)
			sum, worst = sum+took, max(worst, took)
		}
		t.Logf("after the leader: %v in the mean, %v at worst", sum/n, worst)
		if worst > commitTimeout/10 {
			t.Errorf("followers wait for the commit timeout: %v at worst", worst)
		}
	})
}

func TestReadIndexOnFollower(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := form(t, 3, stableLeader)
		l := c.leader()
		f := c.others(l)[0]
		for i := range 20 {
			key := fmt.Sprint(i)
			put(t, l.Replica, key)
			for _, mode := range []catalog.Consistency{catalog.Default, catalog.Consistent} {
				index, err := l.ReadIndex(testwait.Context(t), mode)
				if err != nil {
					t.Fatal(err)
				}
				for f.state.Applied() < index {
					<-f.state.Reached(index)
				}
				expectKeys(t, f.state, key)
			}
		}
		if index, err := f.ReadIndex(testwait.Context(t), catalog.Stale); index != 0 || err != nil {
			t.Errorf("stale: %d, %v", index, err)
		}
		// After the transfer the log ends in a no-op and a barrier. Followers must not wait for those.
		if err := l.TransferLeadership(testwait.Context(t), ""); err != nil {
			t.Fatal(err)
		}
		index, err := c.leader(l).ReadIndex(testwait.Context(t), catalog.Consistent)
		if err != nil {
			t.Fatal(err)
		}
		testwait.Until(t, "all members to reach the index", func() bool {
			for _, m := range c.members {
				if m.state.Applied() < index {
					return false
				}
			}
			return true
		})
		if c := c.leader().CommitIndex(); c <= index {
			t.Errorf("commit index %d is not past %d: the log does not end as this test wants", c, index)
		}
	})
}

// A restarted follower gets the next write without waiting out raft's backoff.
func TestReturnedFollowerIsCurrent(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, nil)
		for range 3 {
			c.add(t.TempDir())
		}
		c.bootstrap()
		c.put(nil, "formed")
		shortest := time.Hour
		for _, key := range []string{"a", "b", "c", "d"} {
			follower := c.others(c.leader())[0]
			c.restart(follower)
			c.put(nil, key)
			began := time.Now()
			c.expect([]*member{follower}, key)
			shortest = min(shortest, time.Since(began))
		}
		if shortest >= 500*time.Millisecond {
			t.Errorf("it took %v at least", shortest)
		}
	})
}

// A dead leader causes at most one warning on each other server.
func TestLeaderDeathIsLoggedOnce(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := form(t, 3, nil)
		dead := c.leader()
		if err := dead.Close(); err != nil {
			t.Fatal(err)
		}
		c.put([]*member{dead}, "after")
		for _, m := range c.others(dead) {
			if n := strings.Count(m.log.String(), `"level":"WARN"`) + strings.Count(m.log.String(), `"level":"ERROR"`); n > 1 {
				t.Errorf("%d warnings from %s:\n%s", n, m.cfg.ID, m.log)
			}
		}
		if leader := c.leader(dead); strings.Count(leader.log.String(), "server does not answer") != 1 {
			t.Errorf("the new leader did not log the unreachable server once:\n%s", leader.log)
		}
	})
}

// The followers have the timeout of 0.4.0, so they elect while the leader that is cut off still thinks that it leads.
func TestAPatientLeaderAnswersNoReadAfterItsSuccessorWrites(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := form(t, 3, func(cfg *Config) {
			cfg.LeastHeartbeatTimeout = 600 * time.Millisecond
			if cfg.ID == id(0) { // the first leader of a new cluster
				cfg.HeartbeatTimeout = 1200 * time.Millisecond
			}
		})
		patient := c.members[0]
		if c.leader() != patient {
			t.Fatal("another server leads")
		}

		c.isolate(patient, true)
		c.put([]*member{patient}, "new")

		if _, err := patient.Read(testwait.Context(t), catalog.Default); err == nil {
			t.Error("the former leader answers a read")
		}
	})
}
