package consensus

import (
	"time"

	"github.com/hashicorp/raft"
)

const (
	// slowWrite is the usual time of a write from which a disk counts as slow.
	slowWrite = 100 * time.Millisecond
	// maxElectionDelay bounds what slow disks add to the election timeout.
	maxElectionDelay = 20 * time.Second
)

// SlowDisk returns how long a write of the log, a term or a vote usually takes, if that is slow; otherwise 0.
func (r *Replica) SlowDisk() time.Duration {
	if took := r.watchdog.writeTime(); took >= slowWrite {
		return took.Round(time.Millisecond)
	}
	return 0
}

// electionTimeout returns how long a candidate waits for votes. It writes its term and its own vote, and then each voter
// does the same. A shorter timeout would end every election before the votes arrive.
func (r *Replica) electionTimeout() time.Duration {
	own := 2 * r.watchdog.writeTime()
	voters := max(own, time.Duration(r.voteTime.Load()))
	return r.cfg.HeartbeatTimeout + kick + min(own+voters, maxElectionDelay)
}

// voted records how long another server took to grant its vote. Its disk may be slower than this one.
func (r *Replica) voted(took time.Duration) {
	r.voteTime.Store(int64(took))
	r.adaptElection()
}

// adaptElection sets raft's timeout for the next round of an election.
func (r *Replica) adaptElection() {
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

// watchDisk warns of a slow disk, and keeps the election timeout in line with the latest writes.
func (r *Replica) watchDisk(m *raft.Raft) {
	if leader, _ := m.LeaderWithID(); leader != "" {
		r.voteTime.Store(0)
	}
	r.adaptElection()
	if took := r.SlowDisk(); took > 0 {
		r.hc.Warn("the disk is slow: writes and elections take longer", "dir", r.cfg.Dir, "write_time", took)
	}
}
