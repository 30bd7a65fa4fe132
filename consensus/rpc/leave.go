package rpc

import (
	"context"
	"errors"
	"net/url"

	"muster/catalog"
)

// pathLeave asks the leader to remove a leaving server from raft.
const pathLeave = "/rpc/leave"

// LeaveStep is what a leaving server asks of the leader. The steps run in the order of the constants.
type LeaveStep string

const (
	LeaveAsk  LeaveStep = "ask"  // check whether it may leave, without a change
	LeaveVote LeaveStep = "vote" // demote it, and do not promote it again
	LeaveRaft LeaveStep = "raft" // remove it; it has served its last client
)

// ErrOldServer means that the other server runs an older version, which does not support the request.
var ErrOldServer = errors.New("the leader runs an older version that does not support this request")

func (s *Server) leave(q *request) reply {
	if follower, leader := s.notLeader(); follower {
		return reply{Effect: effectNotLeader, Leader: leader}
	}
	params := q.URL.Query()
	return reply{outcome: outcomeOf(true, s.cfg.Leave(q.ctx, params.Get("id"), LeaveStep(params.Get("step"))))}
}

// Leave asks the leader to run one step for the leaving server with a node ID. A Conflict says why the server must
// stay. The error is Unavailable while there is no leader, and ErrOldServer if the leader does not support the request.
func (f *Forwarder) Leave(ctx context.Context, id string, step LeaveStep) error {
	leader := f.Leader()
	if leader == "" {
		return catalog.Errorf(catalog.Unavailable, "%w", errNoLeader)
	}
	r, _, err := f.callLeader(ctx, leader, query{path: pathLeave, params: url.Values{"id": {id}, "step": {string(step)}}})
	switch {
	case errors.Is(err, ErrOldServer):
		return err
	case err != nil:
		return catalog.Errorf(catalog.Unavailable, "%w", err)
	case r.Effect == effectNotLeader:
		return catalog.Errorf(catalog.Unavailable, "%s is not the leader", leader)
	}
	return r.outcome.err()
}
