package rpc

import (
	"context"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
)

// apply commits a command, and returns the part of the result that the caller may read.
func (s *Server) apply(q *request) reply {
	c, err := command.Decode(q.body)
	if err != nil {
		return refuse(catalog.Errorf(catalog.Invalid, "%w", err))
	}
	if err := s.validate(q.ctx, c); err != nil {
		return refuse(err)
	}
	if follower, leader := s.notLeader(); follower {
		return s.redirect(q, leader)
	}
	if s.cfg.Access != nil { // checked on the leader, which has the newest tokens and rows
		if _, is := command.Parts(c)[0].(*command.SetPreparedQuery); is {
			s.cfg.Access.queryQuota.Lock()
			defer s.cfg.Access.queryQuota.Unlock()
		}
		if err := s.cfg.Access.Permit(q.ctx, c); err != nil {
			return refuse(err)
		}
	}
	answer := replyTo(s.execute(q.ctx, c))
	if answer.Effect == effectNone {
		// Leadership may just have moved. Save the caller a round trip.
		answer.Leader, _ = s.cfg.Member.LeaderWatch()
	}
	if answer.Effect == effectFinal || answer.Effect == effectTooLate {
		answer.Index = s.cfg.State().Applied() // at least the command's index, so that a retry is not too late again
	}
	return answer
}

// validate refuses commands that no agent may send, whatever its token.
func (s *Server) validate(ctx context.Context, c command.Command) error {
	if err := command.WithinRequestLimits(c); err != nil {
		return err
	}
	for _, part := range command.Parts(c) {
		change, isACL := part.(*command.ChangeACL)
		switch {
		case isACL && s.cfg.Access == nil: // the token would become valid when ACLs are turned on
			return catalog.Errorf(catalog.Denied, "%w", acl.ErrDisabled)
		case isACL && change.Checked:
			return catalog.Errorf(catalog.Denied, "only servers may mark an ACL change as checked")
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
			return command.Result{}, effectNone.err(err.Error())
		}
		return s.visible(ctx).ReadTxn(txn)
	}
	res, err := s.cfg.Member.Apply(ctx, c)
	if err != nil || len(res.Data) == 0 {
		return res, err
	}
	// This is not only for transactions: a repeated Once returns the result of its first command.
	return s.visible(ctx).FilterResult(res)
}
