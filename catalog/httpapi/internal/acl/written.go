package acl

import (
	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/httpapi/internal/endpoint"
	"muster/catalog/state"
)

// snapshotAfterWrite returns a state that contains the change that the request has just committed. current is false if
// this server has no such state, for example because its disk hangs.
//
// That is no reason to fail the request. The change is in force, and the response is the only place where the caller
// learns the ID and the secret of a new token. After an error, the caller or the dispatcher would send the request
// again, and create a second token.
func snapshotAfterWrite(r *endpoint.Request) (snap *state.Snapshot, current bool) {
	if _, err := r.WaitFresh(catalog.Default); err != nil {
		return nil, false
	}
	return r.UnfilteredSnapshot(), true
}

// committed holds the ACL tables after a change.
type committed struct {
	tables acl.Tables
	index  uint64 // a secondary datacenter waits until its copies have reached this index
}

// replay applies a committed change to a copy of the tables that it was made from. This server does not know the
// raft index of the change. So the row's ModifyIndex is 0, and the returned index is the lowest that the change can have.
func replay(before *state.Snapshot, c acl.Change) (committed, error) {
	tables, err := before.ACL().Apply(0, c)
	if err != nil { // the change succeeded at the leader, whose tables were newer
		return committed{}, catalog.Errorf(catalog.Unavailable, "the change was applied, but this server is behind and cannot show the result: %s", err)
	}
	return committed{tables: tables, index: before.ACLIndex() + 1}, nil
}

// changedRow responds with the row that a change has written.
func changedRow(t acl.Tables, c acl.Change) (endpoint.Response, error) {
	var row any = true
	known := true
	switch {
	case c.SetToken != nil:
		var token acl.Token
		token, known = t.Token(c.SetToken.AccessorID)
		row = withoutHash(token)
	case c.SetPolicy != nil:
		row, known = t.Policy(c.SetPolicy.ID)
	case c.SetRole != nil:
		row, known = t.Role(c.SetRole.ID)
	}
	return unlessDeleted(row, known)
}

// changedLoginRow responds with the row that a change has written, or with true after a delete.
func changedLoginRow(snap *state.Snapshot, c *command.ChangeLogins) (endpoint.Response, error) {
	switch {
	case c.SetMethod != nil:
		return unlessDeleted(methodIn(snap)(c.SetMethod.Method.Name))
	case c.SetRule != nil:
		rule := snap.BindingRule(c.SetRule.ID)
		return unlessDeleted(rule, rule != nil)
	}
	return changedRow(snap.ACL(), acl.Change{SetToken: c.Login})
}

// sentLoginRow is like changedLoginRow for a server that has not applied the change yet. The row is the one that the
// request has committed, without the raft index of the change.
func sentLoginRow(before *state.Snapshot, c *command.ChangeLogins) (endpoint.Response, error) {
	switch {
	case c.SetMethod != nil:
		method := c.SetMethod.Method
		method.CreateIndex, method.ModifyIndex = 0, 0
		if old := before.AuthMethod(method.Name); old != nil {
			method.Name, method.CreateIndex = old.Method.Name, old.Method.CreateIndex
		}
		return endpoint.JSON(&method), nil

	case c.SetRule != nil:
		rule := *c.SetRule
		rule.CreateIndex, rule.ModifyIndex = 0, 0
		if old := before.BindingRule(rule.ID); old != nil {
			rule.CreateIndex = old.CreateIndex
		}
		if method := before.AuthMethod(rule.AuthMethod); method != nil {
			rule.AuthMethod = method.Method.Name
		}
		return endpoint.JSON(&rule), nil

	case c.Login != nil:
		change := acl.Change{SetToken: c.Login}
		after, err := replay(before, change)
		if err != nil {
			return endpoint.Response{}, err
		}
		return changedRow(after.tables, change)
	}
	return endpoint.JSON(true), nil
}

// unlessDeleted responds with a row that was just written.
func unlessDeleted[T any](row T, known bool) (endpoint.Response, error) {
	if !known {
		return endpoint.Response{}, catalog.Errorf(catalog.NotFound, "the row was written, but has been deleted since")
	}
	return endpoint.JSON(row), nil
}
