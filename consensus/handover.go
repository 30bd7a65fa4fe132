package consensus

import (
	"context"
	"errors"
	"fmt"
	"time"

	"muster/catalog"

	"github.com/hashicorp/raft"
)

// TransferLeadership hands leadership to another server that has a vote, with an empty id to
// the first that is up to date, and returns when this replica no longer leads. Writes wait
// meanwhile, for a heartbeat timeout or two at most. The error is NotFound for an unknown id, Conflict for a server that
// cannot lead, and Unavailable when this replica does not lead, or the other one does not answer, lags, or did not
// take over in time. Then this replica continues to lead.
//
// Raft has such a call, too. It is not used: it waits without limit for the goroutine that
// sends entries to the other server, and raft refuses all writes meanwhile.
func (r *Replica) TransferLeadership(ctx context.Context, id string) error {
	if err := r.mustLead(ctx); err != nil {
		return err
	}
	heirs, err := r.heirs(id)
	if err != nil {
		return err
	}
	m, done, err := r.enter()
	if err == nil {
		defer done()
		err = r.handOver(ctx, m, heirs)
	}
	if err != nil {
		return catalog.Errorf(catalog.Unavailable, "leadership not handed over: %w", err)
	}
	return nil
}

// heirs returns the server to hand over to; all that could lead if id is empty.
func (r *Replica) heirs(id string) ([]Server, error) {
	var all []Server
	for _, s := range r.Servers() {
		switch {
		case id == "" && s.Voter && s.ID != r.cfg.ID:
			all = append(all, s)
		case id == "" || s.ID != id:
		case id == r.cfg.ID:
			return nil, catalog.Errorf(catalog.Conflict, "server %s leads already", id)
		case !s.Voter:
			return nil, catalog.Errorf(catalog.Conflict, "server %s has no vote and cannot lead", id)
		default:
			return []Server{s}, nil
		}
	}
	switch {
	case id != "":
		return nil, catalog.Errorf(catalog.NotFound, "no server %s in the raft configuration", id)
	case len(all) == 0:
		return nil, catalog.Errorf(catalog.Conflict, "there is no other server that could lead")
	}
	return all, nil
}

// handOver makes another server the leader in three steps, each bounded by a heartbeat
// timeout. Writes go on during the first.
func (r *Replica) handOver(ctx context.Context, m *raft.Raft, heirs []Server) error {
	term := m.CurrentTerm()
	heir, err := r.prepare(ctx, m, term, heirs)
	if err != nil {
		return err
	}
	open, ok := r.gate.close()
	if !ok {
		return errors.New("it is being handed over already")
	}
	defer open()
	calm, cancel := context.WithTimeoutCause(ctx, r.cfg.HeartbeatTimeout, errors.New("writes under way did not end in time"))
	defer cancel()
	to := raft.ServerID(heir.ID)
	if err := poll(calm, func() bool { return r.gate.idle() && r.wire.contacts.match(to, term) >= m.LastIndex() }); err != nil {
		return err
	}
	return r.handTo(ctx, m, term, to, raft.ServerAddress(heir.Address))
}

// prepare returns the first of some servers that has answered a message sent from now on, and has all entries there are now.
func (r *Replica) prepare(ctx context.Context, m *raft.Raft, term uint64, heirs []Server) (Server, error) {
	began, last := time.Now(), m.LastIndex()
	ctx, cancel := context.WithTimeoutCause(ctx, r.cfg.HeartbeatTimeout, errLags)
	defer cancel()
	var ready *Server
	var why error
	err := poll(ctx, func() bool {
		silent := 0
		for i, s := range heirs {
			id := raft.ServerID(s.ID)
			match := r.wire.contacts.match(id, term)
			switch answers := r.wire.contacts.since(id, term, began); {
			case answers && match >= last:
				ready = &heirs[i]
				return true
			case answers:
				why = fmt.Errorf("server %s lags by %d log entries, try again when it has caught up", id, last-match)
			case !r.answers(id, term):
				silent++
			}
		}
		return silent == len(heirs)
	})
	switch {
	case ready != nil:
		return *ready, nil
	case err != nil && !errors.Is(err, errLags):
		return Server{}, err
	case why != nil:
		return Server{}, why
	case len(heirs) == 1:
		return Server{}, fmt.Errorf("server %s does not answer", heirs[0].ID)
	}
	return Server{}, errors.New("no other server answers")
}

// errLags ends the wait for a server that does not catch up.
var errLags = errors.New("it lags")

// answers reports whether a follower has answered a message that was sent within the last heartbeat timeout.
func (r *Replica) answers(id raft.ServerID, term uint64) bool {
	return r.wire.contacts.silence(id, term) <= r.cfg.HeartbeatTimeout
}

// handTo tells another server to take over and returns when it has.
func (r *Replica) handTo(ctx context.Context, m *raft.Raft, term uint64, to raft.ServerID, address raft.ServerAddress) error {
	// The other server is elected in spite of the lease, so reads may not rely on the lease any more.
	r.handing.Add(1)
	r.look()
	defer r.look()
	defer r.handing.Add(-1)
	told := make(chan error, 1)
	r.wire.work.Go(func() { // a frozen server does not answer for callTime
		told <- r.wire.TimeoutNow(to, address, &raft.TimeoutNowRequest{RPCHeader: r.header()}, &raft.TimeoutNowResponse{})
	})
	ctx, cancel := context.WithTimeoutCause(ctx, r.electionTimeout(), fmt.Errorf("server %s did not take over in time", to))
	defer cancel()
	var refusal error
	err := poll(ctx, func() bool {
		select {
		case refusal = <-told:
		default:
		}
		return refusal != nil || m.State() != raft.Leader || m.CurrentTerm() != term
	})
	if m.State() != raft.Leader || m.CurrentTerm() != term {
		return nil
	}
	r.hasty.Store(term) // the other server may have the message, and stand for election at any time
	if refusal != nil {
		return fmt.Errorf("server %s: %w", to, refusal)
	}
	return err
}

// header is what raft puts before its own messages.
func (r *Replica) header() raft.RPCHeader {
	return raft.RPCHeader{
		ProtocolVersion: raft.ProtocolVersionMax,
		ID:              []byte(r.cfg.ID), Addr: r.wire.EncodePeer(raft.ServerID(r.cfg.ID), r.wire.LocalAddr()),
	}
}

// pollInterval is how often a hand-over looks at raft.
const pollInterval = 2 * time.Millisecond

// poll returns nil when ready, or why ctx ended.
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
