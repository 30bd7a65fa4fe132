package consensus

import (
	"time"

	"github.com/hashicorp/raft"
)

const (
	// slowWrite is the typical write time at which a disk counts as slow.
	slowWrite = 100 * time.Millisecond
	// maxElectionDelay bounds what slow disks add to the election timeout.
	maxElectionDelay = 20 * time.Second
)

// SlowDisk returns the typical time of a log, term or vote write if the disk is slow, and 0 otherwise.
func (r *Replica) SlowDisk() time.Duration {
	if took := r.watchdog.WriteTime(); took >= slowWrite {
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

// recordVoteTime records how long a peer took to grant its vote. Its disk may be slower than the local one.
func (r *Replica) recordVoteTime(took time.Duration) {
	r.voteTime.Store(int64(took))
	r.updateElectionTimeout()
}

// updateElectionTimeout sets raft's timeout for the next election round.
func (r *Replica) updateElectionTimeout() {
	if m := r.raft.Load(); m != nil {
		if err := r.setTimeouts(m, r.cfg.HeartbeatTimeout); err != nil {
			r.log.Warn("cannot change the election timeout", "error", err)
		}
	}
}

func (r *Replica) setTimeouts(m *raft.Raft, heartbeat time.Duration) error {
	rc := m.ReloadableConfig()
	rc.HeartbeatTimeout, rc.ElectionTimeout = heartbeat, r.electionTimeout()
	return m.ReloadConfig(rc)
}

// checkDiskSpeed adjusts the election timeout to recent writes, and warns if the disk is slow.
func (r *Replica) checkDiskSpeed(m *raft.Raft) {
	if leader, _ := m.LeaderWithID(); leader != "" {
		r.voteTime.Store(0)
	}
	r.updateElectionTimeout()
	if took := r.SlowDisk(); took > 0 {
		r.raftLog.Warn("the disk is slow: writes and elections take longer", "dir", r.cfg.Dir, "write_time", took)
	}
}
