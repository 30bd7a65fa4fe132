package consensus

import (
	"bytes"
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"muster/contrib/testkit/testwait"
)

// sentSnapshot is a snapshot on its way from the leader to a follower.
type sentSnapshot struct {
	request raft.InstallSnapshotRequest
	data    []byte
}

// takeSnapshot has a member take a snapshot, and returns it as that member would send it.
func (c *cluster) takeSnapshot(m *member) sentSnapshot {
	c.t.Helper()
	time.Sleep(time.Millisecond) // snapshot IDs contain the time
	if err := m.Snapshot(testwait.Context(c.t)); err != nil {
		c.t.Fatal(err)
	}

	backend := m.store.Backend()
	meta, file, err := backend.Snapshots.Open(backend.NewestSnapshot().ID)
	if err != nil {
		c.t.Fatal(err)
	}
	defer file.Close()

	data, err := io.ReadAll(file)
	if err != nil {
		c.t.Fatal(err)
	}

	return sentSnapshot{data: data, request: raft.InstallSnapshotRequest{
		RPCHeader: m.header(), SnapshotVersion: meta.Version, Term: m.raft.Load().CurrentTerm(),
		LastLogIndex: meta.Index, LastLogTerm: meta.Term, Size: meta.Size,
		Configuration: raft.EncodeConfiguration(meta.Configuration), ConfigurationIndex: meta.ConfigurationIndex,
	}}
}

// send delivers a snapshot, and fails the test unless the follower reports success.
func (s sentSnapshot) send(t *testing.T, sender *raft.NetworkTransport, to *member, data io.Reader) {
	t.Helper()

	var response raft.InstallSnapshotResponse
	if err := sender.InstallSnapshot("", to.target(), &s.request, &response, data); err != nil || !response.Success {
		t.Errorf("the snapshot at %d was refused: %+v, %v", s.request.LastLogIndex, response, err)
	}
}

// sendAround delivers a snapshot slowly, and runs another request while raft waits for the snapshot's data.
func (s sentSnapshot) sendAround(t *testing.T, sender *raft.NetworkTransport, to *member, another func()) {
	t.Helper()

	var requests sync.WaitGroup
	data, feed := io.Pipe()
	requests.Go(func() { s.send(t, sender, to, data) })
	synctest.Wait()
	requests.Go(another)
	synctest.Wait()

	if _, err := feed.Write(s.data); err != nil {
		t.Error(err)
	}
	feed.Close()
	requests.Wait()
}

// The leader has given up on a snapshot, and the network delivers it after the follower has got later entries.
func TestLateSnapshotChangesNothing(t *testing.T) {
	for _, tc := range []struct {
		name      string
		meanwhile func(c *cluster, follower *member)
	}{
		{"the follower has applied later entries", func(*cluster, *member) {}},
		{"the follower has compacted its log", func(c *cluster, follower *member) {
			c.takeSnapshot(follower)
			if err := follower.store.DeleteRange(1, follower.LastIndex()-1); err != nil {
				c.t.Fatal(err)
			}
		}},
		{"the follower has restarted", func(c *cluster, follower *member) { c.restart(follower) }},
	} {
		runSimulated(t, tc.name, func(t *testing.T) {
			c := formOnDisk(t, 3)
			leader := c.leader()
			follower := c.others(leader)[0]
			late := c.takeSnapshot(leader)

			if err := leader.AddServer(testwait.Context(t), Server{ID: "later", Address: "later:8300"}); err != nil {
				t.Fatal(err)
			}
			c.put(nil, keys("later", 10)...)
			c.expect(c.members, keys("later", 10)...)
			c.isolate(follower, true)
			tc.meanwhile(c, follower)

			late.send(t, c.senderFor(leader), follower, bytes.NewReader(late.data))
			expectKeys(t, follower.state, keys("later", 10)...)
			if servers := follower.Servers(); len(servers) != 4 {
				t.Errorf("the follower has forgotten the later server: %v", servers)
			}

			c.isolate(follower, false)
			c.put(nil, "afterwards")
			c.expect(c.members, "afterwards")
		})
	}
}

func TestLateSnapshotArrivesWhileANewerOneIsInstalled(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := formOnDisk(t, 3)
		leader := c.leader()
		follower := c.others(leader)[0]
		c.isolate(follower, true)

		c.put(nil, "older")
		older := c.takeSnapshot(leader)
		c.put(nil, "newer")
		newer := c.takeSnapshot(leader)

		newer.sendAround(t, c.senderFor(leader), follower, func() {
			older.send(t, c.senderFor(leader), follower, bytes.NewReader(older.data))
		})

		expectKeys(t, follower.state, "older", "newer")
	})
}

// A deposed leader has a longer log than the snapshot covers, but its entries were never committed.
func TestSnapshotReplacesOtherEntriesAtItsIndex(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := formOnDisk(t, 3)
		deposed := c.strandLeader()
		c.put([]*member{deposed}, "committed")
		leader := c.leader(deposed)
		snapshot := c.takeSnapshot(leader)

		c.isolate(deposed, true)
		c.start(deposed)
		snapshot.send(t, c.senderFor(leader), deposed, bytes.NewReader(snapshot.data))

		expectKeys(t, deposed.state, "committed")
	})
}
