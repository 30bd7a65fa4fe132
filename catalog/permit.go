package catalog

import (
	"errors"

	"muster/catalog/acl"
)

// authorizer decides what a caller may write. It uses all stored rows, not only those that the caller may read.
type authorizer struct {
	*tables
	acl.Caller
	// older reports whether a node's agent is of a release that removes all checks with the node's token. It may be
	// nil.
	older func(node string) bool
}

// Authorize returns an error if the caller may not commit the command. It requires permissions on the objects both as
// stored in s and as given in the command. The error wraps an [acl.PermissionError], and for a transaction a
// [TxnDeniedError]. The leader and [State] trust the log and do not call it.
func Authorize(c Command, s *Snapshot, who acl.Caller) error { return AuthorizeAgent(c, s, who, nil) }

// AuthorizeAgent is Authorize for a command from an agent. If older reports true for a node, node:write also removes
// the checks of its services. Agents of earlier releases end maintenance that way.
func AuthorizeAgent(c Command, s *Snapshot, who acl.Caller, older func(node string) bool) error {
	err := authorizer{s.tables, who, older}.command(c)
	if _, denial := errors.AsType[*acl.PermissionError](err); denial {
		return Errorf(Denied, "%w", err)
	}
	return err
}

func (p authorizer) command(c Command) error {
	switch c := c.(type) {
	case *Once:
		return p.command(c.Command)
	case *Batch:
		return each(c.Commands, p.command)
	case *Txn:
		return p.txn(c)
	case *Register:
		return p.register(c)
	case *Deregister:
		return p.deregister(c)
	case *SetStatus:
		return p.setStatus(c)
	case *Observe:
		return p.observe(c)
	case *UpdateCoordinates:
		return each(c.Updates, func(u NodeCoordinate) error { return p.write(acl.Node, u.Node) })
	case *SetKey:
		return p.write(acl.Key, string(c.Key))
	case *DeleteKey:
		return p.deleteKey(c)
	case *CreateSession:
		return p.write(acl.Session, c.Session.Node)
	case *DestroySession:
		return p.destroySession(c)
	case *FireEvent:
		return p.write(acl.Event, c.Name)
	case *SetPreparedQuery:
		return p.setQuery(c)
	case *DeletePreparedQuery:
		return p.storedQuery(c.ID)
	case *ChangeACL: // includes bootstrap, which the leader's HTTP API commits without calling Authorize
		return p.write(acl.ACL, "")
	case *SetFailover, *LiftBrake, *SetAutopilot, *SetZoneKeys, *SetTSIGKey, *DeleteTSIGKey, *ChangeRecords, *DropRecords:
		return p.write(acl.Operator, "")
	}
	if LeaderOnly(c) {
		return p.write(acl.Operator, "")
	}
	return Errorf(Denied, "Permission denied: no permission covers %T", c)
}

func (p authorizer) write(r acl.Resource, name string) error { return p.Require(r, acl.Write, name) }

// each returns the first error of check.
func each[T any](all []T, check func(T) error) error {
	for _, one := range all {
		if err := check(one); err != nil {
			return err
		}
	}
	return nil
}

func (p authorizer) deleteKey(c *DeleteKey) error {
	if c.Tree {
		return p.RequireBelow(acl.Key, acl.Write, string(c.Key))
	}
	return p.write(acl.Key, string(c.Key))
}

// destroySession lets anyone destroy a session that does not exist, because clients often destroy one twice.
func (p authorizer) destroySession(c *DestroySession) error {
	if s := p.session(c.ID); s != nil {
		return p.write(acl.Session, s.Node)
	}
	return nil
}

// setQuery requires write on the old and the new name.
func (p authorizer) setQuery(c *SetPreparedQuery) error {
	if c.Query.TokenHash != nil { // client agents know token hashes, and must not gain those tokens' permissions
		return p.write(acl.ACL, "")
	}
	if c.Checked { // meant for the feed only; it would bypass the state's validation
		return p.write(acl.Operator, "")
	}
	if hasRule(&c.Query) {
		if err := p.write(acl.Query, c.Query.Name); err != nil {
			return err
		}
	}
	if err := p.storedQuery(c.Query.ID); err != nil {
		return err
	}
	return p.queryQuota(&c.Query)
}

// storedQuery requires no permission for a query without a name. Knowing its ID is enough.
func (p authorizer) storedQuery(id string) error {
	if q := p.query(id); q != nil && hasRule(q) {
		return p.write(acl.Query, q.Name)
	}
	return nil
}
