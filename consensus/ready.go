package consensus

import (
	"errors"

	"github.com/hashicorp/raft"
)

// Ready reports whether the state has been loaded: it holds what was committed when
// this replica first led, or first heard from a leader. Only a quarantine ends that.
func (r *Replica) Ready() bool { return r.ready.Load() && r.Quarantined() == nil }

// Loaded reports whether the state is one that the cluster once had: this replica is
// ready, or it applied at its start what it knew to be committed. Other states must not be shown.
func (r *Replica) Loaded() bool { return r.ready.Load() || r.recalled.Load() }

var errNotLoaded = errors.New("the catalog is still being loaded, try again")

// heard records the commit index in each message of a leader, before raft acts on it.
func (r *Replica) heard(req *raft.AppendEntriesRequest) {
	commit := req.LeaderCommitIndex
	if commit == 0 {
		return
	}
	r.told.Store(commit)
	r.ballot.superseded.Store(false)
	r.ballot.require(string(req.ID), position{commit, req.Term})
	if r.currency.heard(commit, r.held()) && r.ready.Load() {
		return
	}
	r.goal.CompareAndSwap(0, commit)
	select {
	case r.progress <- struct{}{}:
	default:
	}
}

// catchUp makes a follower ready once it has what the first message called for. A
// server that is new, or was away for long, gets that piece by piece: its own commit
// index says only how far it has come.
func (r *Replica) catchUp(m *raft.Raft) {
	goal := r.goal.Load()
	if goal == 0 || r.ready.Load() || max(r.commitIndex(m), m.AppliedIndex()) < goal {
		return
	}
	target, err := r.lastSeenByState(goal)
	if err != nil {
		r.log.Warn("cannot tell whether the state is complete", "index", goal, "error", err)
		return
	}
	if r.state.Applied() >= target {
		r.settle(goal)
		r.currency.reached(goal)
		r.ready.Store(true)
		r.log.Info("state is complete up to what was committed at the start", "index", goal)
	}
}
