package httpapi

import (
	"fmt"
	"strings"
	"testing"

	"muster/catalog/command"
)

// TestQueryTokens: a query has the permissions of its own token, whoever executes it and at whichever agent. Only managers see the token.
func TestQueryTokens(t *testing.T) {
	g := newGuarded(t, nil)
	secret := g.tokens["service"].SecretID // reads web, not db
	for name, service := range map[string]string{"of-web": "web", "of-db": "db"} {
		g.make("POST", "/v1/query", fmt.Sprintf(`{"Name": %q, "Token": %q, "Service": {"Service": %q}}`, name, secret, service), new(struct{ ID string }))
	}
	g.make("POST", "/v1/query", `{"Name": "lost", "Token": "unknown", "Service": {"Service": "web"}}`, new(struct{ ID string }))
	client := g.newClient()
	const hidden = `"Token":"\u003chidden\u003e"`
	for _, tt := range []struct {
		who, path string
		status    int
		has       string
		atClient  string // empty: the same
	}{
		{"", "of-web/execute", 200, "10.0.0.1", ""},
		{"keys", "of-web/execute", 200, "10.0.0.1", ""},
		{"manager", "of-db/execute", 200, `"Nodes":[]`, ""},
		{"manager", "lost/execute", 403, "ACL not found", ""},
		{"manager", "of-web/explain", 200, secret, hidden},
		{"reads", "of-web/explain", 200, hidden, ""},
		{"manager", "?stale", 200, secret, ""},
		{"reads", "?stale", 200, hidden, ""},
	} {
		for _, agent := range []*guarded{g, client} {
			has := tt.has
			if agent == client && tt.atClient != "" {
				has = tt.atClient
			}
			r := agent.by(tt.who, "GET", strings.Replace("/v1/query/"+tt.path, "/?", "?", 1), "")
			if r.status != tt.status || !strings.Contains(r.body, has) || has != secret && strings.Contains(r.body, secret) {
				t.Errorf("%s as %q, at the client %t: %d %s, want %d with %s", tt.path, tt.who, agent == client, r.status, r.body, tt.status, has)
			}
		}
	}
	if r := g.by("manager", "PUT", "/v1/query/"+webQuery, `{"Name": "q", "Token": "<hidden>", "Service": {"Service": "web"}}`); r.status != 400 {
		t.Errorf("<hidden> as a token: %d %s", r.status, r.body)
	}
}

// TestQueryTokensReportOnly: this mode shows all queries to everybody, and no token.
func TestQueryTokensReportOnly(t *testing.T) {
	g := newGuarded(t, func(_ *Config, d *Deps) { d.ACL.ReportOnly = func() bool { return true } })
	g.make("POST", "/v1/query", `{"Name": "lost", "Token": "unknown", "Service": {"Service": "web"}}`, new(struct{ ID string }))
	for path, has := range map[string]string{"/v1/query": `"lost"`, "/v1/query/lost/execute": "10.0.0.1"} {
		if r := g.by("keys", "GET", path, ""); r.status != 200 || !strings.Contains(r.body, has) || strings.Contains(r.body, "unknown") {
			t.Errorf("%s: %d %s", path, r.status, r.body)
		}
	}
}

// TestQueryTokensWithoutACLs are kept and change nothing.
func TestQueryTokensWithoutACLs(t *testing.T) {
	f := newFixture(t, nil)
	if _, err := f.consensus.Apply(t.Context(), &command.SetLevel{Level: 2}); err != nil {
		t.Fatal(err)
	}
	prepare(t, f, `{"Name": "q", "Token": "any", "Service": {"Service": "web"}}`)
	if got := f.get("/v1/query"); !strings.Contains(got, `"Token":"any"`) {
		t.Errorf("kept as %s", got)
	}
	if got := execute(t, f, "q/execute", true); got != "dc1/web 0: " {
		t.Errorf("executed: %s", got)
	}
}
