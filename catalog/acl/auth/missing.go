package auth

import (
	"time"

	"muster/catalog/acl/needs"
	"muster/catalog/state"
)

// MissingRules returns the rules without which a token can do nothing of a task, or "" if it lacks none. It judges as
// the servers would, regardless of down_policy. The error says that the snapshot has no valid token with this secret.
// x may be nil.
func (x *Enforcer) MissingRules(snap *state.Snapshot, secret string, wanted []needs.Need) (string, error) {
	resolver := x.clusterResolver()
	if resolver == nil {
		return "", nil
	}

	who, err := resolver.Resolve(snap.ACL(), secret, time.Now())
	if err != nil {
		return "", err
	}
	return needs.Missing(who.Authorizer, wanted), nil
}

// MissingDNSRules is like MissingRules, for the token with which DNS looks up services.
func (x *Enforcer) MissingDNSRules(snap *state.Snapshot) (string, error) {
	if x.settings.ReportOnly {
		return "", nil
	}

	who, err := x.dnsCaller(snap.ACL(), x.current().ForDNS(), downRule{useTables: true})
	if err != nil {
		return "", err
	}
	return needs.Missing(who.Authorizer, needs.ForService("")), nil
}
