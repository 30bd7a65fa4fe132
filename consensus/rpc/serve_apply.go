package rpc

import (
	"context"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
)

// apply commits a command, and returns the part of the result that the caller may read.
func (s *Server) apply(q *question) reply {
	c, err := command.Decode(q.body)
	if err != nil {
		return refuse(catalog.Errorf(catalog.Invalid, "%w", err))
	}
	if err := s.screen(q.ctx, c); err != nil {
		return refuse(err)
	}
	if away, leader := s.away(); away {
		return s.elsewhere(q, leader)
	}
	if s.cfg.Access != nil { // here, because the leader has the newest tokens and rows
		if _, is := command.Parts(c)[0].(*command.SetPreparedQuery); is {
			s.cfg.Access.queryQuota.Lock()
			defer s.cfg.Access.queryQuota.Unlock()
		}
		if err := s.cfg.Access.Permit(q.ctx, c); err != nil {
			return refuse(err)
		}
	}
	answer := replyTo(s.execute(q.ctx, c))
	if answer.Effect == nothing {
		// Leadership may just have gone; the asker need not find out by himself to whom.
		answer.Leader, _ = s.cfg.Member.LeaderWatch()
	}
	if answer.Effect == settled || answer.Effect == late {
		answer.Index = s.cfg.State().Applied() // at or behind the command, so that who was late is not so again
	}
	return answer
}

// screen refuses commands that no agent sends, whatever the token is.
func (s *Server) screen(ctx context.Context, c command.Command) error {
	if err := command.WithinRequestLimits(c); err != nil {
		return err
	}
	for _, part := range command.Parts(c) {
		change, isACL := part.(*command.ChangeACL)
		switch {
		case isACL && s.cfg.Access == nil: // it would leave a token behind for the day when ACLs are turned on
			return catalog.Errorf(catalog.Denied, "%w", acl.ErrDisabled)
		case isACL && change.Checked:
			return catalog.Errorf(catalog.Denied, "only servers say that a change of ACLs is checked")
		case command.LeaderOnly(part) && !peerOf(ctx).MaySpeakRaft():
			return errServersOnly
		}
	}
	return nil
}

// execute commits a command. A transaction that only reads gets a consistent read instead of a raft entry.
func (s *Server) execute(ctx context.Context, c command.Command) (command.Result, error) {
	if txn, is := command.Parts(c)[0].(*command.Txn); is && txn.ReadOnly() {
		if _, err := s.cfg.Member.Read(ctx, catalog.Consistent); err != nil {
			return command.Result{}, nothing.err(err.Error())
		}
		return s.visible(ctx).ReadTxn(txn)
	}
	res, err := s.cfg.Member.Apply(ctx, c)
	if err != nil || len(res.Data) == 0 {
		return res, err
	}
	// Not only for transactions: a repeated Once returns the result of its first command.
	return s.visible(ctx).FilterResult(res)
}
