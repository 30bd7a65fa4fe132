package endpoint

import (
	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/pkg/wait"
)

// ServerRules is how a client agent judges requests for the cluster's data.
type ServerRules interface {
	// Mode returns the agent's own mode under the one that its servers have announced last; see [acl.Mode.Under].
	Mode() acl.Mode
	// Resolver returns the resolver with the default policy of a mode.
	Resolver(acl.Mode) acl.Callers
	// Known is open while the agent has a saved catalog, but has never learnt its servers' mode. Mode denies by default
	// meanwhile.
	Known() <-chan struct{}
}

// FollowACLMode applies the ACL mode that the servers announce now, and reports whether it has changed. If it has, the
// request must be authenticated again.
func (r *Request) FollowACLMode() (changed bool) {
	if !r.auth.followsServers {
		return false
	}
	mode := r.d.ACL.Servers.Mode()
	if mode == r.auth.mode {
		return false
	}
	r.auth = authState{enforced: mode.Enabled, secret: r.auth.secret, scope: r.auth.scope, followsServers: true, mode: mode}
	return true
}

// followsServers reports whether ACL.Servers judges the requests of a scope.
//
// Heartbeats and maintenance cannot wait for a server, so an agent's own settings cover its shared state while it lacks
// the servers' mode or their tokens. They also do if its ACLs are off: it then has no token that a caller could borrow.
func (d *Dispatcher) followsServers(s scope) bool {
	switch {
	case d.ACL.Servers == nil:
		return false
	case s == sharedState:
		return d.ACL.Configured() && isClosed(d.ACL.Servers.Known()) && d.State.Snapshot().Index > 0
	}
	return s == clusterData
}

// awaitServerRules waits until the servers' mode is known, unless the request gets the same answer in every mode. A
// guess would either show too much, or hide rows from a caller who takes them for gone.
func (d *Dispatcher) awaitServerRules(r *Request) error {
	if !r.auth.followsServers {
		return nil
	}
	if known := d.ACL.Servers.Known(); !isClosed(known) && !r.mayReadWholeCopy() {
		ctx, release := d.untilClosing(r.Context())
		defer release()
		_ = wait.SleepOrWake(ctx, d.holdTimeout(), known) // the channel tells the outcome
		if !isClosed(known) {
			return catalog.Errorf(catalog.Unavailable, "no server has told this agent its ACL mode yet; try again")
		}
	}
	r.FollowACLMode()
	return nil
}

// mayReadWholeCopy reports whether the request is a read, with a token for all that a client agent holds.
func (r *Request) mayReadWholeCopy() bool {
	caller, err := r.resolve(r.auth.secret, r.d.State.Snapshot().ACL())
	if err != nil || !r.isRead() {
		return false
	}
	for _, of := range []acl.Resource{acl.Node, acl.Service, acl.Query, acl.Event} {
		if caller.RequireBelow(of, acl.Read, "") != nil {
			return false
		}
	}
	return true
}
