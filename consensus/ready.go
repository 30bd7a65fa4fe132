package consensus

import (
	"errors"

	"github.com/hashicorp/raft"

	"muster/consensus/logstore"
)

// Ready reports whether the state holds everything that was committed when this replica first became leader or first
// heard from one. Only a quarantine makes it false again.
func (r *Replica) Ready() bool { return r.ready.Load() && r.Quarantined() == nil }

// Loaded reports whether the state is one that the cluster once had: the replica is ready, or it replayed its committed
// entries at startup. Any other state must not be served.
func (r *Replica) Loaded() bool { return r.ready.Load() || r.replayed.Load() }

var errNotLoaded = errors.New("the catalog is still being loaded, try again")

// observeAppendEntries records the commit index in a leader's request before raft handles it.
func (r *Replica) observeAppendEntries(req *raft.AppendEntriesRequest) {
	commit := req.LeaderCommitIndex
	if commit == 0 {
		return
	}
	r.leaderCommit.Store(commit)
	r.votes.excluded.Store(false)
	r.votes.require(string(req.ID), logstore.Position{Index: commit, Term: req.Term})
	if r.freshness.observeCommit(commit, r.appliedThrough()) && r.ready.Load() {
		return
	}
	r.readyIndex.CompareAndSwap(0, commit)
	select {
	case r.progress <- struct{}{}:
	default:
	}
}

// checkReady marks a follower as ready once it has applied the first commit index that it got from a leader. Its own
// commit index is no measure, because that advances batch by batch while it catches up.
func (r *Replica) checkReady(m *raft.Raft) {
	goal := r.readyIndex.Load()
	if goal == 0 || r.ready.Load() || max(r.commitIndex(m), m.AppliedIndex()) < goal {
		return
	}
	target, err := r.lastFSMIndex(goal)
	if err != nil {
		r.log.Warn("cannot tell whether the state is complete", "index", goal, "error", err)
		return
	}
	if r.state.Applied() >= target {
		r.markAppliedThrough(goal)
		r.freshness.advance(goal)
		r.ready.Store(true)
		r.log.Info("state is complete up to what was committed at the start", "index", goal)
	}
}
