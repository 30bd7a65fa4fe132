package logstore

import (
	"testing"

	"github.com/hashicorp/raft"
)

func TestMemorySnapshotCountsOnceComplete(t *testing.T) {
	b := NewMemoryBackend()
	for _, tc := range []struct {
		index         uint64
		end           func(raft.SnapshotSink) error
		before, after uint64
	}{
		{1, raft.SnapshotSink.Close, 0, 1},
		{2, raft.SnapshotSink.Cancel, 1, 1},
		{3, raft.SnapshotSink.Close, 1, 3},
		{2, raft.SnapshotSink.Close, 3, 3},
	} {
		sink, err := b.Snapshots.Create(raft.SnapshotVersionMax, tc.index, 1, raft.Configuration{}, 0, nil)
		if err != nil {
			t.Fatal(err)
		}
		before := b.NewestSnapshot().Index
		if err := tc.end(sink); err != nil {
			t.Fatal(err)
		}
		if after := b.NewestSnapshot().Index; before != tc.before || after != tc.after {
			t.Errorf("snapshot %d: the newest is %d and then %d, want %d and %d", tc.index, before, after, tc.before, tc.after)
		}
	}
}
