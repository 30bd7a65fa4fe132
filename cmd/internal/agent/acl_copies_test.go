package agent

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"muster/catalog/acl"
	"muster/catalog/api"
	"muster/contrib/testkit/testjwt"
	"muster/contrib/testkit/testwait"
)

// secondaryFiles are those of Consul's manual, with a management token that Consul ignores there.
var secondaryFiles = map[string]string{"acl.json": `{"primary_datacenter": "dc1", "acl": {"enabled": true, "default_policy": "deny", "enable_token_replication": true,
	"tokens": {"replication": "` + aclID(4) + `", "agent": "` + agentToken + `", "initial_management": "` + rootToken + `"}}}`}

// ownTokenFiles are those of a datacenter with its own management token.
func ownTokenFiles(secret string) map[string]string {
	return aclFile(`, "default_policy": "deny", "tokens": {"initial_management": "` + secret + `", "agent": "` + secret + `", "replication": "` + aclID(4) + `"}`)
}

// startPrimary starts dc1 with the tokens of makeTokens, and a replication token.
func startPrimary(t *virtualT) *testAgent {
	dc1 := setup{dc: "dc1", files: ownTokenFiles(rootToken)}.startCluster(t, 1, 0)
	a := dc1.by["s1"]
	a.awaitRoot()
	a.makeTokens()
	a.mustPut(as(rootToken, "/v1/acl/policy"), `{"Name": "replication", "Rules": "acl = \"write\""}`)
	a.mustPut(as(rootToken, "/v1/acl/token"), `{"SecretID": "`+aclID(4)+`", "Policies": [{"Name": "replication"}]}`)
	return a
}

// joinPrimary joins another datacenter without a token of this one.
func (a *testAgent) joinPrimary(primary *testAgent) {
	a.t.Helper()
	if _, err := a.node.WAN.Join(a.t.Context(), []string{primary.node.WAN.Addr().String()}); err != nil {
		a.t.Fatal(err)
	}
}

func (a *testAgent) awaitSelf(secret string, status int) {
	a.t.Helper()
	testwait.Equal(a.t, "the token "+secret+" at "+a.name, fmt.Sprint(status), func() string {
		return fmt.Sprint(a.status("GET", as(secret, "/v1/acl/token/self"), ""))
	})
}

// answer decodes the response to a request that must succeed.
func answer[T any](a *testAgent, method, path, body string) (out T) {
	a.t.Helper()
	if code, text := a.call(method, path, body); code != 200 || json.Unmarshal([]byte(text), &out) != nil {
		a.t.Fatalf("%s %s at %s: %d %s", method, path, a.name, code, text)
	}
	return out
}

func (a *testAgent) awaitReplication(what string, holds func(api.ACLReplication) bool) {
	a.t.Helper()
	testwait.NoError(a.t, what, func() error {
		var status api.ACLReplication
		if _, text := a.call("GET", "/v1/acl/replication", ""); json.Unmarshal([]byte(text), &status) != nil || !holds(status) {
			return fmt.Errorf("%s", text)
		}
		return nil
	})
}

