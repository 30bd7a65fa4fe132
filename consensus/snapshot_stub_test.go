package consensus

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"

	"muster/catalog/state"
	"muster/contrib/testkit/testwait"
)

// A restart empties a log that has nothing after the server's own snapshot.
func TestFollowerAcceptsAnEntryTwiceAfterARestart(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := formOnDisk(t, 3)
		leader := c.leader()
		follower := c.others(leader)[0]
		c.isolate(follower, true)
		snapshot := c.takeSnapshot(leader)
		c.takeSnapshot(follower)
		c.restart(follower)
		c.put(nil, "unanswered")

		c.sendNextEntryTwice(snapshot, leader, follower)
	})
}

func TestFollowerAcceptsAnEntryTwiceAfterItsSnapshotsWereDeleted(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := formOnDisk(t, 3)
		leader := c.leader()
		follower := c.others(leader)[0]
		c.isolate(follower, true)
		c.put(nil, "missed")
		snapshot := c.takeSnapshot(leader)
		snapshot.send(t, c.senderFor(leader), follower, bytes.NewReader(snapshot.data))
		if err := os.RemoveAll(filepath.Join(follower.cfg.Dir, "snapshots")); err != nil {
			t.Fatal(err)
		}
		c.put(nil, "unanswered")

		c.sendNextEntryTwice(snapshot, leader, follower)
	})
}

// A follower stores a snapshot and fails to install it. The next leader has only an older snapshot, and sends the entry
// after that one twice.
func TestFollowerAcceptsAnEntryTwiceAfterAFailedInstallation(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := formOnDisk(t, 3)
		leader := c.leader()
		follower := c.others(leader)[0]
		c.isolate(follower, true)
		c.put(nil, "older")
		older := c.takeSnapshot(leader)
		c.put(nil, "newer")
		newer := c.takeSnapshot(leader)

		var response raft.InstallSnapshotResponse
		unreadable := bytes.NewReader(make([]byte, len(newer.data)))
		if err := c.senderFor(leader).InstallSnapshot("", follower.target(), &newer.request, &response, unreadable); err == nil {
			t.Fatal("the follower has installed a snapshot that holds only zeros")
		}
		older.send(t, c.senderFor(leader), follower, bytes.NewReader(older.data))

		c.sendNextEntryTwice(older, leader, follower)

		c.isolate(follower, false)
		c.put(nil, "afterwards")
		c.expect(c.members, "older", "newer", "afterwards")
	})
}

// sendNextEntryTwice delivers the entry after a snapshot as a leader does that has missed the first answer.
func (c *cluster) sendNextEntryTwice(snapshot sentSnapshot, leader, follower *member) {
	c.t.Helper()

	var entry raft.Log
	if err := leader.store.Entry(snapshot.request.LastLogIndex+1, &entry); err != nil {
		c.t.Fatal(err)
	}
	request := raft.AppendEntriesRequest{
		RPCHeader: leader.header(), Term: snapshot.request.Term,
		PrevLogEntry: snapshot.request.LastLogIndex, PrevLogTerm: snapshot.request.LastLogTerm, Entries: []*raft.Log{&entry},
	}

	for _, attempt := range []string{"first", "second"} {
		var response raft.AppendEntriesResponse
		if err := c.senderFor(leader).AppendEntries("", follower.target(), &request, &response); err != nil || !response.Success {
			c.t.Fatalf("the %s attempt was refused (error: %v)", attempt, err)
		}
	}
}

func TestOnlyFollowersGetAStubForARestore(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := formOnDisk(t, 3)
		leader := c.leader()
		if err := leader.Restore(testwait.Context(t), bytes.NewReader(dump(t, leader.state))); err != nil {
			t.Fatal(err)
		}
		c.put(nil, "afterwards")
		c.expect(c.members, "afterwards")
		restore := leader.store.Backend().NewestSnapshot()

		var entry raft.Log
		if err := (stubbedLog{leader.store, &leader.raft}).GetLog(restore.Index, &entry); !errors.Is(err, raft.ErrLogNotFound) {
			t.Errorf("the leader reads %+v, %v", entry, err)
		}

		follower := c.others(leader)[0]
		if err := (stubbedLog{follower.store, &follower.raft}).GetLog(restore.Index, &entry); err != nil || entry.Term != restore.Term {
			t.Errorf("a follower reads %+v, %v, want an entry of term %d", entry, err, restore.Term)
		}
	})
}

// A cluster that is founded from a seed has no entry 1. A former leader would send a stub to a new server in its place.
func TestNoStubForTheFirstEntry(t *testing.T) {
	simulate(t, func(t *testing.T) {
		source := state.New()
		source.Apply(1, set("seeded"))
		seed := filepath.Join(t.TempDir(), "seed")
		if err := os.WriteFile(seed, dump(t, source), 0o600); err != nil {
			t.Fatal(err)
		}

		c := newCluster(t, func(cfg *Config) {
			if cfg.ID == id(0) {
				cfg.Seed = seed
			}
		})
		founder := c.add(t.TempDir())
		c.put(nil, "founded")
		follower := c.add(t.TempDir())
		if err := founder.AddServer(testwait.Context(t), Server{ID: follower.cfg.ID, Address: follower.cfg.Address}); err != nil {
			t.Fatal(err)
		}
		c.expect(c.members, "seeded", "founded")

		var entry raft.Log
		if err := (stubbedLog{follower.store, &follower.raft}).GetLog(1, &entry); !errors.Is(err, raft.ErrLogNotFound) {
			t.Errorf("the follower reads %+v, %v", entry, err)
		}
	})
}
