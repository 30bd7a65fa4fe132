package catalog

import "muster/catalog/acl"

// readable is a row that not everybody may read.
type readable interface {
	// readableIn reports whether the caller of a snapshot may read the row.
	readableIn(s *Snapshot) bool
}

func (n *Node) readableIn(s *Snapshot) bool { return s.reads(acl.Node, n.Name) }

func (i *Instance) readableIn(s *Snapshot) bool {
	return s.reads(acl.Service, i.Name) && s.reads(acl.Node, i.Node)
}

func (c *Check) readableIn(s *Snapshot) bool {
	return (c.ServiceID == "" || s.reads(acl.Service, c.ServiceName)) && s.reads(acl.Node, c.Node)
}

func (o *Observation) readableIn(s *Snapshot) bool {
	c := s.check(o.Node, o.CheckID)
	return c != nil && c.readableIn(s)
}

func (c *NodeCoordinate) readableIn(s *Snapshot) bool { return s.reads(acl.Node, c.Node) }

func (p *Pair) readableIn(s *Snapshot) bool { return s.reads(acl.Key, p.Key) }

func (d *Delay) readableIn(s *Snapshot) bool { return s.reads(acl.Key, d.Key) }

func (x *Session) readableIn(s *Snapshot) bool { return s.reads(acl.Session, x.Node) }

func (e *Event) readableIn(s *Snapshot) bool { return s.reads(acl.Event, e.Name) }

// A query without a name has no rule. Whoever knows its ID may read it, so lists show it to management tokens only.
func (q *PreparedQuery) readableIn(s *Snapshot) bool {
	if !q.hasRule() {
		return s.reader.Decide(acl.ACL, "").Allows(acl.Write)
	}
	return s.reads(acl.Query, q.Name)
}

// hasRule reports whether ACL rules can name the query. The catch-all template has the name "".
func (q *PreparedQuery) hasRule() bool { return q.Name != "" || q.Template != nil }

// Turns and brakes belong to a service, and to the operators who look after them.

func (t *Turn) readableIn(s *Snapshot) bool {
	return s.reads(acl.Service, t.Service) && s.reads(acl.Node, t.Node) || s.reads(acl.Operator, "")
}

func (b *Brake) readableIn(s *Snapshot) bool {
	return s.reads(acl.Service, b.Service) || s.reads(acl.Operator, "")
}
