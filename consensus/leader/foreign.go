package leader

import (
	"slices"
	"strings"

	"muster/consensus"
	"muster/consensus/gossip"
)

// foreign reports whether a server has the data of another cluster. A server that only missed a restore or a recovery
// does not.
func (s *clusterState) foreign(m *gossip.Member) bool {
	theirs, _, _ := strings.Cut(m.Tags[TagHistory], ".")
	ours := s.catalog.History()
	switch {
	case theirs == "" || ours.Level == 0:
		return false
	case theirs == UnknownHistory:
		return !s.formerPeer(m)
	}
	return !ours.Includes(theirs)
}

// formerPeer reports whether a server's raft configuration lists others of this cluster. It was then removed while it
// was down.
func (s *clusterState) formerPeer(m *gossip.Member) bool {
	known := strings.Fields(m.Tags[TagPeers])
	return slices.ContainsFunc(s.servers, func(r consensus.Server) bool { return r.ID != m.ID && slices.Contains(known, PeerName(r.ID)) })
}
