package dns

import (
	"fmt"
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/state"
)

// Access is what answers may tell: what a token may read. Nil means that ACLs are off, and all may be told. It does not change once a
// source has handed it out. Kept answers go with it, so a source hands out the same one for as long as the token may read the same.
type Access struct {
	// Expires is when the token ends. Zero: never.
	Expires time.Time
	// Captured returns what a prepared query may read that has a token of its own, and nil for others. Nil: none has.
	Captured func(*catalog.PreparedQuery) *Access

	who acl.Caller
	err error // why there is no such token
	all bool  // every node and service, those to come too: no row has to be looked at
}

// NewAccess returns the access that a token gives. With an error in place of the token there is none.
func NewAccess(who acl.Caller, err error) *Access {
	a := &Access{who: who, err: err}
	a.all = err == nil && who.RequireBelow(acl.Node, acl.Read, "") == nil && who.RequireBelow(acl.Service, acl.Read, "") == nil
	return a
}

// open reports whether nothing is held back, whatever it is.
func (a *Access) open() bool { return a == nil || a.all }

// may reports whether something may be read.
func (a *Access) may(r acl.Resource, name string) bool {
	return a.open() || a.err == nil && a.who.Decide(r, name).Allows(acl.Read)
}

// lack is the reason of answers that a permission is missing for.
func (a *Access) lack(permission string) *Reason {
	why := Reason{Kind: NoPermission}
	switch {
	case a.err != nil:
		why.Subject = "the token that answers go by is refused: " + a.err.Error()
	case a.who.AccessorID == acl.AnonymousID:
		why.Subject = "the anonymous token lacks " + permission
	default:
		why.Subject = "token " + a.who.AccessorID + " lacks " + permission
	}
	return &why
}

// gate holds back what may not be read, and remembers for the name at hand what was lacking first. Nil holds back nothing.
type gate struct {
	*Access
	lacking *Reason
}

func newGate(a *Access) *gate {
	if a == nil {
		return nil
	}
	return &gate{Access: a}
}

// open is that of [Access].
func (g *gate) open() bool { return g == nil || g.Access.open() }

// shows reports whether something may be read.
func (g *gate) shows(r acl.Resource, name string) bool { return g == nil || g.may(r, name) }

// lets is shows, and remembers if not.
func (g *gate) lets(r acl.Resource, name string) bool {
	ok := g.shows(r, name)
	if !ok {
		g.miss("%v:read on %q", r, name)
	}
	return ok
}

// miss remembers a permission that is lacking. It names nothing but what was asked for: the reason goes to clients.
func (g *gate) miss(permission string, args ...any) {
	if g.lacking == nil {
		g.lacking = g.lack(fmt.Sprintf(permission, args...))
	}
}

// missAddress says that nothing has an address, which is not told to whoever may not read all that could have it.
func (g *gate) missAddress() {
	if !g.open() {
		g.miss("node:read and service:read on all names, so it is not told whether something has the address")
	}
}

// withheld returns what was lacking, nil if nothing was held back.
func (g *gate) withheld() *Reason {
	if g == nil {
		return nil
	}
	return g.lacking
}

// entries leaves out a service's instances on nodes that may not be read.
func (g *gate) entries(service string, all []catalog.Entry) []catalog.Entry {
	kept := permitted(g, all, func(e catalog.Entry) bool { return g.shows(acl.Node, e.Node.Name) })
	if len(kept) < len(all) {
		g.miss("node:read on nodes of service %q", service)
	}
	return kept
}

// services leaves out names of services that may not be read.
func (g *gate) services(all []string) []string {
	kept := permitted(g, all, func(name string) bool { return g.shows(acl.Service, name) })
	if len(kept) < len(all) {
		g.miss("service:read on any service")
	}
	return kept
}

func (g *gate) nodes(all []*catalog.Node) []*catalog.Node {
	return permitted(g, all, func(n *catalog.Node) bool { return g.shows(acl.Node, n.Name) })
}

func (g *gate) instances(all []*catalog.Instance) []*catalog.Instance {
	return permitted(g, all, func(i *catalog.Instance) bool { return g.shows(acl.Service, i.Name) && g.shows(acl.Node, i.Node) })
}

// permitted returns rows without those that may not be read. The rows are the catalog's.
func permitted[R any](g *gate, rows []R, may func(R) bool) []R {
	if g.open() {
		return rows
	}
	return slices.DeleteFunc(slices.Clone(rows), func(r R) bool { return !may(r) })
}

// nodeBelow reports whether a node that may be read has a name below one that is known to have nodes there.
func (g *gate) nodeBelow(s *state.Snapshot, name string) bool {
	if g.open() {
		return true
	}
	nodes, _ := s.Nodes()
	may := slices.ContainsFunc(nodes, func(n *catalog.Node) bool {
		cut := len(n.Name) - len(name)
		return cut > 0 && n.Name[cut-1] == '.' && catalog.EqualFold(n.Name[cut:], name) && g.shows(acl.Node, n.Name)
	})
	if !may {
		g.miss("node:read on names below %q", name)
	}
	return may
}
