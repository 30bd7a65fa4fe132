package leader

import (
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/consensus"
	"muster/consensus/gossip"
)

// This file has the rule for dead servers below [catalog.LevelSize], and the step from there to the rule in seats.go.
//
// Such a cluster has no size that the operator has checked. A cluster of five may have neither min_quorum nor a
// bootstrap_expect of five. The rule of seats.go would remove its last old server while that is down for a minute, and the
// level would rise with no way back. So a dead server goes only if a new one replaces it, as in the older releases.

// replaceTime is how long after a new server's first vote an older one may die, and still count as replaced by it.
const replaceTime = time.Hour

// planFirstSize raises min_quorum to the five or seven servers that a cluster runs. It reports false while the level must wait:
//
//   - It cannot tell their number. The level rises just when the last server has restarted, and that one is not healthy yet.
//   - The new min_quorum is not stored yet. That write loses against an operator who changes autopilot at the same time.
func (s *clusterState) planFirstSize(d *plan) (decided bool) {
	if len(s.servers) < 5 || s.size() >= min(len(s.servers), 7) {
		return true
	}

	settled := func(r consensus.Server) bool { return (r.Voter && s.isHealthy(r)) || s.staysDead(r) }
	if countVoters(s.servers, func(r consensus.Server) bool { return !settled(r) }) > 0 || s.awaitsInitialAutopilot() {
		return false
	}

	size := s.servingSize()
	if size <= s.size() {
		return true
	}

	config := s.autopilot
	config.MinQuorum = uint(size)
	d.commands = append(d.commands, &command.SetAutopilot{Config: config, CAS: true, Index: config.ModifyIndex})
	d.firstSize = size

	return false
}

// servingSize returns the number of healthy voters that are meant to stay, and seven at most. It is 0 if a replacement is
// under way and hides that number.
func (s *clusterState) servingSize() int {
	size := countVoters(s.servers, s.isHealthy)

	waiting := slices.ContainsFunc(s.servers, func(r consensus.Server) bool { return !r.Voter && !s.dead(r) })
	if waiting || size%2 == 0 {
		return 0
	}

	// A server that has restarted since its vote was most likely upgraded in place, and so is no part of a rollout.
	for _, n := range s.newcomers {
		if n.firstRun && s.now.Sub(n.voted) <= replaceTime {
			size = min(size, n.seats())
		}
	}

	return min(size, 7)
}

// newcomer is a healthy voter that has joined a running cluster.
type newcomer struct {
	voted    time.Time // when it got its vote, by the leader's clock
	older    []string  // the node IDs of the voters before it
	firstRun bool      // it has not restarted since its vote
}

// seats returns the size of the cluster that a newcomer found. One that found an even number has filled an empty seat.
func (n newcomer) seats() int {
	if len(n.older)%2 == 0 {
		return len(n.older) + 1
	}

	return len(n.older)
}

// newcomerOf returns what a voter says about its arrival. A server whose clock was set back cannot tell when that was.
func newcomerOf(k ServerHealth, now time.Time) (newcomer, bool) {
	if k.Arrival == nil || k.Arrival.Age < 0 {
		return newcomer{}, false
	}
	return newcomer{voted: now.Add(-k.Arrival.Age), older: k.Arrival.Older, firstRun: k.Arrival.FirstRun}, true
}

// replaced reports whether the other voters fill all seats without a dead server. others is their number.
func (s *clusterState) replaced(r consensus.Server, others int) bool {
	least := max(s.expect, int(s.autopilot.MinQuorum))
	switch {
	case others < least:
		return false
	case others%2 == 1: // this costs no quorum: every majority of four voters contains a majority of any three of them
		return true
	case others < minSize:
		return false
	}
	return others == least || s.hasSuccessor(r, others)
}

// hasSuccessor reports whether a newcomer takes the seat of a dead server. others counts the voters that would remain.
//
// A newcomer shrinks the cluster only to the size that it found. So each replaces one server, however many come together,
// and a new leader need not know what the last one has removed.
func (s *clusterState) hasSuccessor(r consensus.Server, others int) bool {
	died := s.missing[r.ID]
	if m := s.raftMembers()[catalog.Fold(r.ID)]; m != nil && m.Status == gossip.Failed && m.Since.Before(died) {
		died = m.Since // before this leader's term
	}
	return slices.ContainsFunc(s.newcomers, func(n newcomer) bool {
		return others >= n.seats() && slices.Contains(n.older, r.ID) && died.Sub(n.voted) <= replaceTime
	})
}
