package consuldata

import (
	"testing"
	"time"

	"muster/catalog/acl"
)

func TestLoginRows(t *testing.T) {
	state := stateOf(
		methodRow, object{"Name": "jobs", "Type": "jwt", "MaxTokenTTL": time.Hour, "TokenLocality": "local", "CreateIndex": 3, "Config": object{
			"JWKSURL": "https://nomad/keys", "JWKSCACert": "", "BoundAudiences": []any{"consul.io"}, "ClaimMappings": object{"a": "b"},
			"ClockSkewLeeway": float64(time.Minute), "ExpirationLeeway": "2m", "OIDCScopes": nil,
		}},
		ruleRow, object{"ID": "r", "AuthMethod": "jobs", "BindType": "templated-policy", "BindName": "builtin/node", "BindVars": object{"Name": "n"}},
	)
	s, err := ReadSnapshot(archive(t, consulMeta, state, state))
	if err != nil {
		t.Fatal(err)
	}
	m, err := s.AuthMethods[0].Method()
	if err != nil {
		t.Fatal(err)
	}
	equal(t, "method", m, acl.AuthMethod{Name: "jobs", Type: "jwt", MaxTokenTTL: time.Hour, TokenLocality: "local", Config: &acl.JWTConfig{
		JWKSURL: "https://nomad/keys", BoundAudiences: []string{"consul.io"}, ClaimMappings: map[string]string{"a": "b"}, ClockSkewLeeway: time.Minute, ExpirationLeeway: 2 * time.Minute,
	}})
	equal(t, "rules", s.BindingRules, []acl.BindingRule{{ID: "r", AuthMethod: "jobs", BindType: acl.BindTemplate, BindName: "builtin/node", BindVars: &acl.BindVars{Name: "n"}}})
}
