package leader

import "muster/catalog"

// commonLevel returns the newest catalog level that every server in raft supports. A server that gossip does not know
// counts as level 0.
func (s *clusterState) commonLevel() int {
	members, common := s.raftMembers(), catalog.Level
	for _, r := range s.servers {
		if m := members[catalog.Fold(r.ID)]; m != nil {
			common = min(common, m.Level)
		} else {
			common = 0
		}
	}
	return common
}
