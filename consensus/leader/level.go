package leader

import "muster/catalog"

// commonLevel returns the newest level of the catalog's rules that every server in raft knows. A server
// that gossip has not met counts as one that knows none.
func (s *situation) commonLevel() int {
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