func TestSecondaryFromConsulsFiles(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		primary := startPrimary(t)
		dc2 := &testCluster{t: t, by: map[string]*testAgent{}}
		server := dc2.start(setup{name: "s1", dc: "dc2", expect: 1, dataDir: t.TempDir(), files: secondaryFiles})
		server.awaitLatestLevel()
		if code := server.status("PUT", "/v1/acl/bootstrap", ""); code != 403 {
			t.Errorf("a bootstrap has status %d", code)
		}
		server.joinPrimary(primary)
		client := dc2.start(setup{name: "c1", dc: "dc2", client: true, dataDir: t.TempDir(), files: secondaryFiles})
		client.awaitSelf(webToken, 200)
		client.resolves("the primary's catalog", "s1.node.dc1.consul", primary.addr())

		own := answer[acl.Token](client, "GET", as(rootToken, "/v1/acl/token/self"), "")
		_, list := client.call("GET", as(rootToken, "/v1/acl/tokens"), "")
		if !own.Copied || own.SecretID != rootToken || strings.Contains(list, webToken) || strings.Contains(list, "SecretHash") {
			t.Errorf("%+v in %s", own, list)
		}

		// A global row goes to the primary, also from there, and a local token stays.
		answer[acl.Policy](primary, "PUT", as(rootToken, "/v1/acl/policy?dc=dc2"), `{"ID": "`+aclID(5)+`", "Name": "keys", "Rules": "key_prefix \"\" { policy = \"write\" }"}`)
		global := answer[acl.Token](client, "PUT", as(rootToken, "/v1/acl/token"), `{}`)
		client.awaitSelf(global.SecretID, 200)
		path := as(rootToken, "/v1/acl/token/"+global.AccessorID)
		answer[acl.Token](client, "PUT", path, `{"SecretID": "<hidden>", "Policies": [{"Name": "keys"}]}`)
		primary.mustPut(as(global.SecretID, "/v1/kv/a"), "1")
		local := answer[acl.Token](client, "PUT", as(rootToken, "/v1/acl/token"), `{"Local": true, "Policies": [{"Name": "keys"}, {"Name": "replication"}]}`)
		primary.awaitSelf(local.SecretID, 403)
		if code, text := client.call("DELETE", as(local.SecretID, "/v1/acl/token/"+global.AccessorID), ""); code != 403 || !strings.Contains(text, "is a copy") {
			t.Errorf("a local token deletes a copy: %d %s", code, text)
		}
		answer[bool](client, "DELETE", path, "")
		primary.awaitSelf(global.SecretID, 403)
		client.awaitSelf(global.SecretID, 403)

		// A restored primary deletes no copy unasked.
		older := answer[acl.Token](client, "PUT", as(rootToken, "/v1/acl/token"), `{}`)
		_, snapshot := primary.call("GET", as(rootToken, "/v1/snapshot"), "")
		newer := answer[acl.Token](primary, "PUT", as(rootToken, "/v1/acl/token"), `{}`)
		client.awaitSelf(newer.SecretID, 200)
		primary.mustPut(as(rootToken, "/v1/snapshot"), snapshot)
		client.awaitReplication("a pause", func(r api.ACLReplication) bool { return !r.Running && strings.Contains(r.LastErrorMessage, "restored") })
		testwait.Until(t, "the stored pause", func() bool { return server.node.State.Snapshot().ACLSource().Paused })
		for accessor, want := range map[string]string{older.AccessorID: "dc1 has made the change, but", newer.AccessorID: "dc1 lacks this row, but"} {
			if code, text := client.call("DELETE", as(rootToken, "/v1/acl/token/"+accessor), ""); code != 409 || !strings.HasPrefix(text, want) {
				t.Errorf("a revocation during the pause: %d %s, want %s", code, text, want)
			}
		}
		primary.awaitSelf(older.SecretID, 403)
		deleted := []string{"token " + newer.AccessorID, "token " + older.AccessorID}
		slices.Sort(deleted)
		for _, force := range []bool{false, true} {
			client.awaitSelf(newer.SecretID, 200)
			r := answer[api.ACLPrimaryResult](client, "PUT", as(rootToken, "/v1/acl/replication"), fmt.Sprintf(`{"Primary": "dc1", "Force": %v}`, force))
			if r.Done != force || !slices.Equal(slices.Sorted(slices.Values(r.Deleted)), deleted) {
				t.Errorf("with Force %v: %+v", force, r)
			}
		}
		client.awaitSelf(newer.SecretID, 403)
		client.awaitReplication("the copying", func(r api.ACLReplication) bool { return r.Running && r.SourceDatacenter == "dc1" })

		// The copies outlast the primary, and its successor can change them.
		if err := primary.Close(); err != nil {
			t.Error(err)
		}
		client.awaitReplication("the outage", func(r api.ACLReplication) bool { return !r.Running })
		client.mustPut(as(local.SecretID, "/v1/kv/a"), "1")
		if code := client.status("DELETE", as(rootToken, "/v1/acl/policy/"+aclID(5)), ""); code != 500 {
			t.Errorf("a global write without the primary has status %d", code)
		}
		_, snapshot = server.call("GET", as(rootToken, "/v1/snapshot"), "")
		answer[api.ACLPrimaryResult](client, "PUT", as(rootToken, "/v1/acl/replication"), `{"Primary": "dc2"}`)
		server.mustPut(as(rootToken, "/v1/snapshot"), snapshot) // does not make it a secondary again
		answer[bool](server, "DELETE", as(rootToken, "/v1/acl/policy/"+aclID(5)), "")
		client.awaitSelf(webToken, 200)
	})
}

