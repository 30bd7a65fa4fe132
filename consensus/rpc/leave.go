package rpc

import (
	"context"
	"errors"
	"net/url"

	"muster/catalog"
)

// pathLeave asks the leader to take a server out of raft that wants to leave.
const pathLeave = "/rpc/leave"

// LeaveStep is what a server that leaves wants of the leader. The steps come in this order.
type LeaveStep string

const (
	LeaveAsk  LeaveStep = "ask"  // say whether it may leave; change nothing
	LeaveVote LeaveStep = "vote" // take its vote, and do not take it back
	LeaveRaft LeaveStep = "raft" // remove it: it has answered its last client
)

// ErrOldServer is the error of a question that the other server does not know, because it runs an older version.
var ErrOldServer = errors.New("the leader runs an older version that does not know the question")

func (s *Server) leave(q *question) reply {
	if away, leader := s.away(); away {
		return reply{Effect: elsewhere, Leader: leader}
	}
	params := q.URL.Query()
	return reply{outcome: outcomeOf(true, s.cfg.Leave(q.ctx, params.Get("id"), LeaveStep(params.Get("step"))))}
}

// Leave has the leader do a step for the server with a node ID that leaves. A Conflict
// says why the server must stay. The error is Unavailable while there is no leader, and ErrOldServer when
// the leader does not know the question.
func (f *Forwarder) Leave(ctx context.Context, id string, step LeaveStep) error {
	leader := f.Leader()
	if leader == "" {
		return catalog.Errorf(catalog.Unavailable, "%w", errNoLeader)
	}
	r, _, err := f.ask(ctx, leader, query{path: pathLeave, params: url.Values{"id": {id}, "step": {string(step)}}})
	switch {
	case errors.Is(err, ErrOldServer):
		return err
	case err != nil:
		return catalog.Errorf(catalog.Unavailable, "%w", err)
	case r.Effect == elsewhere:
		return catalog.Errorf(catalog.Unavailable, "%s does not lead", leader)
	}
	return r.outcome.err()
}
