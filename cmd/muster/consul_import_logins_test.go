package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"muster/catalog/acl"
	"muster/catalog/client"
	"muster/cmd/internal/migration/consuldata"
	"muster/contrib/testkit/testjwt"
)

func TestConsulImportKeepsLogins(t *testing.T) {
	t.Parallel()
	const key = testjwt.Key("k")
	broken := httptest.NewServer(http.NotFoundHandler())
	defer broken.Close()
	id := func(n int) string { return fmt.Sprintf("44444444-0000-4000-8000-%012d", n) }
	snap := &consuldata.Snapshot{AuthMethods: []consuldata.AuthMethod{
		{Name: "jobs", Type: "jwt", Config: map[string]any{"JWTValidationPubKeys": []any{key.PEM()}}},
		{Name: "k8s", Type: "kubernetes", Config: map[string]any{"Host": "https://k8s"}},
		{Name: "down", Type: "jwt", Config: map[string]any{"JWKSURL": broken.URL}},
	}}
	for i, m := range snap.AuthMethods {
		snap.BindingRules = append(snap.BindingRules, acl.BindingRule{ID: id(i), AuthMethod: m.Name, BindType: acl.BindService, BindName: "web"})
		snap.Tokens = append(snap.Tokens, consuldata.Token{AccessorID: id(10 + i), SecretID: id(20 + i), AuthMethod: m.Name, Local: true})
	}
	m := startImporter(t, "-hcl", `acl { enabled = true, default_policy = "deny", tokens { initial_management = "`+consulRoot+`" } }`)
	for _, first := range []string{"added", "same"} {
		got := map[string][]string{}
		for _, row := range m.apply(snap).Rows {
			got[row.Kind] = append(got[row.Kind], string(row.Outcome))
		}
		for _, kind := range []string{"auth-method", "binding-rule", "token"} {
			if want := first + " refused refused"; strings.Join(got[kind], " ") != want {
				t.Errorf("%s: %v, want %s", kind, got[kind], want)
			}
		}
	}
	m.must(m.as(id(20)).Logout(t.Context(), client.Query{}))
	// Consul accepts every algorithm if the method lists none.
	_, err := m.as("").Login(t.Context(), acl.LoginRequest{AuthMethod: "jobs", BearerToken: key.Sign(nil)}, client.Query{})
	m.must(err)
}

// One tool has set up both clusters, or the same settings are written in another way.
func TestConsulImportFindsEqualMethods(t *testing.T) {
	t.Parallel()
	key := testjwt.Key("k").PEM()
	m := startImporter(t, "-hcl", `acl { enabled = true, default_policy = "deny", tokens { initial_management = "`+consulRoot+`" } }`)
	type config = map[string]any
	cases := []struct {
		algorithms, audiences []string // in muster
		consul                config
		want                  string
	}{
		{nil, []string{"a"}, config{"BoundAudiences": "a"}, "same"},
		{[]string{"EdDSA"}, nil, config{"JWTSupportedAlgs": "EdDSA"}, "same"},
		{[]string{"ES256", "EdDSA"}, []string{"b", "a"}, config{"JWTSupportedAlgs": []any{"EdDSA", "ES256"}, "BoundAudiences": []any{"a", "b"}}, "same"},
		{nil, []string{"a"}, config{"BoundAudiences": "b"}, "replaced"},
		{[]string{"EdDSA"}, nil, config{}, "replaced"},
	}
	snap := new(consuldata.Snapshot)
	for i, c := range cases {
		name := fmt.Sprint("m", i)
		own := &acl.JWTConfig{JWTValidationPubKeys: []string{key}, JWTSupportedAlgs: c.algorithms, BoundAudiences: c.audiences}
		_, err := client.AuthMethods(m.as(consulRoot)).Create(t.Context(), acl.AuthMethod{Name: name, Type: "jwt", Config: own}, client.Query{})
		m.must(err)
		c.consul["JWTValidationPubKeys"] = strings.TrimSpace(key)
		snap.AuthMethods = append(snap.AuthMethods, consuldata.AuthMethod{Name: name, Type: "jwt", TokenLocality: "local", Config: c.consul})
	}
	rows := m.apply(snap).Rows
	if len(rows) != len(cases) {
		t.Fatalf("the plan is %+v", rows)
	}
	for i, row := range rows {
		if string(row.Outcome) != cases[i].want {
			t.Errorf("%s: %s (%s), want %s", row.Name, row.Outcome, row.Reason, cases[i].want)
		}
	}
}
