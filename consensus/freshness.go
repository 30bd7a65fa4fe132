package consensus

import (
	"cmp"
	"errors"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"muster/consensus/logstore"
)

// Ready reports whether the state holds everything that was committed when this replica first became leader or first
// heard from one. Only [Diverged] makes it false again.
func (r *Replica) Ready() bool { return r.progress.isReady() && r.Diverged() == nil }

// Loaded reports whether the state is one that the cluster once had: the replica is ready, or it replayed its committed
// entries at startup. Any other state must not be served.
func (r *Replica) Loaded() bool { return r.progress.isLoaded() }

var errNotLoaded = errors.New("the catalog is still being loaded, try again")

// AppliedThrough returns a committed index up to which the state holds all entries. The state may hold more.
func (r *Replica) AppliedThrough() uint64 { return r.progress.appliedThrough() }

// ObserveAppendEntries records the commit index in a leader's request before raft handles it.
func (r transportHost) ObserveAppendEntries(req *raft.AppendEntriesRequest) {
	commit := req.LeaderCommitIndex
	if commit == 0 {
		return
	}

	r.votes.leftBehind.Store(false)
	r.votes.require(string(req.ID), logstore.Position{Index: commit, Term: req.Term})
	r.progress.observeCommit(commit)
}

// freshnessTracker records when the state was last current, meaning that it held every entry committed at that time.
// Contact with the leader does not prove that: a follower that is catching up hears from the leader constantly, yet its
// state can be hours old.
type freshnessTracker struct {
	mu          sync.Mutex
	last        time.Time // last time it was current in this process; zero if never
	beforeStart time.Time // the same for the previous process, by the wall clock; zero if unknown
	started     time.Time

	// A pendingCommit index that the leader reported, and when. Once the state reaches that index, it counts as current at
	// that time.
	pendingCommit uint64
	pendingAt     time.Time
}

// start sets the time at which the state loaded from disk was last current.
func (c *freshnessTracker) start(before time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.beforeStart, c.started = before.Round(0), time.Now()
}

// markCurrent records that the state was current at the given time.
func (c *freshnessTracker) markCurrent(at time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if at.After(c.last) {
		c.last = at
	}
}

// observeCommit records a commit index just received from the leader and reports whether the state is current. The
// state holds all entries up to held.
func (c *freshnessTracker) observeCommit(commit, held uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.advanceLocked(held)
	now := time.Now()
	if held >= commit {
		c.last = now
		return true
	}
	if c.pendingAt.IsZero() { // keep an earlier target, which is reached sooner
		c.pendingCommit, c.pendingAt = commit, now
	}
	return false
}

// pending returns the commit index that the state has yet to reach, or 0, and when the leader reported it.
func (c *freshnessTracker) pending() (commit uint64, reportedAt time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.pendingCommit, c.pendingAt
}

// advance records that the state holds all entries up to held.
func (c *freshnessTracker) advance(held uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.advanceLocked(held)
}

func (c *freshnessTracker) advanceLocked(held uint64) {
	if c.pendingAt.IsZero() || held < c.pendingCommit {
		return
	}
	if c.pendingAt.After(c.last) {
		c.last = c.pendingAt
	}
	c.pendingCommit, c.pendingAt = 0, time.Time{}
}

// currentAt returns the wall-clock time at which the state was last current, or zero if that is unknown.
func (c *freshnessTracker) currentAt() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.last.IsZero() {
		return c.beforeStart
	}
	return c.last.Round(0)
}

// age returns how long ago the state was last current. Time before this process started is measured by the wall clock,
// because the machine may have been off. If the clock was set back, age is the time since the start.
func (c *freshnessTracker) age() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.last.IsZero() {
		return time.Since(c.last)
	}
	since := time.Since(c.started)
	if c.beforeStart.IsZero() {
		return since
	}
	return max(since, time.Now().Round(0).Sub(c.beforeStart))
}

// Age returns how long ago the state was last known to be current, across restarts. It is 0 on the leader.
func (r *Replica) Age() time.Duration {
	if node := r.raft.Load(); node != nil && r.isEstablishedLeader(node) {
		return 0
	}
	return r.progress.age()
}

// currentAt returns the wall-clock time at which the state was last known to be current, or zero. A leader subtracts a
// heartbeat timeout, because it can have been partitioned and replaced for that long without noticing.
func (r *Replica) currentAt() time.Time {
	if node := r.raft.Load(); node != nil && r.isEstablishedLeader(node) {
		return time.Now().Round(0).Add(-r.cfg.HeartbeatTimeout)
	}
	return r.progress.currentAt()
}

// clearLeaderTerm ends this replica's established leadership. Its state was current until its last contact with a
// quorum.
func (r *Replica) clearLeaderTerm(node *raft.Raft) {
	if term := r.leaderTerm.Swap(0); term > 0 {
		r.progress.markCurrent(r.quorumContact(node, term))
	}
}

// snapshotTime parses the creation time from a snapshot ID (term-index-milliseconds). It returns zero for other IDs.
func snapshotTime(id string) time.Time {
	_, text, _ := strings.Cut(id, "-")
	_, text, _ = strings.Cut(text, "-")
	ms, err := strconv.ParseInt(cmp.Or(text, "0"), 10, 64)
	if err != nil || ms <= 0 {
		return time.Time{}
	}
	return time.UnixMilli(ms)
}
