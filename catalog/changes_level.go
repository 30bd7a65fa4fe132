package catalog

import (
	"io"
	"slices"

	"muster/catalog/dynamic"
	"muster/catalog/internal/rowjson"
)

// Followers of an older version stop at commands and rows that they do not know. Each follower says up to which [Level] it knows the feed,
// and is given steps and rows without what came later, and everything else at the same indexes.

// storesLevel1 reports whether registrations keep named ports and what they say for a mesh, and may make a node without an address.
func (t *tx) storesLevel1() bool { return t.level >= 1 || t.copy }

// stored returns a registration without what the rules of the present level did not store.
func (t *tx) stored(c *Register) *Register {
	if t.storesLevel1() || c.Instance == nil {
		return c
	}
	plain := *c
	plain.Instance = c.Instance.withoutLevel1()
	return &plain
}

// needsLevel1 reports whether a command may come out otherwise by the rules of level 0.
func needsLevel1(command Command) bool {
	c, is := command.(*Register)
	return is && (c.Node.Address == "" || c.Instance != nil && (len(c.Instance.Ports) > 0 || c.Instance.Mesh != nil))
}

// WithLevel returns the step for a follower of the release dd41eac that has a lineage. That release applies steps by the rules of level 0 unless
// it is told otherwise, and forgets the level when it restarts or loads rows. So each step that needs level 1 begins with a [SetLevel].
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

// feedLevel returns the level from which followers know a command of [Changes], 0 for those that all of them know.
func feedLevel(c Command) int {
	switch c.(type) {
	case *ChangeACL:
		return levelACL
	case *ChangeRecords, *DropRecords:
		return levelDNS
	}
	return 0
}

// versionsFrom are the prefixes of the resources that followers have from a level on.
var versionsFrom = [Level + 1]string{levelACL: prefixOfACL, levelDNS: prefixOfRecords}

// newest are the resources that move with all rows of a level which followers get.
var newest = [Level + 1]string{levelACL: resACL, levelDNS: resRecords}

// ChangedIndex returns the index at which the rows last changed that followers have from a level on, 0 if they never did.
// Followers of the release dd41eac compare it with their own, to notice that a version without these rows made their copy.
func (s *Snapshot) ChangedIndex(level int) uint64 {
	if newest[level] == "" {
		return 0
	}
	return s.versionIndex(newest[level])
}

// ForLevel returns steps as followers get them that know the feed up to a level.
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

// split notes what remains of a step for followers that do not know all of it.
func (c *Change) split(done []Command) {
	for _, command := range done {
		c.level = max(c.level, feedLevel(command))
	}
	for level := range c.level {
		c.without[level] = newChange(c.Index, slices.DeleteFunc(slices.Clone(done), func(c Command) bool { return feedLevel(c) > level }))
	}
}

// RowsForLevel is [Changes.Rows] for followers that know the feed up to a level. As long as there are no rows of the levels above, all
// followers share the same.
func (c *Changes) RowsForLevel(level int) *Rows {
	c.mu.Lock()
	defer c.mu.Unlock()
	for level = min(level, Level); level > 0 && c.head.ChangedIndex(level) == 0; {
		level--
	}
	return c.share(level)
}

// persistDiscovery is [Snapshot.PersistDiscovery] for followers that know the feed up to a level.
func (s *Snapshot) persistDiscovery(w io.Writer, level int) error {
	return s.persist(w, func(p *persister) {
		s.persistRegistered(p)
		persistRows(p, &s.queries, recordPreparedQuery, func(q *PreparedQuery) any { return q.redact() })
		if level >= levelACL {
			s.persistACL(p, false)
		}
		if level >= levelDNS {
			persistRows[dynamic.Record](p, &s.records, recordDNSRecord, nil)
		}
		for v := range s.versions.rows(byID, nil) {
			if audienceOf(v.Resource) <= audience(level) {
				p.fields(recordVersion, func(w *rowjson.Writer) { writeVersion(w, v) })
			}
		}
	})
}
