package view

import (
	"time"

	"muster/catalog/state"
)

// This file holds what only older releases need. A release is named by the highest [catalog.Level] that it knows.
//
//	level 0 to 5   do not say which fields their rows have
//	level 0 to 4   do not pull
//	level 0 to 3   have no digests, and their copies can lack the fields of level 1
//	level 3        reads the indexes of changed rows from the status, and forgets level 1
//	level 0 to 2   cannot reply

// indexPause is the time between two batches that only move the index, as each write of a key does. They are sent only
// while a follower cannot pull, because its writes wait for their index.
const indexPause = 100 * time.Millisecond

// sendNotReady keeps a follower waiting that does not know kindQueued. It tries another server after a while.
func (f *feed) sendNotReady() error {
	now := f.src.State().Changes().Snapshot()
	s := status{sent: f.at, index: now.Index, age: unknownAge, lineage: now.Lineage(), leader: f.src.Leader()}
	s.fieldLevel = fieldLevelOf(f.src)
	f.payload = s.append(f.payload[:0])
	return f.out.send(kindStatus, f.payload)
}

// forgetsLevel reports whether the follower applies changes at level 0 unless each of them sets the level. Only that
// release replies but has no digests.
func (f *Follower) forgetsLevel() bool { return f.Replies != nil && f.Digests == 0 }

// repeatLevel adapts changes, in place, for a follower that forgets the level.
func repeatLevel(list []*state.Change, head *state.Snapshot) (err error) {
	for i, c := range list {
		if list[i], err = c.WithLevel(head.Lineage()); err != nil {
			return err
		}
	}
	return nil
}

// changedIndexes returns status.changed. Followers with digests skip it, but find the serial after it.
func changedIndexes(now *state.Snapshot, followerLevel int) (indexes []uint64) {
	for level := firstFeedLevel; level <= min(followerLevel, serialLevel); level++ {
		indexes = append(indexes, now.ChangedIndex(level))
	}
	return indexes
}
