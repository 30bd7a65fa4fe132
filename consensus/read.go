package consensus

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"muster/catalog"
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
	if r.AppliedThrough() >= index {
		return nil
	}
	target, err := r.progress.lastFSMIndex(index)
	if err != nil {
		return err
	}
	for r.state.Applied() < target {
		select {
		case <-r.state.Reached(target):
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-r.Failed():
			return fmt.Errorf("%w: %w", errFailed, r.Err())
		case <-r.halted:
			return errUnanswered
		}
	}
	r.progress.markAppliedThrough(index)
	return nil
}

// staleFreshness describes how old the result of a stale read can be.
func (r *Replica) staleFreshness() catalog.Freshness {
	f := catalog.Freshness{KnownLeader: r.Leader() != "", LastContact: r.Age()}
	node := r.raft.Load()
	if node == nil || !r.isEstablishedLeader(node) {
		return f
	}
	// Once the lease has expired, another leader may have been elected and accepted writes.
	if silent := time.Since(r.quorumContact(node, r.leaderTerm.Load())); silent > r.cfg.lease() {
		f.LastContact = silent
	}
	return f
}

// ReadIndex supports reads on other servers. A server that has applied the returned index is as fresh as a Read in the
// same mode on this one, and every server eventually applies that index. It returns 0 for stale reads. It fails with
// Unavailable when Read would.
func (r *Replica) ReadIndex(ctx context.Context, mode catalog.Consistency) (uint64, error) {
	if mode == catalog.Stale {
		return 0, nil
	}
	index, err := r.confirmedCommitIndex(ctx, mode)
	if err == nil {
		index, err = r.progress.lastFSMIndex(index)
	}
	if err != nil {
		return 0, catalog.Errorf(catalog.Unavailable, "%w", err)
	}
	return index, nil
}

// confirmedCommitIndex confirms leadership as the mode requires. It returns an index that covers every write
// acknowledged before the call.
func (r *Replica) confirmedCommitIndex(ctx context.Context, mode catalog.Consistency) (uint64, error) {
	start := time.Now()
	if err := r.awaitLeadership(ctx); err != nil {
		return 0, err
	}
	node := r.raft.Load()
	index, term := r.progress.commitIndex(node), r.leaderTerm.Load()
	since := start
	if mode == catalog.Default && !r.transfers.voidsLease(term) {
		since = start.Add(-r.cfg.lease())
	}
	// Loop, because VerifyLeader also counts responses to messages sent before the call.
	for !r.quorumRespondedSince(node, term, since) {
		if r.leaderTerm.Load() != term {
			return 0, r.notLeaderError()
		}
		if err := r.call(ctx, func(node *raft.Raft) error { return node.VerifyLeader().Error() }); err != nil {
			return 0, fmt.Errorf("leadership not confirmed: %w", err)
		}
	}
	return index, nil
}

// quorumRespondedSince reports whether a quorum has answered messages that this replica sent in term, at or after
// since.
func (r *Replica) quorumRespondedSince(node *raft.Raft, term uint64, since time.Time) bool {
	return !r.quorumContact(node, term).Before(since)
}

// quorumContact returns the latest send time for which a quorum has responded in term. For the only voter it is now.
func (r *Replica) quorumContact(node *raft.Raft, term uint64) time.Time {
	now := time.Now()
	var sent []time.Time
	for _, s := range node.GetConfiguration().Configuration().Servers {
		switch {
		case s.Suffrage != raft.Voter:
		case s.ID == raft.ServerID(r.cfg.ID):
			sent = append(sent, now)
		default:
			sent = append(sent, r.transport.Contacts().LastContact(s.ID, term))
		}
	}
	if len(sent) == 0 {
		return time.Time{}
	}
	slices.SortFunc(sent, func(a, b time.Time) int { return b.Compare(a) })
	return sent[len(sent)/2]
}

// awaitLeadership returns nil once this replica is the established leader. It waits only between election and
// establishment, and otherwise fails immediately.
func (r *Replica) awaitLeadership(ctx context.Context) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if w := r.foreign.Load(); w != nil {
		return w
	}
	node := r.raft.Load()
	if node == nil {
		return errNotStarted
	}
	for {
		_, changed := r.leaderStatus.watch()
		if r.isEstablishedLeader(node) {
			return nil
		}
		if err := r.checkHealthy(); err != nil {
			return err
		}
		switch {
		case node.State() != raft.Leader || r.transfers.isElecting():
			return r.notLeaderError()
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-r.Failed():
			return fmt.Errorf("%w: %w", errFailed, r.Err())
		case <-r.halted:
			return errUnanswered
		}
	}
}

// notLeaderError returns the error for a call that needs the leader.
func (r *Replica) notLeaderError() error {
	if leader := r.Leader(); leader != "" && leader != r.cfg.Address {
		return fmt.Errorf("this server is not the leader; the leader is %s", leader)
	}
	return errors.New("no leader")
}
