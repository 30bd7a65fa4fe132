package catalog

import (
	"io"
	"slices"

	"muster/catalog/dynamic"
	"muster/catalog/internal/rowjson"
)

// An older follower stops at a command or row that it does not know. So each follower states its [catalog.Level], and
// receives changes and rows without the later additions, at the same indexes.

// storesLevel1 reports whether registrations keep named ports and mesh settings, and may create a node without an
// address.
func (t *tx) storesLevel1() bool { return t.level >= 1 || t.follower }

// stored returns a registration without the parts that the current level dropped.
func (t *tx) stored(c *Register) *Register {
	if t.storesLevel1() || c.Instance == nil {
		return c
	}
	plain := *c
	plain.Instance = withoutLevel1(c.Instance)
	return &plain
}

// needsLevel1 reports whether a command may have a different result at level 0.
func needsLevel1(command Command) bool {
	c, is := command.(*Register)
	return is && (c.Node.Address == "" || c.Instance != nil && (len(c.Instance.Ports) > 0 || c.Instance.Mesh != nil))
}

// WithLevel adapts a change for a follower of release dd41eac that has a lineage. That release applies changes at level
// 0 by default, and forgets the level when it restarts or loads rows. So each change that needs level 1 starts with a
// [command.SetLevel].
func (c *Change) WithLevel(lineage Lineage) (*Change, error) {
	if !c.level1 {
		return c, nil
	}
	command, err := c.decoded()
	if err != nil {
		return nil, err
	}
	parts := []Command{command}
	if b, is := command.(*Batch); is {
		parts = b.Commands
	}
	return newChange(c.Index, append([]Command{&SetLevel{Level: 1, Lineage: lineage}}, parts...)), nil
}

// feedLevel returns the lowest follower level that understands a command.
func feedLevel(c Command) int {
	switch c.(type) {
	case *ChangeACL:
		return LevelACL
	case *ChangeRecords, *DropRecords:
		return LevelDNS
	}
	return 0
}

// resourcePrefixByLevel holds the prefix of the resources that each level adds to the feed.
var resourcePrefixByLevel = [Level + 1]string{LevelACL: aclPrefix, LevelDNS: recordsPrefix}

// resourceByLevel holds the resource that changes with any row that a level adds to the feed.
var resourceByLevel = [Level + 1]string{LevelACL: resACL, LevelDNS: resRecords}

// ChangedIndex returns the index of the last change to the rows that a level adds to the feed, or 0. Followers of
// release dd41eac compare it with their own, to detect a copy that an older release made without these rows.
func (s *Snapshot) ChangedIndex(level int) uint64 {
	if resourceByLevel[level] == "" {
		return 0
	}
	return s.versionIndex(resourceByLevel[level])
}

// ForLevel returns the changes as a follower of the given level receives them.
func ForLevel(steps []*Change, level int) []*Change {
	kept := make([]*Change, 0, len(steps))
	for _, c := range steps {
		if level < len(c.without) && c.level > level {
			c = c.without[level]
		}
		if c != nil {
			kept = append(kept, c)
		}
	}
	return kept
}

// split stores what remains of a change for each level that does not understand all of it.
func (c *Change) split(done []Command) {
	for _, command := range done {
		c.level = max(c.level, feedLevel(command))
	}
	for level := range c.level {
		c.without[level] = newChange(c.Index, slices.DeleteFunc(slices.Clone(done), func(c Command) bool { return feedLevel(c) > level }))
	}
}

// RowsForLevel is [ChangeLog.Rows] for a follower of the given level. All levels share one stream while the higher ones
// have no rows.
func (c *ChangeLog) RowsForLevel(level int) *RowStream {
	c.mu.Lock()
	defer c.mu.Unlock()
	for level = min(level, Level); level > 0 && c.head.ChangedIndex(level) == 0; {
		level--
	}
	return c.share(level)
}

// persistDiscovery is [Snapshot.PersistDiscovery] for a follower of the given level.
func (s *Snapshot) persistDiscovery(w io.Writer, level int) error {
	return s.persist(w, func(p *persister) {
		s.persistRegistered(p)
		persistRows(p, &s.queries, recordPreparedQuery, func(q *PreparedQuery) any { return q.Redact() })
		if level >= LevelACL {
			s.persistACL(p, false)
		}
		if level >= LevelDNS {
			persistRows[dynamic.Record](p, &s.records, recordDNSRecord, nil)
		}
		for v := range s.versions.rows(byID, nil) {
			if audienceOf(v.Resource) <= audience(level) {
				p.fields(recordVersion, func(w *rowjson.Writer) { writeVersion(w, v) })
			}
		}
	})
}
