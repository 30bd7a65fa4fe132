package agent

import (
	"time"

	"muster/catalog/acl"
	"muster/catalog/state"
)

// visibleToCheck returns the catalog as the token of a check may read it. A token that is not valid reads nothing.
func (a *Agent) visibleToCheck(snap *state.Snapshot, checkID string) *state.Snapshot {
	var who acl.Caller
	var err error
	switch {
	case a.access != nil && !a.access.settings.ReportOnly:
		who, err = a.access.resolver.Resolve(snap.ACL(), a.store.ReadToken(checkID, *a.access.tokens.current()), time.Now())
	case a.announced != nil && a.announced.mode().Enabled && !a.announced.mode().ReportOnly:
		who, err = a.announced.Resolve(snap.ACL(), "", time.Now()) // an agent without ACLs keeps no tokens
	default:
		return snap
	}
	if err != nil {
		who = acl.Caller{Authorizer: acl.Compile(acl.Deny)}
	}
	return snap.As(who)
}
