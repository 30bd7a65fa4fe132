package leader

import (
	"muster/catalog"
	"muster/catalog/command"
	"muster/consensus/gossip"
	"muster/consensus/leader/maxlevel"
)

// planLevel raises the level to the newest that every server knows and the operator permits.
func (s *clusterState) planLevel(d *plan, lineage catalog.Lineage) {
	level := s.nextLevel()
	if level <= s.catalog.Level() {
		return
	}

	startsSize := s.catalog.Level() < catalog.LevelSize && level >= catalog.LevelSize
	if startsSize && !s.planFirstSize(d) {
		d.wait = true
		level = catalog.LevelSize - 1
	}

	if level > s.catalog.Level() {
		d.commands = append(d.commands, &command.SetLevel{Level: level, Lineage: lineage})
	}
}

// nextLevel returns the newest level that every server in raft supports, or max_level if that is lower. It is 0 while
// gossip does not know one of them, because that server may be the one that holds the level back.
func (s *clusterState) nextLevel() int {
	members := s.holders() // a server that runs as a client may return with that release
	level := catalog.Level

	var servers []gossip.Member
	for _, r := range s.servers {
		m := members[catalog.Fold(r.ID)]
		if m == nil {
			return 0
		}

		level = min(level, m.Level)
		servers = append(servers, *m)
	}

	if limit, limited := maxlevel.Of(servers); limited {
		return min(level, limit)
	}

	return level
}
