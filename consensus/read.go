package consensus

import (
	"context"
	"errors"
	"fmt"
	"time"

	"muster/catalog"

	"github.com/hashicorp/raft"
)

// Read returns once the state is fresh enough for the given mode. The caller then takes a snapshot of the state.
//
// Stale returns immediately, and fails only if no state is loaded; see [Replica.Loaded]. Default requires leadership
// and a valid lease. Consistent has a quorum confirm leadership after the call starts.
//
// The error is Unavailable if this replica is not the leader, has stopped, or ctx ends.
func (r *Replica) Read(ctx context.Context, mode catalog.Consistency) (catalog.Freshness, error) {
	if mode == catalog.Stale {
		if !r.Loaded() {
			return catalog.Freshness{}, catalog.Errorf(catalog.Unavailable, "%w", errNotLoaded)
		}
		return r.staleFreshness(), nil
	}
	if err := r.awaitFresh(ctx, mode); err != nil {
		return catalog.Freshness{}, catalog.Errorf(catalog.Unavailable, "%w", err)
	}
	return catalog.Freshness{KnownLeader: true}, nil
}

func (r *Replica) awaitFresh(ctx context.Context, mode catalog.Consistency) error {
	index, err := r.confirmedCommitIndex(ctx, mode)
	if err != nil {
		return err
	}
	return r.awaitApplied(ctx, index)
}

// awaitApplied waits until the state holds every command up to a committed index. Raft never passes no-ops and barriers
// to the FSM, so the state's index can stay below the commit index forever. It therefore waits for the last entry that
// does reach the FSM.
func (r *Replica) awaitApplied(ctx context.Context, index uint64) error {
	if r.appliedThrough() >= index {
		return nil
	}
	target, err := r.lastFSMIndex(index)
	if err != nil {
		return err
	}
	for r.state.Applied() < target {
		select {
		case <-r.state.Reached(target):
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-r.failed:
			return fmt.Errorf("%w: %w", errFailed, r.err)
		case <-r.halted:
			return errUnanswered
		}
	}
	r.markAppliedThrough(index)
	return nil
}

// markAppliedThrough records that the state holds all entries up to a committed index.
func (r *Replica) markAppliedThrough(index uint64) {
	for old := r.appliedMark.Load(); old < index && !r.appliedMark.CompareAndSwap(old, index); {
		old = r.appliedMark.Load()
	}
}

// lastFSMIndex returns the index of the last entry at or below a committed index that raft passes to the FSM. If all
// such entries are applied, it returns the state's index.
func (r *Replica) lastFSMIndex(index uint64) (uint64, error) {
	applied := r.appliedThrough()
	for ; index > applied; index-- {
		var l raft.Log
		err := r.store.Backend().Log.GetLog(index, &l)
		if errors.Is(err, raft.ErrLogNotFound) {
			break // compacted, so the state already has it
		}
		if err != nil {
			return 0, fmt.Errorf("read log entry %d: %w", index, err)
		}
		if l.Type == raft.LogCommand || l.Type == raft.LogConfiguration {
			return index, nil
		}
	}
	return r.state.Applied(), nil
}

// staleFreshness describes how old the result of a stale read can be.
func (r *Replica) staleFreshness() catalog.Freshness {
	f := catalog.Freshness{KnownLeader: r.Leader() != "", LastContact: r.Age()}
	m := r.raft.Load()
	if m == nil || !r.isEstablishedLeader(m) {
		return f
	}
	// Once the lease has expired, another leader may have been elected and accepted writes.
	if silent := time.Since(r.quorumContact(m, r.leaderTerm.Load())); silent > r.cfg.lease() {
		f.LastContact = silent
	}
	return f
}
