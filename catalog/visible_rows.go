package catalog

import "muster/catalog/acl"

// protectedRow is a row that ACLs can hide. Each type needs a case in readable.
type protectedRow interface {
	*Node | *Instance | *Check | *Observation | *NodeCoordinate | *Pair | *Delay | *Session | *Event |
		*PreparedQuery | *Turn | *Brake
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
		return s.reads(acl.Node, r.Name)
	case *Instance:
		return s.reads(acl.Service, r.Name) && s.reads(acl.Node, r.Node)
	case *Check:
		return (r.ServiceID == "" || s.reads(acl.Service, r.ServiceName)) && s.reads(acl.Node, r.Node)
	case *Observation:
		c := s.check(r.Node, r.CheckID)
		return c != nil && readable(s, c)
	case *NodeCoordinate:
		return s.reads(acl.Node, r.Node)
	case *Pair:
		return s.reads(acl.Key, r.Key)
	case *Delay:
		return s.reads(acl.Key, r.Key)
	case *Session:
		return s.reads(acl.Session, r.Node)
	case *Event:
		return s.reads(acl.Event, r.Name)
	case *PreparedQuery:
		// The ID of a query without a name is its secret, so lists show it only to management tokens.
		if !hasRule(r) {
			return s.reader.Decide(acl.ACL, "").Allows(acl.Write)
		}
		return s.reads(acl.Query, r.Name)
	case *Turn:
		return s.reads(acl.Service, r.Service) && s.reads(acl.Node, r.Node) || s.reads(acl.Operator, "")
	case *Brake:
		return s.reads(acl.Service, r.Service) || s.reads(acl.Operator, "")
	}
	return false
}

// hasRule reports whether ACL rules can name the query. The catch-all template has the name "".
func hasRule(q *PreparedQuery) bool { return q.Name != "" || q.Template != nil }
