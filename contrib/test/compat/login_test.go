package compat

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"muster/contrib/testkit/testjwt"
)

// TestLogins uses auth methods, binding rules, login and logout. The client's own test of them needs the type kubernetes.
func TestLogins(t *testing.T) {
	t.Parallel()
	const key = testjwt.Key("k")
	issuer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, key.JWKS()) }))
	defer issuer.Close()
	a := testEnv.agent("logins", 60, "-server", "-bootstrap")
	a.more = `{"acl": {"enabled": true, "default_policy": "deny", "tokens": {"initial_management": "root", "default": "root"}}}`
	f := newFlow(t, a)
	f.ok(a.start())
	defer a.kill()
	f.ok(a.await(1))
	acl := f.ACL()

	config := api.OIDCAuthMethodConfig{
		JWKSURL: issuer.URL, JWTSupportedAlgs: []string{"EdDSA"}, BoundAudiences: []string{"muster"}, ClaimMappings: map[string]string{"sub": "job"}, ClockSkewLeeway: time.Minute,
	}
	method, _, err := acl.AuthMethodCreate(&api.ACLAuthMethod{Name: "jobs", Type: "jwt", TokenLocality: "global", Config: config.RenderToConfig()}, nil)
	f.ok(err)
	method.MaxTokenTTL = 260 * time.Second
	_, _, err = acl.AuthMethodUpdate(method, nil)
	f.ok(err)
	methods, _, err := acl.AuthMethodList(nil)
	f.ok(err)
	f.is("methods", pick(methods, func(m *api.ACLAuthMethodListEntry) string { return fmt.Sprint(m.Name, m.MaxTokenTTL, m.TokenLocality) }), []string{"jobs4m20sglobal"})
	method, _, err = acl.AuthMethodRead("jobs", nil)
	f.ok(err)
	f.is("config", method.Config["JWKSURL"], issuer.URL)

	rule, _, err := acl.BindingRuleCreate(&api.ACLBindingRule{AuthMethod: "jobs", BindType: api.BindingRuleBindTypeService, BindName: "other"}, nil)
	f.ok(err)
	rule.BindType, rule.BindName, rule.BindVars = api.BindingRuleBindTypeTemplatedPolicy, api.ACLTemplatedPolicyServiceName, &api.ACLTemplatedPolicyVariables{Name: "${value.job}"}
	rule, _, err = acl.BindingRuleUpdate(rule, nil)
	f.ok(err)
	rules, _, err := acl.BindingRuleList("jobs", nil)
	f.ok(err)
	f.is("rules", rules, []*api.ACLBindingRule{rule})

	_, _, err = acl.Login(&api.ACLLoginParams{AuthMethod: "jobs", BearerToken: key.Sign(testjwt.Claims{"sub": "web", "aud": "vault"})}, nil)
	f.fails("another audience", err, 403, `Permission denied: the JWT's audience is ["vault"], and the auth method wants one of ["muster"]`)
	token, _, err := acl.Login(&api.ACLLoginParams{AuthMethod: "jobs", BearerToken: key.Sign(testjwt.Claims{"sub": "web", "aud": "muster"})}, nil)
	f.ok(err)
	f.is("token", []any{token.AuthMethod, token.Local, token.TemplatedPolicies[0].TemplateVariables.Name}, []any{"jobs", false, "web"})
	tokens, _, err := acl.TokenListFiltered(api.ACLTokenFilterOptions{AuthMethod: "jobs"}, nil)
	f.ok(err)
	f.is("tokens", pick(tokens, func(t *api.ACLTokenListEntry) string { return t.AccessorID }), []string{token.AccessorID})
	_, err = acl.Logout(&api.WriteOptions{Token: token.SecretID})
	f.ok(err)
	_, _, err = acl.TokenReadSelf(&api.QueryOptions{Token: token.SecretID})
	f.fails("after the logout", err, 403, "ACL not found")

	_, err = acl.BindingRuleDelete(rule.ID, nil)
	f.ok(err)
	rule, _, err = acl.BindingRuleRead(rule.ID, nil)
	f.ok(err)
	_, err = acl.AuthMethodDelete("jobs", nil)
	f.ok(err)
	method, _, err = acl.AuthMethodRead("jobs", nil)
	f.ok(err)
	f.is("deleted", rule == nil && method == nil, true)
}
