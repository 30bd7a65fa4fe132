package rpc

import (
	"context"

	"muster/catalog"
)

// redirect answers a request that needs the leader, on a server that does not lead. It names the leader, or relays the
// request if the caller asked for that.
func (s *Server) redirect(q *request, leader string) reply {
	params := q.URL.Query()
	if leader == "" || s.cfg.Relay == nil || params.Get(relayParam) == "" {
		return reply{Effect: effectNotLeader, Leader: leader}
	}
	params.Del(relayParam)
	s.cfg.Metrics.Relayed()
	return s.cfg.Relay().relay(q.ctx, leader, query{path: q.URL.Path, params: params, body: q.body})
}

// relay sends another agent's request to the leader, without retries.
func (f *Forwarder) relay(ctx context.Context, leader string, q query) reply {
	r, sent, err := f.callUntilDeposed(ctx, leader, q)
	if err == nil {
		return r
	}
	eff := effectNone
	if sent {
		eff = effectUnknown
	}
	return reply{Effect: eff, outcome: outcomeOf(false, catalog.Errorf(catalog.Unavailable, "%w", err))}
}
