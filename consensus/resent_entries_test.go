package consensus

import (
	"testing"

	"github.com/hashicorp/raft"

	"muster/consensus/logstore"
	"muster/contrib/testkit/testwait"
)

// A follower applies entries, but its answer is lost. It takes a snapshot and restarts, which empties its log. The leader
// sends those entries again, and has only an older snapshot.
func TestFollowerCatchesUpWhenItsSnapshotIsNewerThanTheLeaders(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := formOnDisk(t, 3)
		leader := c.leader()
		follower := c.others(leader)[0]
		older := c.takeSnapshot(leader).request
		if err := logstore.TrimLog(leader.store, older.LastLogIndex); err != nil {
			t.Fatal(err)
		}

		c.isolate(follower, true)
		c.put(nil, "unanswered")
		var entry raft.Log
		if err := leader.store.Entry(older.LastLogIndex+1, &entry); err != nil {
			t.Fatal(err)
		}
		unanswered := raft.AppendEntriesRequest{
			RPCHeader: leader.header(), Term: older.Term, PrevLogEntry: older.LastLogIndex, PrevLogTerm: older.LastLogTerm,
			Entries: []*raft.Log{&entry}, LeaderCommitIndex: entry.Index,
		}
		if err := c.senderFor(leader).AppendEntries("", follower.target(), &unanswered, &raft.AppendEntriesResponse{}); err != nil {
			t.Fatal(err)
		}
		c.expect(c.members, "unanswered")

		c.takeSnapshot(follower)
		c.restart(follower)
		c.isolate(follower, false)

		c.put(nil, "afterwards")
		c.expect(c.members, "afterwards")
	})
}

// The leader has given up on the first entries for a new server, and the network delivers them while that server installs
// a snapshot.
func TestFirstEntriesArriveDuringASnapshot(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := formOnDisk(t, 3)
		leader := c.leader()
		joiner := c.add(t.TempDir())

		var first raft.Log
		if err := leader.store.Entry(1, &first); err != nil {
			t.Fatal(err)
		}
		snapshot := c.takeSnapshot(leader)
		late := raft.AppendEntriesRequest{RPCHeader: leader.header(), Term: snapshot.request.Term, Entries: []*raft.Log{&first}}

		snapshot.sendAround(t, c.senderFor(leader), joiner, func() {
			if err := c.senderFor(leader).AppendEntries("", joiner.target(), &late, &raft.AppendEntriesResponse{}); err != nil {
				t.Error(err)
			}
		})

		if err := leader.AddServer(testwait.Context(t), Server{ID: joiner.cfg.ID, Address: joiner.cfg.Address}); err != nil {
			t.Fatal(err)
		}
		c.put(nil, "afterwards")
		testwait.Until(t, "the new server to catch up or fail", func() bool {
			return joiner.Err() != nil || joiner.state.Applied() == leader.state.Applied()
		})
		if err := joiner.Err(); err != nil {
			t.Fatal(err)
		}
	})
}
