package consensus

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"muster/catalog"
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
	node, done, err := r.beginCall()
	if err == nil {
		defer done()
		err = r.transfer(ctx, node, targets)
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

// transfer has three steps, each bounded by about a heartbeat timeout: find an up-to-date target, drain writes, and
// trigger the target's election. Writes continue during the first.
func (r *Replica) transfer(ctx context.Context, node *raft.Raft, targets []Server) error {
	term := node.CurrentTerm()
	target, err := r.awaitTarget(ctx, node, term, targets)
	if err != nil {
		return err
	}
	open, ok := r.gate.close()
	if !ok {
		return errors.New("another transfer is in progress")
	}
	defer open()
	drainCtx, cancel := context.WithTimeoutCause(ctx, r.cfg.HeartbeatTimeout, errors.New("writes in progress did not finish in time"))
	defer cancel()
	to := raft.ServerID(target.ID)
	if err := poll(drainCtx, func() bool { return r.gate.idle() && r.transport.Contacts().MatchIndex(to, term) >= node.LastIndex() }); err != nil {
		return err
	}
	return r.triggerElection(ctx, node, term, to, raft.ServerAddress(target.Address))
}

// awaitTarget returns the first target that answers a message sent from now on and has all current entries.
func (r *Replica) awaitTarget(ctx context.Context, node *raft.Raft, term uint64, targets []Server) (Server, error) {
	start, last := time.Now(), node.LastIndex()
	ctx, cancel := context.WithTimeoutCause(ctx, r.cfg.HeartbeatTimeout, errTargetLags)
	defer cancel()
	var ready *Server
	var why error
	err := poll(ctx, func() bool {
		silent := 0
		for i, s := range targets {
			id := raft.ServerID(s.ID)
			match := r.transport.Contacts().MatchIndex(id, term)
			switch answers := r.transport.Contacts().RespondedSince(id, term, start); {
			case answers && match >= last:
				ready = &targets[i]
				return true
			case answers:
				why = fmt.Errorf("server %s lags by %d log entries, try again when it has caught up", id, last-match)
			case !r.isResponsive(id, term):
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
func (r *Replica) isResponsive(id raft.ServerID, term uint64) bool {
	return r.transport.Contacts().Silence(id, term) <= r.cfg.HeartbeatTimeout
}

// triggerElection tells the target to start an election, and waits until this replica has lost leadership.
func (r *Replica) triggerElection(ctx context.Context, node *raft.Raft, term uint64, to raft.ServerID, address raft.ServerAddress) error {
	// The target's election ignores the lease, so reads must stop relying on it.
	r.transfers.Add(1)
	r.refreshLeaderStatus()
	defer r.refreshLeaderStatus()
	defer r.transfers.Add(-1)
	sent := r.transport.RequestElection(to, address)
	ctx, cancel := context.WithTimeoutCause(ctx, r.electionTimeout(), fmt.Errorf("server %s did not take over in time", to))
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
	r.leaseVoidTerm.Store(term) // the target may have got the message, and can start its election at any time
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

// writeGate blocks writes during a leadership transfer, so that the target can get every entry. The zero value is open.
type writeGate struct {
	mu       sync.Mutex
	inFlight int           // writes in progress
	reopened chan struct{} // closed when the gate reopens; nil while it is open
}

// close closes the gate until open is called. ok is false if it is already closed.
func (g *writeGate) close() (open func(), ok bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.reopened != nil {
		return nil, false
	}
	g.reopened = make(chan struct{})
	return func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		close(g.reopened)
		g.reopened = nil
	}, true
}

// wait blocks until the gate is open or ctx ends.
func (g *writeGate) wait(ctx context.Context) error {
	g.mu.Lock()
	shut := g.reopened
	g.mu.Unlock()
	if shut == nil {
		return nil
	}
	select {
	case <-shut:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// enter admits a write unless the gate is closed. The caller calls leave when the write is done.
func (g *writeGate) enter() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.reopened != nil {
		return false
	}
	g.inFlight++
	return true
}

func (g *writeGate) leave() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.inFlight--
}

// idle reports whether no write is in progress.
func (g *writeGate) idle() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.inFlight == 0
}

// write is like call, for calls that append to the log. It waits for a leadership transfer to end.
func (r *Replica) write(ctx context.Context, ask func(*raft.Raft) error) error {
	if err := r.gate.wait(ctx); err != nil {
		return fmt.Errorf("%w: %w", raft.ErrLeadershipTransferInProgress, err)
	}
	return r.call(ctx, func(node *raft.Raft) error {
		if !r.gate.enter() { // closed since the wait above
			return raft.ErrLeadershipTransferInProgress
		}
		defer r.gate.leave()
		return ask(node)
	})
}
