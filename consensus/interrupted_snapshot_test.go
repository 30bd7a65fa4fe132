package consensus

import (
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
