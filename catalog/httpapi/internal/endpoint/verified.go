package endpoint

import (
	"crypto/subtle"
	"net/http"
	"time"

	"muster/catalog/acl"
)

// CarriesVerifiedToken reports whether the request itself presents a secret that this agent knows. It says nothing about
// permissions.
//
// That ACLs let a request through is no such proof. The default token stands in for a missing one, everybody knows the
// anonymous secret, and a down policy and report-only mode accept any text. No server is asked, so a stranger causes
// no work there.
func (d *Dispatcher) CarriesVerifiedToken(r *http.Request) bool {
	secret := acl.Presented(r.URL.Query().Get("token"), r.Header.Get("X-Consul-Token"), r.Header.Get("Authorization"))
	if !d.ACL.Configured() || secret == "" || secret == acl.AnonymousSecret {
		return false
	}
	if d.isRecoveryToken(secret) {
		return true
	}

	caller, err := d.ACL.Resolver.Resolve(d.State.Snapshot().ACL(), secret, time.Now())
	return err == nil && caller.AccessorID != acl.DownPolicyID
}

func (d *Dispatcher) isRecoveryToken(secret string) bool {
	recovery := d.ACL.Config().Tokens.AgentRecovery
	return recovery != "" && subtle.ConstantTimeCompare([]byte(recovery), []byte(secret)) == 1
}
