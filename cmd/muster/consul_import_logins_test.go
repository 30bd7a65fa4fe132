package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"muster/catalog/acl"
	"muster/catalog/client"
	"muster/catalog/pkg/testjwt"
	"muster/cmd/internal/consuldata"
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
