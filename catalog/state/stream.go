package state

import (
	"slices"

	"muster/catalog"
	"muster/catalog/internal/rowstream"
)

// Rows returns the rows that a new follower starts with. A shared stream may be slightly older than the state, but the
// changes after it stay available for a while. The caller must call Close.
func (c *ChangeLog) Rows() *rowstream.Stream { return c.RowsForLevel(catalog.Level) }

// share joins the level's latest stream or starts a new one. The caller holds the lock.
func (c *ChangeLog) share(level int) *rowstream.Stream {
	if r := c.rows[level]; r != nil && c.retains(r.Index) && r.Join() {
		return r
	}
	head := c.head
	r := rowstream.Start(head.Index, func(add func(rowstream.Chunk) error) error { return head.chunks(level, add) })
	c.rows[level] = r
	return r
}

// retains reports whether the changes after index will be kept for a while.
func (c *ChangeLog) retains(index uint64) bool {
	newer := 0
	for _, s := range slices.Backward(c.changes) {
		if s.Index <= index || newer > c.maxChanges/2 {
			break
		}
		newer++
	}
	return index >= c.floor && newer <= c.maxChanges/2
}

// RowsForLevel is [ChangeLog.Rows] for a follower of the given level. All levels share one stream while the higher ones
// have no rows.
func (c *ChangeLog) RowsForLevel(level int) *rowstream.Stream {
	c.mu.Lock()
	defer c.mu.Unlock()
	for level = min(level, catalog.Level); level > 0 && !tablesOf(c.head).hasRowsOfLevel(level); {
		level--
	}
	return c.share(level)
}

// hasRowsOfLevel reports whether followers of a level get rows that those of the level below it do not. The sums leave
// out the rows that exist only once, such as the room.
func (t *tables) hasRowsOfLevel(level int) bool {
	return t.sums.hashes[level] != 0 || (level == catalog.LevelRooms && t.room != nil)
}

// Chunks calls do with the output of PersistDiscovery, until do returns an error. A chunk is valid only during the
// call.
func (s *Snapshot) Chunks(do func(rowstream.Chunk) error) error { return s.chunks(catalog.Level, do) }

func (s *Snapshot) chunks(level int, do func(rowstream.Chunk) error) error {
	return s.PersistDiscoveryFor(rowstream.NewSummer(do), level)
}
