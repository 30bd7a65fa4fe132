package health

import "muster/catalog"

// ServerRank orders the servers as name servers. A zone without NS records is invalid, and secondaries stop answering
// for all of it. So the zone names the servers of the best rank that it has.
type ServerRank int

// The ranks, from best to worst.
const (
	// ServerHealthy includes warnings, even with only_passing.
	ServerHealthy ServerRank = iota
	// ServerAlive is a server that is out, although the catalog has its agent as alive. So it still answers queries.
	ServerAlive
	ServerDown
)

// RankServer returns the rank of a server. checks are those of its node and its own.
func RankServer(checks []*catalog.Check) ServerRank {
	if catalog.Worst(checks).Healthy() {
		return ServerHealthy
	}
	for _, c := range checks {
		if NodeCondition(c) == Dead {
			return ServerDown
		}
	}
	return ServerAlive
}
