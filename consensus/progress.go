package consensus

import (
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"muster/catalog/state"
	"muster/consensus/logstore"
)

// progress knows how far the state has followed the log, and when it was last current. It is safe for concurrent use.
//
// The state's own index cannot tell that, because raft never passes no-ops and barriers to the FSM. If entry 10 is a
// command and entry 11 the no-op of a new leader, the commit index is 11 and the state stays at 10. Only the log shows
// that nothing is missing. The state is then *applied through* 11.
type progress struct {
	state *state.State
	store *logstore.Store
	log   *slog.Logger

	// changed is signaled when checkReady or resolvePendingCommit may have work.
	changed chan struct{}

	replayed     atomic.Bool // the state was loaded from disk at startup
	ready        atomic.Bool
	readyIndex   atomic.Uint64 // the first commit index received from a leader, or 0
	leaderCommit atomic.Uint64 // the latest one
	appliedMark  atomic.Uint64 // see markAppliedThrough

	freshness          freshnessTracker
	currentBeforeStart time.Time // see [Replica.CurrentBeforeStart]
}

func newProgress(st *state.State, store *logstore.Store, log *slog.Logger) *progress {
	return &progress{state: st, store: store, log: log, changed: make(chan struct{}, 1)}
}

// start sets the time at which the state from the disk was last current. It is zero if that is unknown.
func (p *progress) start(current time.Time) {
	p.freshness.start(current)
	p.currentBeforeStart = current
}

// markReplayed records that the disk had a state which the cluster once had.
func (p *progress) markReplayed() { p.replayed.Store(true) }

// markReady records that the state has caught up. That never ends.
func (p *progress) markReady() { p.ready.Store(true) }

func (p *progress) isReady() bool { return p.ready.Load() }

func (p *progress) isLoaded() bool { return p.ready.Load() || p.replayed.Load() }

// commitIndex returns raft's commit index, limited to what is on the local disk.
func (p *progress) commitIndex(node *raft.Raft) uint64 {
	return p.store.ClampCommit(node.CommitIndex())
}

// leaderCommitIndex returns the latest commit index received from a leader, or 0.
func (p *progress) leaderCommitIndex() uint64 { return p.leaderCommit.Load() }

// appliedThrough returns a committed index up to which the state has all entries. The state may have more.
func (p *progress) appliedThrough() uint64 { return max(p.state.Applied(), p.appliedMark.Load()) }

// markAppliedThrough records that the state has all entries up to a committed index. The mark never goes back.
func (p *progress) markAppliedThrough(index uint64) {
	for {
		old := p.appliedMark.Load()
		if old >= index || p.appliedMark.CompareAndSwap(old, index) {
			return
		}
	}
}

// lastFSMIndex returns the index of the last entry at or below a committed index that raft passes to the FSM. If all
// such entries are applied, it returns the state's index.
func (p *progress) lastFSMIndex(index uint64) (uint64, error) {
	applied := p.appliedThrough()

	for ; index > applied; index-- {
		var l raft.Log
		err := p.store.Backend().Log.GetLog(index, &l)
		if errors.Is(err, raft.ErrLogNotFound) {
			break // compacted, so the state already has it
		}
		if err != nil {
			return 0, fmt.Errorf("read log entry %d: %w", index, err)
		}

		if reachesFSM(&l) {
			return index, nil
		}
	}

	return p.state.Applied(), nil
}

// observeCommit records a commit index just received from a leader. It does not block.
func (p *progress) observeCommit(commit uint64) {
	p.leaderCommit.Store(commit)

	current := p.freshness.observeCommit(commit, p.appliedThrough())
	if current && p.isReady() {
		return
	}

	p.readyIndex.CompareAndSwap(0, commit)
	select {
	case p.changed <- struct{}{}:
	default:
	}
}

// checkReady marks a follower as ready once it has applied the first commit index that it got from a leader. Its own
// commit index is no measure, because that advances batch by batch while it catches up.
func (p *progress) checkReady(node *raft.Raft) {
	goal := p.readyIndex.Load()
	if goal == 0 || p.isReady() || !p.raftHasReached(node, goal) {
		return
	}

	target, err := p.lastFSMIndex(goal)
	if err != nil {
		p.log.Warn("cannot check whether this server has caught up", "index", goal, "error", err)
		return
	}
	if p.state.Applied() < target {
		return
	}

	p.markAppliedThrough(goal)
	p.freshness.advance(goal)
	p.markReady()
	p.log.Info("caught up with the leader's commit index", "index", goal)
}

// resolveDelay is how long the state may lag behind the leader's commit index before resolvePendingCommit reads the
// log.
const resolveDelay = 20 * time.Millisecond

// resolvePendingCommit marks the state as current if the only committed entries that it lacks are no-ops and barriers.
func (p *progress) resolvePendingCommit(node *raft.Raft) {
	commit, reportedAt := p.freshness.pending()
	if commit == 0 || time.Since(reportedAt) < resolveDelay || !p.raftHasReached(node, commit) {
		return
	}

	last, err := p.lastFSMIndex(commit)
	if err != nil || p.state.Applied() < last {
		return
	}

	p.markAppliedThrough(commit)
	p.freshness.advance(commit)
}

// raftHasReached reports whether this server has the committed entries up to an index, in its log or in a snapshot.
func (p *progress) raftHasReached(node *raft.Raft, index uint64) bool {
	return max(p.commitIndex(node), node.AppliedIndex()) >= index
}

// behind returns how many known committed entries the state lacks. Trailing no-ops and barriers do not count.
func (p *progress) behind(node *raft.Raft) uint64 {
	goal := max(p.leaderCommitIndex(), p.commitIndex(node))
	if goal <= node.LastIndex() {
		if seen, err := p.lastFSMIndex(goal); err == nil {
			goal = seen
		}
	}

	applied := p.state.Applied()
	return max(goal, applied) - applied
}

// markCurrent records that the state was current at a time.
func (p *progress) markCurrent(at time.Time) { p.freshness.markCurrent(at) }

// age returns how long ago the state was last current, on a server that does not lead.
func (p *progress) age() time.Duration {
	p.freshness.advance(p.appliedThrough())
	return p.freshness.age()
}

// currentAt returns when that was, by the wall clock. It is zero if that is unknown.
func (p *progress) currentAt() time.Time {
	p.freshness.advance(p.appliedThrough())
	return p.freshness.currentAt()
}
