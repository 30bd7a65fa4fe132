package rpc

import (
	"context"

	"muster/catalog"
)

// elsewhere answers a question that another server, or none, can answer: with the
// leader's name or, to an agent that asks for it because it does not reach that one, with the leader's answer.
func (s *Server) elsewhere(q *question, leader string) reply {
	params := q.URL.Query()
	if leader == "" || s.cfg.Relay == nil || params.Get(relayParam) == "" {
		return reply{Effect: elsewhere, Leader: leader}
	}
	params.Del(relayParam)
	s.cfg.Metrics.Relayed()
	return s.cfg.Relay().relay(q.ctx, leader, query{path: q.URL.Path, params: params, body: q.body})
}

// relay puts another agent's question to the leader, once.
func (f *Forwarder) relay(ctx context.Context, leader string, q query) reply {
	r, sent, err := f.askOne(ctx, leader, q)
	if err == nil {
		return r
	}
	what := nothing
	if sent {
		what = unknown
	}
	return reply{Effect: what, outcome: outcomeOf(false, catalog.Errorf(catalog.Unavailable, "%w", err))}
}
