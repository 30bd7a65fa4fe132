package consensus

import (
	"errors"
	"time"

	"github.com/hashicorp/raft"
)

// checkLeaderTimeout makes raft start an election as soon as the leader has been silent for a heartbeat timeout. It
// returns when to check again.
//
// Raft alone checks at random times and notices after one to three timeouts. Followers are staggered by rank, so that
// they do not split the vote.
func (r *Replica) checkLeaderTimeout(m *raft.Raft) time.Duration {
	_, leader := m.LeaderWithID()
	limit := r.cfg.HeartbeatTimeout
	if m.State() == raft.Leader {
		return time.Minute // losing leadership resets the timer
	}
	turn := electionRank(r.cfg.ID, string(leader), r.Servers())
	if turn < 0 || m.State() != raft.Follower {
		return limit
	}
	limit += time.Duration(turn) * r.cfg.HeartbeatTimeout / 5
	last := m.LastContact()
	if last.Before(r.raftStarted) {
		last = r.raftStarted
	}
	if silent := time.Since(last); silent < limit {
		return limit - silent
	}
	if err := r.forceTimeoutCheck(m); err != nil {
		r.log.Warn("election not hastened", "error", err)
	}
	return limit
}

// electionRank returns the position of id, in ID order, among the voters other than the leader. It returns -1 if id is
// not one of them.
func electionRank(id, leader string, servers []Server) int {
	turn, found := 0, false
	for _, s := range servers {
		if !s.Voter || s.ID == leader {
			continue
		}
		found = found || s.ID == id
		if s.ID < id {
			turn++
		}
	}
	if !found {
		return -1
	}
	return turn
}

// timeoutBump is what forceTimeoutCheck briefly adds to the heartbeat timeout.
const timeoutBump = time.Millisecond

// forceTimeoutCheck makes raft check its last leader contact now. Raft does that whenever its heartbeat timeout is
// lowered.
func (r *Replica) forceTimeoutCheck(m *raft.Raft) error {
	return errors.Join(r.setTimeouts(m, r.cfg.HeartbeatTimeout+timeoutBump), r.setTimeouts(m, r.cfg.HeartbeatTimeout))
}

// electImmediately skips the wait for a leader that cannot exist. That applies to the only voter, and to the first
// voter by ID of a cluster that was just bootstrapped.
func (r *Replica) electImmediately(m *raft.Raft) error {
	servers := r.Servers()
	voters := 0
	for _, s := range servers {
		if s.Voter {
			voters++
		}
	}
	if electionRank(r.cfg.ID, "", servers) != 0 || voters > 1 && m.LastIndex() != 1 {
		return nil
	}
	return r.forceTimeoutCheck(m)
}
