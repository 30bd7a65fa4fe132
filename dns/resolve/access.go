package resolve

import (
	"fmt"
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/state"
)

// Access holds the read permissions of the token that DNS uses. Nil means that ACLs are off.
//
// An Access is immutable. The answer cache is cleared when the pointer changes, so a source must return the same
// pointer for as long as the permissions stay the same.
type Access struct {
	// Expires is when the token expires. Zero means never.
	Expires time.Time
	// Captured returns the permissions of a prepared query's own token, or nil if it has none. Captured may be nil.
	Captured func(*catalog.PreparedQuery) *Access

	who acl.Caller
	err error // why the token could not be resolved
	all bool  // every node and service may be read, so no row needs a check
}

// NewAccess returns the permissions of a token. If err is not nil, nothing may be read.
func NewAccess(who acl.Caller, err error) *Access {
	a := &Access{who: who, err: err}
	a.all = err == nil && who.RequireBelow(acl.Node, acl.Read, "") == nil && who.RequireBelow(acl.Service, acl.Read, "") == nil
	return a
}

// Unrestricted reports whether every node and service may be read.
func (a *Access) Unrestricted() bool { return a == nil || a.all }

func (a *Access) canRead(r acl.Resource, name string) bool {
	return a.Unrestricted() || a.err == nil && a.who.Decide(r, name).Allows(acl.Read)
}

// deniedReason returns the reason for an answer that is refused because a permission is missing.
func (a *Access) deniedReason(permission string) *Reason {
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

// aclFilter hides rows that may not be read, and remembers the first permission that was missing for the current name.
// A nil filter hides nothing.
type aclFilter struct {
	*Access
	denied *Reason
}

func newACLFilter(a *Access) *aclFilter {
	if a == nil {
		return nil
	}
	return &aclFilter{Access: a}
}

// Unrestricted is like [Access.Unrestricted], but also works on a nil filter.
func (g *aclFilter) Unrestricted() bool { return g == nil || g.Access.Unrestricted() }

// visible reports whether a resource may be read.
func (g *aclFilter) visible(r acl.Resource, name string) bool { return g == nil || g.canRead(r, name) }

// require is like visible, but also records the missing permission.
func (g *aclFilter) require(r acl.Resource, name string) bool {
	ok := g.visible(r, name)
	if !ok {
		g.recordDenial("%v:read on %q", r, name)
	}
	return ok
}

// recordDenial records a missing permission. Clients see the text, so it may name only what they asked for.
func (g *aclFilter) recordDenial(permission string, args ...any) {
	if g.denied == nil {
		g.denied = g.deniedReason(fmt.Sprintf(permission, args...))
	}
}

// denyAddress records a denial unless everything may be read. Only such a token may learn that an address is unused.
func (g *aclFilter) denyAddress() {
	if !g.Unrestricted() {
		g.recordDenial("node:read and service:read on all names, so the answer does not reveal whether the address is in use")
	}
}

// denial returns the first missing permission, or nil if nothing was hidden.
func (g *aclFilter) denial() *Reason {
	if g == nil {
		return nil
	}
	return g.denied
}

// entries drops instances on nodes that may not be read.
func (g *aclFilter) entries(service string, all []catalog.Entry) []catalog.Entry {
	kept := permitted(g, all, func(e catalog.Entry) bool { return g.visible(acl.Node, e.Node.Name) })
	if len(kept) < len(all) {
		g.recordDenial("node:read on nodes of service %q", service)
	}
	return kept
}

// services drops the names of services that may not be read.
func (g *aclFilter) services(all []string) []string {
	kept := permitted(g, all, func(name string) bool { return g.visible(acl.Service, name) })
	if len(kept) < len(all) {
		g.recordDenial("service:read on any service")
	}
	return kept
}

func (g *aclFilter) nodes(all []*catalog.Node) []*catalog.Node {
	return permitted(g, all, func(n *catalog.Node) bool { return g.visible(acl.Node, n.Name) })
}

func (g *aclFilter) instances(all []*catalog.Instance) []*catalog.Instance {
	return permitted(g, all, func(i *catalog.Instance) bool { return g.visible(acl.Service, i.Name) && g.visible(acl.Node, i.Node) })
}

// permitted returns the rows that may be read. It does not modify the slice, which belongs to the catalog.
func permitted[R any](g *aclFilter, rows []R, may func(R) bool) []R {
	if g.Unrestricted() {
		return rows
	}
	return slices.DeleteFunc(slices.Clone(rows), func(r R) bool { return !may(r) })
}

// nodeBelow reports whether a readable node is below name. The caller has checked that some node is.
func (g *aclFilter) nodeBelow(s *state.Snapshot, name string) bool {
	if g.Unrestricted() {
		return true
	}
	nodes, _ := s.Nodes()
	may := slices.ContainsFunc(nodes, func(n *catalog.Node) bool {
		cut := len(n.Name) - len(name)
		return cut > 0 && n.Name[cut-1] == '.' && catalog.EqualFold(n.Name[cut:], name) && g.visible(acl.Node, n.Name)
	})
	if !may {
		g.recordDenial("node:read on names below %q", name)
	}
	return may
}