func TestNewTokenWorksInSecondaryAtOnce(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		primary := startPrimary(t)
		dc2 := &testCluster{t: t, by: map[string]*testAgent{}}
		for _, s := range []setup{{name: "s1", expect: 2}, {name: "s2", expect: 2}, {name: "c1", client: true}} {
			s.dc, s.dataDir, s.files = "dc2", t.TempDir(), secondaryFiles
			if a := dc2.start(s); !s.client {
				a.joinPrimary(primary)
			}
		}
		for _, a := range dc2.running() {
			a.shows(as(webToken, "/v1/catalog/nodes?stale"), 200, `"c1"`)
		}
		for range 10 {
			for _, a := range dc2.running() {
				token := answer[acl.Token](primary, "PUT", as(rootToken, "/v1/acl/token"), `{}`)
				a.want("GET", as(token.SecretID, "/v1/catalog/services?stale"), "", 200, "{}")
			}
		}
		if err := primary.Close(); err != nil {
			t.Error(err)
		}
		for _, a := range dc2.running() {
			a.shows(as("unknown", "/v1/catalog/services"), 403, "ACL not found")
		}
	})
}

func TestExistingDatacenterStartsToCopy(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		primary := startPrimary(t)
		files := ownTokenFiles(aclID(6))
		files["primary.json"] = `{"primary_datacenter": "dc1"}`
		a := setup{dc: "dc2", files: files}.startCluster(t, 1, 0).by["s1"]
		a.awaitSelf(aclID(6), 200)
		own := answer[acl.Policy](a, "PUT", as(aclID(6), "/v1/acl/policy"), `{"Name": "agents"}`)
		a.joinPrimary(primary)
		a.resolves("the primary's catalog", "s1.node.dc1.consul", primary.addr())

		for _, force := range []bool{false, true} {
			a.awaitSelf(rootToken, 403)
			r := answer[api.ACLPrimaryResult](a, "PUT", as(aclID(6), "/v1/acl/replication"), fmt.Sprintf(`{"Primary": "DC1", "Force": %v}`, force))
			if r.Done != force || len(r.Collisions) != 1 || r.Collisions[0].CopiedAs != "agents-dc1" {
				t.Errorf("with Force %v: %+v", force, r)
			}
		}
		renamed := answer[acl.Policy](a, "GET", as(rootToken, "/v1/acl/policy/name/agents-dc1"), "")
		if code, text := a.call("PUT", as(rootToken, "/v1/acl/policy/"+renamed.ID), `{"Name": "agents-dc1"}`); code != 400 || !strings.Contains(text, "?dc=dc1") {
			t.Errorf("an update that would rename the original: %d %s", code, text)
		}
		for path, name := range map[string]string{"/v1/acl/token": "agents", "/v1/acl/role": "agents-dc1"} {
			body := `{"Policies": [{"Name": "` + name + `"}]}`
			if path == "/v1/acl/role" {
				body = `{"Name": "r", ` + body[1:]
			}
			if code, text := a.call("PUT", as(rootToken, path), body); code != 400 || !strings.Contains(text, "by its ID") {
				t.Errorf("a link to %s, which is another row in the primary: %d %s", name, code, text)
			}
		}
		answer[acl.Policy](a, "PUT", as(rootToken, "/v1/acl/policy/"+own.ID), `{"Name": "mine"}`)
		testwait.Equal(t, "the name that is free again", "agents", func() string {
			return answer[acl.Policy](a, "GET", as(rootToken, "/v1/acl/policy/"+renamed.ID), "").Name
		})
		if answer[acl.Role](a, "PUT", as(aclID(6), "/v1/acl/role"), `{"Name": "here"}`); primary.status("GET", as(rootToken, "/v1/acl/role/name/here"), "") != 404 {
			t.Error("a token of dc2 has written in dc1")
		}

		primary.mustPut(as(rootToken, "/v1/agent/token/replication"), `{"Token": "`+rootToken+`"}`)
		testwait.NoError(t, "the refusal of a cycle", func() error {
			if _, text := primary.call("PUT", as(rootToken, "/v1/acl/replication"), `{"Primary": "dc2", "Force": true}`); !strings.Contains(text, "it copies from dc1") {
				return fmt.Errorf("%s", text)
			}
			return nil
		})
	})
}

