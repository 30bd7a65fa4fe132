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
func (r *Replica) checkLeaderTimeout(node *raft.Raft) time.Duration {
	_, leader := node.LeaderWithID()
	limit := r.cfg.HeartbeatTimeout
	if node.State() == raft.Leader {
		return time.Minute // losing leadership resets the timer
	}
	rank := electionRank(r.cfg.ID, string(leader), r.Servers())
	if rank < 0 || node.State() != raft.Follower {
		return limit
	}
	limit += time.Duration(rank) * r.cfg.HeartbeatTimeout / 5
	last := node.LastContact()
	if last.Before(r.raftStarted) {
		last = r.raftStarted
	}
	if silent := time.Since(last); silent < limit {
		return limit - silent
	}
	if err := r.forceTimeoutCheck(node); err != nil {
		r.log.Warn("cannot start the election early", "error", err)
	}
	return limit
}

// electionRank returns the position of id, in ID order, among the voters other than the leader. It returns -1 if id is
// not one of them.
func electionRank(id, leader string, servers []Server) int {
	rank, found := 0, false
	for _, s := range servers {
		if !s.Voter || s.ID == leader {
			continue
		}
		found = found || s.ID == id
		if s.ID < id {
			rank++
		}
	}
	if !found {
		return -1
	}
	return rank
}

// timeoutBump is what forceTimeoutCheck briefly adds to the heartbeat timeout.
const timeoutBump = time.Millisecond

// forceTimeoutCheck makes raft check its last leader contact now. Raft does that whenever its heartbeat timeout is
// lowered.
func (r *Replica) forceTimeoutCheck(node *raft.Raft) error {
	return errors.Join(r.setTimeouts(node, r.cfg.HeartbeatTimeout+timeoutBump), r.setTimeouts(node, r.cfg.HeartbeatTimeout))
}

// electImmediately skips the wait for a leader that cannot exist. That applies to the only voter, and to the first
// voter by ID of a cluster that was just bootstrapped.
func (r *Replica) electImmediately(node *raft.Raft) error {
	servers := r.Servers()
	voters := 0
	for _, s := range servers {
		if s.Voter {
			voters++
		}
	}
	if electionRank(r.cfg.ID, "", servers) != 0 || voters > 1 && node.LastIndex() != 1 {
		return nil
	}
	return r.forceTimeoutCheck(node)
}

const (
	// slowWrite is the typical write time at which a disk counts as slow.
	slowWrite = 100 * time.Millisecond
	// maxElectionDelay bounds what slow disks add to the election timeout.
	maxElectionDelay = 20 * time.Second
)

// SlowDisk returns the typical time of a log, term or vote write if the disk is slow, and 0 otherwise.
// A starved server cannot tell.
func (r *Replica) SlowDisk() time.Duration {
	if took := r.watchdog.WriteTime(); took >= slowWrite && !r.cfg.OwnDelay.Starved() {
		return took.Round(time.Millisecond)
	}
	return 0
}

// electionTimeout returns how long a candidate waits for votes. The candidate writes its term and its vote, and then
// each voter does the same. With a fixed timeout, every election on slow disks would end before the votes arrive.
func (r *Replica) electionTimeout() time.Duration {
	own := 2 * r.watchdog.WriteTime()
	voters := max(own, time.Duration(r.voteTime.Load()))
	return r.cfg.HeartbeatTimeout + timeoutBump + min(own+voters, maxElectionDelay)
}

// RecordVoteTime records how long a peer took to grant its vote. Its disk may be slower than the local one.
func (r transportHost) RecordVoteTime(took time.Duration) {
	r.voteTime.Store(int64(took))
	r.updateElectionTimeout()
}

// updateElectionTimeout sets raft's timeout for the next election round.
func (r *Replica) updateElectionTimeout() {
	if node := r.raft.Load(); node != nil {
		if err := r.setTimeouts(node, r.cfg.HeartbeatTimeout); err != nil {
			r.log.Warn("cannot change the election timeout", "error", err)
		}
	}
}

func (r *Replica) setTimeouts(node *raft.Raft, heartbeat time.Duration) error {
	rc := node.ReloadableConfig()
	rc.HeartbeatTimeout, rc.ElectionTimeout = heartbeat, r.electionTimeout()
	return node.ReloadConfig(rc)
}

// checkDiskSpeed adjusts the election timeout to recent writes, and warns if the disk is slow.
func (r *Replica) checkDiskSpeed(node *raft.Raft) {
	if leader, _ := node.LeaderWithID(); leader != "" {
		r.voteTime.Store(0)
	}
	r.updateElectionTimeout()
	if took := r.SlowDisk(); took > 0 {
		r.raftLog.Warn("the disk is slow: writes and elections take longer", "dir", r.cfg.Dir, "write_time", took)
	}
}
