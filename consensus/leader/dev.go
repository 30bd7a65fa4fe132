package leader

import (
	"muster/catalog"
	"muster/consensus"
	"muster/consensus/gossip"
)

// A -dev server forgets its log and its ID when it stops. Beside one server with a data directory, its first restart would
// end the quorum. Two of them would be a majority, and acknowledge writes that are on no disk. So the two kinds never vote
// together, and the leader's kind is that of all voters.

// TagDev is set on a server that runs with -dev, to one of the values below.
const TagDev = "dev"

// The values of [TagDev].
const (
	DevJoining = "joining" // one of its join addresses has not answered yet
	DevJoined  = "1"
)

const devRemedy = "start it as a client, with -data-dir instead of -dev"

// ConflictRemedy tells an operator how a server with another cluster's data can join. dev says that it runs with -dev.
func ConflictRemedy(dev bool) string {
	if !dev {
		return consensus.ConflictRemedy
	}

	return "on each -dev server whose data you can do without: save what you need (muster kv export -stale), " +
		"and restart it with -join and the address of a server that has a leader. Without -join, every start makes a new cluster"
}

// IsDev reports whether a member is a server that keeps everything in memory.
func IsDev(m gossip.Member) bool { return m.Tags[TagDev] != "" }

func (s *clusterState) leaderIsDev() bool {
	self := s.holders()[catalog.Fold(s.self)]
	return self != nil && IsDev(*self)
}

// strayDev reports whether a member is a -dev server in a cluster with data directories. It stays out of raft.
func (s *clusterState) strayDev(m *gossip.Member) bool { return IsDev(*m) && !s.leaderIsDev() }

// mayVote reports whether a server is of the leader's kind. One with a data directory follows a -dev leader without a vote.
func (s *clusterState) mayVote(m *gossip.Member) bool { return IsDev(*m) == s.leaderIsDev() }