// trustJWTs creates the auth method ci, which binds the role web, and returns the body of a login.
func (a *testAgent) trustJWTs(locality string) string {
	a.t.Helper()
	const issuer = testjwt.Key("issuer")
	a.mustPut(as(rootToken, "/v1/acl/auth-method"), fmt.Sprintf(`{"Name": "ci", "Type": "jwt", "TokenLocality": %q, "Config": {"JWTSupportedAlgs": ["EdDSA"], "JWTValidationPubKeys": [%q]}}`,
		locality, issuer.PEM()))
	a.mustPut(as(rootToken, "/v1/acl/binding-rule"), `{"AuthMethod": "ci", "BindType": "role", "BindName": "web"}`)
	return fmt.Sprintf(`{"AuthMethod": "ci", "BearerToken": %q}`, issuer.Sign(testjwt.Claims{"sub": "job"}))
}

func TestLoginsInSecondary(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		primary := startPrimary(t)
		primary.mustPut(as(rootToken, "/v1/acl/policy"), `{"Name": "web", "Rules": "key \"web\" { policy = \"write\" }"}`)
		primary.mustPut(as(rootToken, "/v1/acl/role"), `{"Name": "web", "Policies": [{"Name": "web"}]}`)
		globalLogin := primary.trustJWTs(acl.GlobalTokens)
		global := answer[acl.Token](primary, "POST", "/v1/acl/login", globalLogin)
		a := setup{name: "s1", dc: "dc2", dataDir: t.TempDir(), files: secondaryFiles}.start(t)
		a.joinPrimary(primary)
		a.awaitSelf(global.SecretID, 200)
		body := `{"Name": "ci", "Type": "jwt", "TokenLocality": "global", "Config": {"JWKSURL": "http://127.0.0.1:1/"}}`
		if code, text := a.call("PUT", as(rootToken, "/v1/acl/auth-method"), body); code != 400 || !strings.Contains(text, "only the primary") {
			t.Errorf("a method for global tokens: %d %s", code, text)
		}

		// A method of the same name here has no part in the primary's tokens.
		a.trustJWTs(acl.LocalTokens)
		before := answer[acl.Token](a, "GET", as(global.SecretID, "/v1/acl/token/self"), "")
		answer[bool](a, "DELETE", as(rootToken, "/v1/acl/auth-method/ci"), "")
		if after := answer[acl.Token](a, "GET", as(global.SecretID, "/v1/acl/token/self"), ""); after.CreateIndex != before.CreateIndex || after.Workload != "job" {
			t.Errorf("the copy was %+v, and is %+v", before, after)
		}
		answer[bool](a, "POST", as(global.SecretID, "/v1/acl/logout"), "")
		primary.awaitSelf(global.SecretID, 403)
		a.awaitSelf(global.SecretID, 403)

		login := a.trustJWTs(acl.LocalTokens)
		if err := primary.Close(); err != nil {
			t.Error(err)
		}
		local := answer[acl.Token](a, "POST", "/v1/acl/login", login)
		a.mustPut(as(local.SecretID, "/v1/kv/web"), "1")
		answer[bool](a, "POST", as(local.SecretID, "/v1/acl/logout"), "")
	})
}
