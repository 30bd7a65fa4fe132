package httpapi

import (
	"errors"
	"slices"

	"muster/catalog/acl"
	"muster/catalog/state"
)

// sight is what a stream may tell its client. Rows that are gone cannot be asked for their names, so it remembers the catalog as the client
// knew it.
type sight struct {
	s       *Server
	r       *request
	by      *acl.Authorizer
	partial bool // there may be rows that the client must not hear of
	// knew is the catalog before and at the last message; none as long as the client may see everything.
	knew []*state.Snapshot
}

// renew looks up anew what the client may see, and reports whether that has changed. The error is that it may see nothing any more.
func (v *sight) renew() (changed bool, err error) {
	if v.s.followMode(v.r) {
		return false, errors.New("the ACL mode of the servers has changed")
	}
	if !v.r.who.asked {
		return false, nil
	}
	if err := v.s.admit(v.r, v.s.deps.State.Snapshot().ACL()); err != nil || v.r.who.Authorizer == v.by {
		return false, err
	}
	v.by = v.r.who.Authorizer
	all := func(of acl.Resource) bool { return v.by.DecideBelow(of, "").Allows(acl.Read) }
	v.partial = !v.s.reportsOnly() && !(all(acl.Node) && all(acl.Service))
	return true, nil
}

// of returns the part of a catalog that the client may see.
func (v *sight) of(snap *state.Snapshot) *state.Snapshot {
	if !v.partial {
		return snap
	}
	return snap.As(v.r.who.Caller)
}

// knows notes what the client knows from now on.
func (v *sight) knows(snaps ...*state.Snapshot) {
	v.knew = nil
	if v.partial {
		for _, snap := range snaps {
			v.knew = append(v.knew, v.of(snap))
		}
	}
}

// had reports whether the client may know of a row that is gone.
func (v *sight) had(t state.RowRef) bool {
	return !v.partial || slices.ContainsFunc(v.knew, func(snap *state.Snapshot) bool {
		switch {
		case t.CheckID != "":
			return snap.Check(t.Node, t.CheckID) != nil
		case t.ServiceID != "":
			return snap.Instance(t.Node, t.ServiceID) != nil
		}
		return snap.Node(t.Node) != nil
	})
}
