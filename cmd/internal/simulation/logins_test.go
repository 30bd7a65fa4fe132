package simulation

import (
	"net/http"
	"time"

	"muster/cmd/internal/simulation/model"
	"muster/cmd/internal/simulation/plan"
	"muster/contrib/testkit/testjwt"
)

const (
	issuerKey  testjwt.Key = "issuer"
	methodPath             = "/v1/acl/auth-method/jobs"
	ruleID                 = "00000000-0000-4000-8000-000000000300"
	rulePath               = "/v1/acl/binding-rule/" + ruleID
)

// login ends the logins of the last such step, and makes new ones. Their rule notes the token that stays. The note is written
// after the login, so every state that has it has the token, whatever was restored or lost since.
func (c *cluster) login(s plan.Step) bool {
	h := c.calmAgent(s.At)
	if h == nil || h.Datacenter != model.Home || !c.ACL {
		return false
	}
	var earlier string
	if r := h.call("GET", rulePath, ""); r.status == http.StatusOK {
		earlier = parsed[struct{ Description string }](r).Description
		expectLogin(h, earlier, true)
		h.demand("DELETE", methodPath, "")
	}
	h.demand("PUT", "/v1/acl/auth-method", jsonOf(object{"Name": "jobs", "Type": "jwt", "Config": object{
		"JWTValidationPubKeys": []string{issuerKey.PEM()}, "JWTSupportedAlgs": []string{"EdDSA"}, "ClaimMappings": object{"sub": "job"},
	}}))
	h.demand("GET", methodPath, "")
	rule := object{"ID": ruleID, "AuthMethod": "jobs", "BindType": "service", "BindName": "job-${value.job}"}
	h.demand("PUT", "/v1/acl/binding-rule", jsonOf(rule))

	login := func(key testjwt.Key) reply {
		return h.callWith("", "POST", "/v1/acl/login", jsonOf(object{"AuthMethod": "jobs", "BearerToken": key.Sign(testjwt.Claims{"sub": "a"})}))
	}
	if r := login("stranger"); r.status != http.StatusForbidden {
		broken("only the issuer's JWTs log in", "at %s: %v", h.Label, r)
	}
	type token struct{ SecretID string }
	stays, leaves := parsed[token](login(issuerKey)).SecretID, parsed[token](login(issuerKey)).SecretID
	imported := parsed[token](h.demand("PUT", "/v1/acl/login/import", `{"AuthMethod": "jobs", "Local": true}`)).SecretID
	expectLogin(h, leaves, true)
	for _, secret := range []string{leaves, imported} {
		parsed[bool](h.callWith(secret, "POST", "/v1/acl/logout", ""))
	}
	rule["Description"] = stays
	h.demand("PUT", rulePath, jsonOf(rule))
	time.Sleep(model.ChangeTime)
	expectLogin(h, earlier, false)
	expectLogin(h, leaves, false)
	return true
}

// expectLogin asks an agent's own copy whether a token is valid, and may write exactly its job's service. An empty secret is skipped.
func expectLogin(h *host, secret string, valid bool) {
	if secret == "" {
		return
	}
	r := h.callWith(secret, "POST", "/v1/internal/acl/authorize",
		`[{"Resource": "service", "Access": "write", "Segment": "job-a"}, {"Resource": "service", "Access": "write", "Segment": "job-b"}]`)
	if !valid && r.status == http.StatusForbidden {
		return
	}
	if may, err := decode[[]struct{ Allow bool }](r); !valid || err != nil || !may[0].Allow || may[1].Allow {
		broken("a login's token has its rules' permissions until it is logged out", "at %s, want valid = %t: %v", h.Label, valid, r)
	}
}
