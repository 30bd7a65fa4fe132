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
	Resolver(acl.Mode) Resolver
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
	r.auth = authState{enforced: mode.Enabled, secret: r.auth.secret, followsServers: true, mode: mode}
	return true
}

// ServersAreStricter reports whether the servers are known to refuse some of what this agent's own configuration allows.
func (r *Request) ServersAreStricter() bool {
	if r.d.ACL.Servers == nil || !isClosed(r.d.ACL.Servers.Known()) {
		return false
	}
	mode := r.d.ACL.Servers.Mode()
	return !mode.ReportOnly && mode != r.d.ACL.Config().Mode()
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
