package consensus

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"muster/catalog"
	"muster/consensus/raftnet"
)

// TransferLeadership transfers leadership to the voter with the given ID, or to the first up-to-date voter if id is
// empty. It returns once this replica is no longer the leader. Writes wait meanwhile, for at most two heartbeat
// timeouts.
//
// It fails with NotFound for an unknown ID and with Conflict for a server that cannot become leader. It fails with
// Unavailable if this replica is not the leader, or if the target is unreachable, lags or does not take over in time. A
// leader then stays leader.
//
// Raft's own LeadershipTransfer is not used. It waits without limit for the target's replication goroutine, and raft
// refuses all writes meanwhile.
func (r *Replica) TransferLeadership(ctx context.Context, id string) error {
	if err := r.requireLeader(ctx); err != nil {
		return err
	}
	targets, err := r.transferTargets(id)
	if err != nil {
		return err
	}
	node, done, err := r.raft.beginCall(r.checkHealthy)
	if err == nil {
		defer done()
		err = r.transfers.run(ctx, node, targets)
	}
	if err != nil {
		return catalog.Errorf(catalog.Unavailable, "leadership not handed over: %w", err)
	}
	return nil
}

// transferTargets returns the server with the given ID, or all other voters if id is empty.
func (r *Replica) transferTargets(id string) ([]Server, error) {
	var all []Server
	for _, s := range r.Servers() {
		switch {
		case id == "" && s.Voter && s.ID != r.cfg.ID:
			all = append(all, s)
		case id == "" || s.ID != id:
		case id == r.cfg.ID:
			return nil, catalog.Errorf(catalog.Conflict, "server %s is already the leader", id)
		case !s.Voter:
			return nil, catalog.Errorf(catalog.Conflict, "server %s has no vote and cannot become leader", id)
		default:
			return []Server{s}, nil
		}
	}
	switch {
	case id != "":
		return nil, catalog.Errorf(catalog.NotFound, "no server %s in the raft configuration", id)
	case len(all) == 0:
		return nil, catalog.Errorf(catalog.Conflict, "there is no other voter to transfer leadership to")
	}
	return all, nil
}

// transferrer hands leadership to another voter. Reads and writes ask it what a transfer forbids. It is safe for
// concurrent use.
type transferrer struct {
	transport       *raftnet.Transport // nil before Start
	heartbeat       time.Duration      // the heartbeat timeout
	electionTimeout func() time.Duration
	// changed is called after the result of isElecting may have changed.
	changed func()

	gate          writeGate     // every write passes it
	elections     atomic.Int32  // transfers whose target has been told to start an election
	leaseVoidTerm atomic.Uint64 // the last term in which one of those failed
}

// isElecting reports whether a target is running its election. This server must not act as the leader meanwhile.
func (t *transferrer) isElecting() bool { return t.elections.Load() > 0 }

// voidsLease reports whether reads must do without the lease in a term.
//
// The lease relies on followers that refuse their vote while they hear a leader. They make an exception for the target of
// a transfer. If s1 asks s2 to take over and gives up waiting, s2 may still get the request later, win at once, and accept
// a write. s1 would then answer without that write until its lease ends.
func (t *transferrer) voidsLease(term uint64) bool { return t.leaseVoidTerm.Load() == term }

// run has three steps, each bounded by about a heartbeat timeout: find an up-to-date target, drain writes, and trigger
// the target's election. Writes continue during the first.
func (t *transferrer) run(ctx context.Context, node *raft.Raft, targets []Server) error {
	term := node.CurrentTerm()
	target, err := t.awaitTarget(ctx, node, term, targets)
	if err != nil {
		return err
	}
	to := raft.ServerID(target.ID)

	open, ok := t.gate.close()
	if !ok {
		return errors.New("another transfer is in progress")
	}
	defer open()

	drainCtx, cancel := context.WithTimeoutCause(ctx, t.heartbeat, errors.New("writes in progress did not finish in time"))
	defer cancel()
	drained := func() bool { return t.gate.idle() && t.transport.Contacts().MatchIndex(to, term) >= node.LastIndex() }
	if err := poll(drainCtx, drained); err != nil {
		return err
	}

	return t.triggerElection(ctx, node, term, to, raft.ServerAddress(target.Address))
}

// awaitTarget returns the first target that answers a message sent from now on and has all current entries.
func (t *transferrer) awaitTarget(ctx context.Context, node *raft.Raft, term uint64, targets []Server) (Server, error) {
	start := time.Now()
	last := node.LastIndex()
	ctx, cancel := context.WithTimeoutCause(ctx, t.heartbeat, errTargetLags)
	defer cancel()

	var ready *Server
	var why error
	err := poll(ctx, func() bool {
		silent := 0
		for i, s := range targets {
			id := raft.ServerID(s.ID)
			match := t.transport.Contacts().MatchIndex(id, term)
			switch answers := t.transport.Contacts().RespondedSince(id, term, start); {
			case answers && match >= last:
				ready = &targets[i]
				return true
			case answers:
				why = fmt.Errorf("server %s lags by %d log entries, try again when it has caught up", id, last-match)
			case !t.isResponsive(id, term):
				silent++
			}
		}
		return silent == len(targets)
	})

	switch {
	case ready != nil:
		return *ready, nil
	case err != nil && !errors.Is(err, errTargetLags):
		return Server{}, err
	case why != nil:
		return Server{}, why
	case len(targets) == 1:
		return Server{}, fmt.Errorf("server %s does not answer", targets[0].ID)
	}
	return Server{}, errors.New("no other server answers")
}

// errTargetLags ends the wait for a target that does not catch up.
var errTargetLags = errors.New("the target lags behind")

// isResponsive reports whether a follower has answered a message sent within the last heartbeat timeout.
func (t *transferrer) isResponsive(id raft.ServerID, term uint64) bool {
	return t.transport.Contacts().Silence(id, term) <= t.heartbeat
}

// triggerElection tells the target to start an election, and waits until this replica has lost leadership.
func (t *transferrer) triggerElection(ctx context.Context, node *raft.Raft, term uint64, to raft.ServerID, address raft.ServerAddress) error {
	// The target's election ignores the lease, so reads must stop relying on it.
	t.elections.Add(1)
	t.changed()
	defer t.changed()
	defer t.elections.Add(-1)

	sent := t.transport.RequestElection(to, address)
	ctx, cancel := context.WithTimeoutCause(ctx, t.electionTimeout(), fmt.Errorf("server %s did not take over in time", to))
	defer cancel()

	var refusal error
	err := poll(ctx, func() bool {
		select {
		case refusal = <-sent:
		default:
		}
		return refusal != nil || node.State() != raft.Leader || node.CurrentTerm() != term
	})
	if node.State() != raft.Leader || node.CurrentTerm() != term {
		return nil
	}

	t.leaseVoidTerm.Store(term) // the target may have got the message, and can start its election at any time
	if refusal != nil {
		return fmt.Errorf("server %s: %w", to, refusal)
	}
	return err
}

// pollInterval is how often a transfer checks its progress.
const pollInterval = 2 * time.Millisecond

// poll waits until ready returns true or ctx ends.
func poll(ctx context.Context, ready func() bool) error {
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	for !ready() {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}
