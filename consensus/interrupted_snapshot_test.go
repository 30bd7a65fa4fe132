package consensus

import (
	"bytes"
	"errors"
	"testing"

	"github.com/hashicorp/raft"
)

// A deposed leader stores the new leader's snapshot, and stops before it has trimmed its log. That log still has an
// uncommitted entry at the snapshot's index.
func TestFollowerCatchesUpAfterAnInterruptedInstallation(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := formOnDisk(t, 3)
		deposed := c.strandLeader()
		c.put([]*member{deposed}, "committed")
		leader := c.leader(deposed)
		snapshot := c.takeSnapshot(leader)
		c.put([]*member{deposed}, "later")

		c.isolate(deposed, true)
		c.start(deposed)
		snapshot.storeOnly(t, deposed)
		c.restart(deposed)

		c.sendNextEntryTwice(snapshot, leader, deposed)

		c.isolate(deposed, false)
		c.expect(c.members, "committed", "later")
		c.expectNot(c.members, keys("never", 1)[0])
	})
}

// If the log's entry has a later term than the stored snapshot, the server cannot tell which of the two is committed. It
// keeps its log until a leader sends that snapshot again.
func TestEntriesOfALaterTermOutliveAnInterruptedInstallation(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := formOnDisk(t, 3)
		deposed := c.strandLeader()
		c.put([]*member{deposed}, "committed")
		leader := c.leader(deposed)
		snapshot := c.takeSnapshot(leader)
		snapshot.request.LastLogTerm = 1

		c.isolate(deposed, true)
		c.start(deposed)
		snapshot.storeOnly(t, deposed)
		c.restart(deposed)

		var entry raft.Log
		if err := deposed.store.Entry(snapshot.request.LastLogIndex, &entry); err != nil {
			t.Fatalf("the start has removed the entry: %v", err)
		}

		snapshot.send(t, c.senderFor(leader), deposed, bytes.NewReader(snapshot.data))
		if err := deposed.store.Entry(snapshot.request.LastLogIndex, &entry); !errors.Is(err, raft.ErrLogNotFound) {
			t.Errorf("the leader's snapshot has not replaced the entry: %v", err)
		}
	})
}

// storeOnly writes a snapshot to a member's disk, as raft does before it loads the snapshot.
func (s sentSnapshot) storeOnly(t *testing.T, m *member) {
	t.Helper()

	r := s.request
	servers := raft.DecodeConfiguration(r.Configuration)
	sink, err := m.store.Backend().Snapshots.Create(r.SnapshotVersion, r.LastLogIndex, r.LastLogTerm, servers, r.ConfigurationIndex, m.transport)
	if err != nil {
		t.Fatal(err)
	}

	if _, err := sink.Write(s.data); err != nil {
		t.Fatal(err)
	}
	if err := sink.Close(); err != nil {
		t.Fatal(err)
	}
}
