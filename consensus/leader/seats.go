package leader

import (
	"slices"
	"time"

	"muster/catalog"
	"muster/consensus"
	"muster/consensus/gossip"
)

// This file decides whether a dead server has lost its seat. consensus/DESIGN.md has the reasons.

const (
	// replaceTime is how long after a new server's first vote an older one may die, and still count as replaced by it.
	replaceTime = time.Hour
	// minSeats is the size below which no cluster shrinks by itself. Two voters tolerate no failure.
	minSeats = 3
)

// newcomer is a healthy voter that has joined a running cluster.
type newcomer struct {
	voted time.Time // when it got its vote, by the leader's clock
	older []string  // the node IDs of the voters before it
}

// newcomerOf returns what a voter says about its arrival. A server whose clock was set back cannot tell when that was.
func newcomerOf(k ServerHealth, now time.Time) (newcomer, bool) {
	if k.Arrival == nil || k.Arrival.Age < 0 {
		return newcomer{}, false
	}
	return newcomer{voted: now.Add(-k.Arrival.Age), older: k.Arrival.Older}, true
}

// replaced reports whether a server is dead, and the others fill all seats without it.
func (s *clusterState) replaced(r consensus.Server, servers []consensus.Server) bool {
	if _, dead := s.missing[r.ID]; !dead || !s.autopilot.CleanupDeadServers {
		return false
	}
	others := 0
	for _, other := range servers {
		if other.Voter && other.ID != r.ID {
			others++
		}
	}
	least := max(s.expect, int(s.autopilot.MinQuorum))
	switch {
	case others < least:
		return false
	case others%2 == 1: // this costs no quorum: every majority of four voters contains a majority of any three of them
		return true
	case others < minSeats:
		return false
	}
	return others == least || s.hasSuccessor(r, others)
}

// hasSuccessor reports whether a newcomer takes the seat of a dead server. others counts the voters that would remain.
//
// A newcomer shrinks the cluster only to the size that it found. So each replaces one server, however many come together,
// and a new leader need not know what the last one has removed. One that found an even number has filled an empty seat,
// and replaces nobody.
func (s *clusterState) hasSuccessor(r consensus.Server, others int) bool {
	died := s.missing[r.ID]
	if m := s.raftMembers()[catalog.Fold(r.ID)]; m != nil && m.Status == gossip.Failed && m.Since.Before(died) {
		died = m.Since // before this leader's term
	}
	return slices.ContainsFunc(s.newcomers, func(n newcomer) bool {
		seats := len(n.older)
		if seats%2 == 0 {
			seats++
		}
		return others >= seats && slices.Contains(n.older, r.ID) && died.Sub(n.voted) <= replaceTime
	})
}
