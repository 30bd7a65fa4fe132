package consensus

import (
	"bytes"
	"testing"
	"testing/synctest"

	"muster/contrib/testkit/testwait"
)

// slowCluster is a cluster of three whose members can be held up while they write a snapshot.
type slowCluster struct {
	*cluster
	holds chan chan struct{} // the next snapshot waits until the channel in here is closed
}

// withSlowCluster runs a test with each kind of storage.
func withSlowCluster(t *testing.T, test func(*testing.T, slowCluster)) {
	runSimulated(t, "on disk", func(t *testing.T) { test(t, formSlowCluster(t, t.TempDir)) })
	runSimulated(t, "in memory", func(t *testing.T) { test(t, formSlowCluster(t, func() string { return "" })) })
}

func formSlowCluster(t *testing.T, newDir func() string) slowCluster {
	holds := make(chan chan struct{}, 1)
	c := newCluster(t, func(cfg *Config) {
		cfg.SaveDerived = func() {
			select {
			case released := <-holds:
				<-released
			default:
			}
		}
	})

	for range 3 {
		c.add(newDir())
	}
	c.bootstrap()
	c.put(nil, "formed")
	c.expect(c.members, "formed")
	return slowCluster{c, holds}
}

// overtakeSnapshot has a member begin a snapshot, and lets it finish only after install has returned.
func (c slowCluster) overtakeSnapshot(m *member, install func()) {
	released := make(chan struct{})
	c.holds <- released
	result := make(chan error, 1)
	go func() { result <- m.Snapshot(testwait.Context(c.t)) }()
	synctest.Wait()

	install()

	close(released)
	if err := <-result; err == nil {
		c.t.Error("the overtaken snapshot was reported as a success")
	}
}

// A leader that misses an answer sends the entry again. If the follower rejected it, the two would never agree on where to
// continue.
func TestFollowerAcceptsAnEntryTwiceAfterItsSnapshotWasOvertaken(t *testing.T) {
	withSlowCluster(t, func(t *testing.T, c slowCluster) {
		leader := c.leader()
		follower := c.others(leader)[0]
		c.isolate(follower, true)
		c.put(nil, "missed")
		newer := c.takeSnapshot(leader)
		c.overtakeSnapshot(follower, func() { newer.send(t, c.senderFor(leader), follower, bytes.NewReader(newer.data)) })

		c.put(nil, "unanswered")
		c.sendNextEntryTwice(newer, leader, follower)

		c.isolate(follower, false)
		c.put(nil, "afterwards")
		c.expect(c.members, "missed", "unanswered", "afterwards")
	})
}

func TestLateSnapshotChangesNothingAfterOwnSnapshotWasOvertaken(t *testing.T) {
	withSlowCluster(t, func(t *testing.T, c slowCluster) {
		leader := c.leader()
		follower := c.others(leader)[0]
		c.isolate(follower, true)
		c.put(nil, "older")
		older := c.takeSnapshot(leader)
		c.put(nil, "newer")
		newer := c.takeSnapshot(leader)
		c.overtakeSnapshot(follower, func() { newer.send(t, c.senderFor(leader), follower, bytes.NewReader(newer.data)) })

		older.send(t, c.senderFor(leader), follower, bytes.NewReader(older.data))

		expectKeys(t, follower.state, "older", "newer")
	})
}

// A restore takes the index right after the leader's own snapshot. A follower that has missed it must get the restored
// snapshot, and not an empty entry at that index.
func TestRestoreThatOvertakesASnapshotReachesEveryMember(t *testing.T) {
	withSlowCluster(t, func(t *testing.T, c slowCluster) {
		leader := c.leader()
		follower := c.others(leader)[0]
		saved := dump(t, leader.state)
		c.put(nil, "undone")
		c.expect(c.members, "undone")
		c.isolate(follower, true)

		c.overtakeSnapshot(leader, func() {
			if err := leader.Restore(testwait.Context(t), bytes.NewReader(saved)); err != nil {
				t.Error(err)
			}
		})

		c.isolate(follower, false)
		c.put(nil, "afterwards")
		c.expect(c.members, "afterwards")
		if pair, _ := follower.state.Snapshot().Pair("undone"); pair != nil {
			t.Error("the follower has missed the restore")
		}
	})
}
