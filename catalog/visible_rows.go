package catalog

import "muster/catalog/acl"

// protectedRow is a row that ACLs can hide. Each type needs a case in readable.
type protectedRow interface {
	*Node | *Instance | *Check | *Observation | *NodeCoordinate | *Pair | *LockDelay | *Session | *Event |
		*PreparedQuery | *HealthTransition | *Brake
}

// hidden reports whether ACLs filter out a row, and records that they did. Call it after all other conditions, so that
// an unwanted row does not count as omitted.
func hidden[P protectedRow](s *Snapshot, row P) bool {
	if s.reader == nil || readable(s, row) {
		return false
	}
	s.reader.omitted.Store(true)
	return true
}

// readable reports whether the snapshot's caller may read a row. A type without a case is never readable.
func readable[P protectedRow](s *Snapshot, row P) bool {
	switch r := any(row).(type) {
	case *Node:
		return s.canRead(acl.Node, r.Name)
	case *Instance:
		return s.canRead(acl.Service, r.Name) && s.canRead(acl.Node, r.Node)
	case *Check:
		return (r.ServiceID == "" || s.canRead(acl.Service, r.ServiceName)) && s.canRead(acl.Node, r.Node)
	case *Observation:
		c := s.check(r.Node, r.CheckID)
		return c != nil && readable(s, c)
	case *NodeCoordinate:
		return s.canRead(acl.Node, r.Node)
	case *Pair:
		return s.canRead(acl.Key, r.Key)
	case *LockDelay:
		return s.canRead(acl.Key, r.Key)
	case *Session:
		return s.canRead(acl.Session, r.Node)
	case *Event:
		return s.canRead(acl.Event, r.Name)
	case *PreparedQuery:
		// The ID of a query without a name is its secret, so lists show it only to management tokens.
		if !hasRule(r) {
			return s.reader.Decide(acl.ACL, "").Allows(acl.Write)
		}
		return s.canRead(acl.Query, r.Name)
	case *HealthTransition:
		return s.canRead(acl.Service, r.Service) && s.canRead(acl.Node, r.Node) || s.canRead(acl.Operator, "")
	case *Brake:
		return s.canRead(acl.Service, r.Service) || s.canRead(acl.Operator, "")
	}
	return false
}

// hasRule reports whether ACL rules can name the query. The catch-all template has the name "".
func hasRule(q *PreparedQuery) bool { return q.Name != "" || q.Template != nil }
