package catalog

import (
	"errors"

	"muster/catalog/acl"
)

// permit decides what a caller may write, by the rows of a state and not by what the caller may read of them.
type permit struct {
	*tables
	acl.Caller
	// older reports whether the agent of a node is of a release that removes all checks with the node's token. May be nil.
	older func(node string) bool
}

// Permit returns why a caller may not commit a command, or nil. It asks for a permission on the objects as stored in s and as the
// command has them. errors.As finds the [acl.PermissionError], and for transactions a [TxnRefusal].
//
// The leader and [State] do not call it: they trust the log.
func Permit(c Command, s *Snapshot, who acl.Caller) error { return PermitAgent(c, s, who, nil) }

// PermitAgent is Permit for a command that an agent sends. Where older reports true for a node, node:write also removes the
// checks of its services: the agents of earlier releases end a maintenance that way.
func PermitAgent(c Command, s *Snapshot, who acl.Caller, older func(node string) bool) error {
	err := permit{s.tables, who, older}.command(c)
	if _, lacks := errors.AsType[*acl.PermissionError](err); lacks {
		return Errorf(Denied, "%w", err)
	}
	return err
}

func (p permit) command(c Command) error {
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
	case *ChangeACL: // also a bootstrap: the leader's HTTP API decides on that, and does not ask here
		return p.write(acl.ACL, "")
	case *SetFailover, *LiftBrake, *SetAutopilot, *SetZoneKeys, *SetTSIGKey, *DeleteTSIGKey, *ChangeRecords, *DropRecords:
		return p.write(acl.Operator, "")
	}
	if MadeByLeader(c) {
		return p.write(acl.Operator, "")
	}
	return Errorf(Denied, "Permission denied: no permission covers %T", c)
}

func (p permit) write(r acl.Resource, name string) error { return p.Require(r, acl.Write, name) }

// each returns the first error.
func each[T any](all []T, check func(T) error) error {
	for _, one := range all {
		if err := check(one); err != nil {
			return err
		}
	}
	return nil
}

func (p permit) deleteKey(c *DeleteKey) error {
	if c.Tree {
		return p.RequireBelow(acl.Key, acl.Write, string(c.Key))
	}
	return p.write(acl.Key, string(c.Key))
}

// destroySession lets everybody end a session that is not there, which succeeds: clients do so twice.
func (p permit) destroySession(c *DestroySession) error {
	if s := p.session(c.ID); s != nil {
		return p.write(acl.Session, s.Node)
	}
	return nil
}

// setQuery asks for the old name and the new one.
func (p permit) setQuery(c *SetPreparedQuery) error {
	if c.Query.TokenHash != nil { // client agents know hashes, and must not get at what their tokens may do
		return p.write(acl.ACL, "")
	}
	if c.Checked { // a server says so to its followers; it would get around the checks of the state
		return p.write(acl.Operator, "")
	}
	if c.Query.hasRule() {
		if err := p.write(acl.Query, c.Query.Name); err != nil {
			return err
		}
	}
	if err := p.storedQuery(c.Query.ID); err != nil {
		return err
	}
	return p.queryRoom(&c.Query)
}

// storedQuery needs no permission for a query without a name: knowing its ID is enough.
func (p permit) storedQuery(id string) error {
	if q := p.query(id); q != nil && q.hasRule() {
		return p.write(acl.Query, q.Name)
	}
	return nil
}
