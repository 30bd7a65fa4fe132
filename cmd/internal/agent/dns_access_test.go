package agent

import (
	"fmt"
	"log/slog"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/dns/resolve"
)

func aclID(n int) string { return fmt.Sprintf("10000000-0000-4000-8000-%012d", n) }

// policy and token are changes that make such things. A token's secret is "secret" and its number.
func policy(n int, rules string) *catalog.ChangeACL {
	return &catalog.ChangeACL{Change: acl.Change{SetPolicy: &acl.Policy{ID: aclID(n), Name: fmt.Sprint("p", n), Rules: rules}}}
}

func token(n, policy int, expires *time.Time) *catalog.ChangeACL {
	return &catalog.ChangeACL{Change: acl.Change{SetToken: &acl.Token{
		AccessorID: aclID(n), SecretID: fmt.Sprint("secret", n), ExpirationTime: expires,
		Grants: acl.Grants{Policies: []acl.Link{{ID: aclID(policy)}}},
	}}}
}

// TestAccessOfDNS changes one thing after the other. What DNS may tell is the same value as long as it is the same.
func TestAccessOfDNS(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		state := catalog.New()
		log := slog.New(slog.DiscardHandler)
		x := &access{
			resolver: acl.NewResolver("dc1", acl.Deny), settings: acl.DefaultConfig(), tokens: newOwnTokens(acl.AgentTokens{}, "", log), log: log,
			standing: func() (time.Duration, bool) { return 0, true },
		}
		x.settings.DownPolicy = "deny"
		tomorrow := time.Now().Add(24 * time.Hour)
		var last *resolve.Access
		for _, step := range []struct {
			name    string
			do      catalog.Command
			secrets *acl.AgentTokens
			wait    time.Duration
			age     time.Duration
			changes bool
			want    string
		}{
			{name: "no token", changes: true, want: acl.AnonymousID},
			{name: "a level", do: &catalog.SetLevel{Level: catalog.Level, Lineage: catalog.Lineage{1}}, want: acl.AnonymousID},
			{name: "a secret before there are tokens", secrets: &acl.AgentTokens{Default: "secret2"}, want: acl.AnonymousID},
			{name: "the policy", do: policy(1, `service_prefix "" { policy = "read" }`), want: acl.AnonymousID},
			{name: "the bootstrap", do: &catalog.ChangeACL{Change: acl.InitialToken("root", acl.Fresh{Now: time.Now(), ID: aclID(9)})}, changes: true, want: "ACL not found"},
			{name: "the token", do: token(2, 1, &tomorrow), changes: true, want: aclID(2)},
			{name: "another token", do: token(3, 1, nil), want: aclID(2)},
			{name: "acl.tokens.dns", secrets: &acl.AgentTokens{Default: "secret2", DNS: "secret3"}, changes: true, want: aclID(3)},
			{name: "and back", secrets: &acl.AgentTokens{Default: "secret2"}, changes: true, want: aclID(2)},
			{name: "no server for long", age: time.Minute, changes: true, want: errNoServer.Error()},
			{name: "a server again", changes: true, want: aclID(2)},
			{name: "time", wait: time.Hour, want: aclID(2)},
			{name: "the end of the token", wait: 23 * time.Hour, changes: true, want: "ACL not found"},
		} {
			if step.do != nil {
				if _, err := state.Apply(state.Applied()+1, step.do); err != nil {
					t.Fatal(step.name, err)
				}
			}
			if step.secrets != nil {
				x.tokens.configure(*step.secrets)
			}
			time.Sleep(step.wait)
			access := x.forDNS(state.Snapshot(), step.age)
			got := x.dns.last.Load().who.AccessorID
			if err := x.dns.last.Load().err; err != nil {
				got = err.Error()
			}
			if got != step.want || (access != last) != step.changes {
				t.Errorf("%s: %s, changed %t; want %s, %t", step.name, got, access != last, step.want, step.changes)
			}
			if n := testing.AllocsPerRun(10, func() { x.forDNS(state.Snapshot(), step.age) }); n > 0 {
				t.Errorf("%s: %v allocations", step.name, n)
			}
			last = access
		}
	})
}

// TestDNSByToken follows a permission from the API to what clients, `muster why` and `muster doctor` are told.
func TestDNSByToken(t *testing.T) {
	a := startAgent(t, t.TempDir(), map[string]string{"a.json": `{
		"acl": {"enabled": true, "default_policy": "deny", "tokens": {"initial_management": "root", "agent": "root"}},
		"services": [{"name": "web", "address": "192.0.2.1", "port": 80, "token": "root"}]}`})
	name := "web.service.consul"
	answered := func() string {
		r, err := a.ask(t.Context(), name)
		if r == nil {
			return err.Error()
		}
		return r.Rcode + " " + extended(r)
	}
	eventually(t, "without a token", "NOERROR ", answered)
	eventually(t, "the first token", "200", func() string {
		code, _ := a.call("GET", "/v1/acl/token/self?token=root", "")
		return fmt.Sprint(code)
	})
	for _, put := range []struct{ path, body string }{
		{"acl/policy", `{"Name": "nodes", "Rules": "node_prefix \"\" { policy = \"read\" }"}`},
		{"acl/token", `{"AccessorID": "` + aclID(2) + `", "SecretID": "` + aclID(3) + `", "Policies": [{"Name": "nodes"}]}`},
		{"agent/token/dns", `{"Token": "` + aclID(3) + `"}`},
	} {
		if code, text := a.call("PUT", "/v1/"+put.path+"?token=root", put.body); code != 200 {
			t.Fatal(put.path, code, text)
		}
	}
	eventually(t, "with a token that lacks a permission", "REFUSED 18", answered)
	if got, want := brief(a.explain("name=web.service.consul&token=root")), `REFUSED (token `+aclID(2)+` lacks service:read on "web")`; got != want {
		t.Errorf("explained as %s, want %s", got, want)
	}
	for query, answer := range map[string]string{"root": "NOERROR ", "unknown": "REFUSED 18", "": "REFUSED 18"} {
		name = "with-" + query + ".query.consul"
		body := fmt.Sprintf(`{"Name": "with-%s", "Token": %q, "Service": {"Service": "web"}}`, query, query)
		if code, text := a.call("POST", "/v1/query?token=root", body); code != 200 {
			t.Fatal(query, code, text)
		}
		eventually(t, "a query with the token "+query, answer, answered)
	}
	want := map[string]string{"dns_accessor": aclID(2), "dns_lacks": "service:read on all names"}
	got := a.stats()["acl"]
	delete(got, "agent_accessor")
	if !maps.Equal(got, want) {
		t.Errorf("stats are %v, want %v", got, want)
	}
}
