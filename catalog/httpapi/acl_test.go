package httpapi

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"muster/catalog/acl"
	"muster/catalog/command"
)

// aclFixture is a server with ACLs enabled and named tokens: "manager" may do everything, "reader" has acl:read, and
// "nobody" has nothing.
type aclFixture struct {
	*fixture
	config    acl.Config
	tokens    map[string]acl.Token
	set       map[string]string // the agent's tokens, as set over HTTP
	resetFile string
}

func newACLFixture(t *testing.T) *aclFixture {
	a := &aclFixture{config: acl.DefaultConfig(), tokens: map[string]acl.Token{}, set: map[string]string{}, resetFile: filepath.Join(t.TempDir(), "acl-bootstrap-reset")}
	a.config.DefaultPolicy = "deny"
	a.fixture = newFixture(t, func(_ *Config, d *Deps) { d.ACL = a.aclDeps() })
	if _, err := a.consensus.Apply(t.Context(), &command.SetLevel{Level: 2}); err != nil {
		t.Fatal(err)
	}
	return a
}

func (a *aclFixture) aclDeps() *ACL {
	return &ACL{
		Resolver: acl.NewResolver("dc1", a.config.Fallback()), Config: func() acl.Config { return a.config }, ResetFile: a.resetFile,
		SetToken: func(kind, secret string) error { a.set[kind] = secret; return nil },
	}
}

// as sends a request with the named token. An unknown name is sent as the secret itself, and "" sends none.
func (a *aclFixture) as(who, method, path, body string) response {
	a.t.Helper()
	secret := who
	if token, known := a.tokens[who]; known {
		secret = token.SecretID
	}
	return a.do(method, path, body, "X-Consul-Token: "+secret)
}

// manage sends a request as "manager", expects success, and decodes the response.
func (a *aclFixture) manage(method, path, body string, into any) {
	a.t.Helper()
	r := a.as("manager", method, path, body)
	if r.status != 200 {
		a.t.Fatalf("%s %s %s: %d %s", method, path, body, r.status, r.body)
	}
	if err := json.Unmarshal([]byte(r.body), into); err != nil {
		a.t.Fatalf("%s: %v", r.body, err)
	}
}

// populate creates the tokens.
func (a *aclFixture) populate() *aclFixture {
	a.t.Helper()
	var manager, reader, nobody acl.Token
	a.manage("PUT", "/v1/acl/bootstrap", "", &manager)
	a.tokens["manager"] = manager
	var policy acl.Policy
	a.manage("PUT", "/v1/acl/policy", `{"Name": "reader", "Rules": "acl = \"read\""}`, &policy)
	a.manage("PUT", "/v1/acl/token", `{"Description": "reads", "Policies": [{"Name": "reader"}]}`, &reader)
	a.manage("PUT", "/v1/acl/token", `{}`, &nobody)
	a.tokens["reader"], a.tokens["nobody"] = reader, nobody
	return a
}

// Every ACL route that requires a permission denies callers without it.
func TestACLRoutesRequirePermission(t *testing.T) {
	a := newACLFixture(t).populate()
	before := a.consensus.applied()
	open := map[string]string{ // routes that do not require acl:read or acl:write
		"PUT /v1/acl/bootstrap": "nothing", "GET /v1/acl/replication": "nothing", "GET /v1/acl/token/self": "a token", "/v1/acl/{path}": "nothing", "PUT /v1/agent/token/{kind}": "agent:write",
		"POST /v1/acl/login": "a JWT", "POST /v1/acl/logout": "the token of a login",
	}
	checked := 0
	for _, rt := range a.routesUnder("/v1/acl/", "/v1/agent/token/") {
		for method := range maps.Keys(rt.Methods) {
			if open[method+" "+rt.Template] != "" || open[rt.Template] != "" {
				continue
			}
			checked++
			path := regexp.MustCompile(`{\w+}`).ReplaceAllString(rt.Template, "x")
			writes := method != http.MethodGet && !strings.Contains(path, "preview")
			level := map[bool]string{true: "write", false: "read"}[writes]
			for who, want := range map[string]string{
				"":       "Permission denied: anonymous token lacks permission 'acl:" + level + "'",
				"nobody": "Permission denied: token with AccessorID '" + a.tokens["nobody"].AccessorID + "' lacks permission 'acl:" + level + "'",
				"reader": "Permission denied: token with AccessorID '" + a.tokens["reader"].AccessorID + "' lacks permission 'acl:write'",
				"wrong":  "ACL not found",
			} {
				r := a.as(who, method, path, "{}")
				if who == "reader" && !writes {
					if r.status == 403 && r.body != "token does not exist: ACL not found" {
						t.Errorf("%s %s as %s: %d %s", method, path, who, r.status, r.body)
					}
				} else if r.status != 403 || !strings.HasPrefix(r.body, want) {
					t.Errorf("%s %s as %q: %d %s\nwant 403 %s", method, path, who, r.status, r.body, want)
				}
			}
		}
	}
	if checked < 23 || a.consensus.applied() != before {
		t.Errorf("%d methods were looked at, %d commands applied", checked, a.consensus.applied()-before)
	}
}

// Clients match these statuses and texts.
func TestACLTexts(t *testing.T) {
	a := newACLFixture(t).populate()
	const none = "10000000-0000-4000-8000-000000000009"
	reader := a.tokens["reader"]
	for _, tt := range []struct {
		who, method, path, body string
		status                  int
		want                    string
	}{
		{"", "PUT", "bootstrap", "", 403, "Permission denied: ACL bootstrap no longer allowed (reset index: 2)"},
		{"manager", "GET", "token/" + none, "", 403, "token does not exist: ACL not found"},
		{"manager", "GET", "policy/" + none, "", 404, "Requested policy does not exist: ACL not found"},
		{"manager", "GET", "policy/name/x/y", "", 404, "Requested policy does not exist: ACL not found"},
		{"manager", "GET", "role/" + none, "", 404, "Requested role does not exist: ACL not found"},
		{"manager", "DELETE", "token/" + none, "", 404, "Cannot find token to delete"},
		{"manager", "DELETE", "token/" + a.tokens["manager"].AccessorID, "", 400, "Deletion of the request's authorization token is not permitted"},
		{"manager", "PUT", "policy", `{"Name": "Reader"}`, 400, `Invalid Policy: A Policy with Name "Reader" already exists`},
		{"manager", "PUT", "policy", `{"Name": "x", "Rules": "kee \"\" {}"}`, 400, `Failed to parse ACL rules: 1:1: kee: unknown key, did you mean "key"?`},
		{"manager", "PUT", "policy", `{"Nam": "x"}`, 400, `Policy decoding failed: `},
		{"manager", "PUT", "token", ``, 400, `body: is missing`},
		{"manager", "PUT", "token", `{"SecretID": "<hidden>"}`, 400, `Invalid Token: SecretID`},
		{"manager", "PUT", "token/" + reader.AccessorID, `{"AccessorID": "` + none + `"}`, 400, `AccessorID: "` + none + `" is not the "` + reader.AccessorID + `" of the path`},
		{"manager", "PUT", "token/" + reader.AccessorID, `{"SecretID": "` + none + `"}`, 400, "Changing a token's SecretID is not permitted"},
		{"manager", "GET", "templated-policy/name/builtin/none", "", 400, `there is no templated policy "builtin/none"`},
		{"manager", "POST", "templated-policy/preview/builtin/service", "", 400, `validation error for templated policy "builtin/service": name is required`},
		{"manager", "GET", "auth-methods", "", 200, "[]"},
		{"manager", "GET", "tokens?authmethod=x", "", 200, "[]"},
		{"manager", "GET", "tokens?role=x&policy=y", "", 400, "can only filter by one of policy, role, servicename, authmethod"},
		{"manager", "GET", "oidc/callback", "", 404, "no such endpoint"},
		{"", "POST", "login", `{"AuthMethod": "x"}`, 403, `ACL not found: auth method "x" not found`},
		{"", "GET", "token/self", "", 403, "token does not exist: ACL not found"},
		{"", "GET", "replication", "", 200, `{"Enabled":false,"Running":false,`},
		{"manager", "POST", "token", "", 405, `method "POST" is not allowed here, only PUT`},
	} {
		if r := a.as(tt.who, tt.method, "/v1/acl/"+tt.path, tt.body); r.status != tt.status || !strings.HasPrefix(r.body, tt.want) {
			t.Errorf("%s %s %s: %d %s\nwant %d %s", tt.method, tt.path, tt.body, r.status, r.body, tt.status, tt.want)
		}
	}
	for _, token := range a.tokens {
		if strings.Contains(a.log.String(), token.SecretID) {
			t.Error("the log has a secret")
		}
	}
}

// acl:read shows all tokens, but no secret except the caller's own.
func TestSecretsAreHidden(t *testing.T) {
	a := newACLFixture(t).populate()
	reader, nobody := a.tokens["reader"], a.tokens["nobody"]
	for _, tt := range []struct {
		who, path string
		secrets   []string // in the order of the response
	}{
		{"nobody", "token/self", []string{nobody.SecretID}},
		{"reader", "token/" + nobody.AccessorID, []string{"<hidden>"}},
		{"reader", "token/" + nobody.AccessorID + "?expanded", []string{"<hidden>"}},
		{"reader", "token/self?expanded", []string{reader.SecretID}},
		{"reader", "tokens?policy=" + reader.Policies[0].ID, []string{reader.SecretID}},
		{"manager", "tokens?policy=" + reader.Policies[0].ID, []string{reader.SecretID}},
		{"manager", "token/" + acl.AnonymousID, []string{"anonymous"}},
	} {
		r := a.as(tt.who, "GET", "/v1/acl/"+tt.path, "")
		var got []string
		for _, m := range regexp.MustCompile(`"SecretID":"([^"]*)"`).FindAllStringSubmatch(r.body, -1) {
			got = append(got, strings.NewReplacer(`\u003c`, "<", `\u003e`, ">").Replace(m[1]))
		}
		if r.status != 200 || !slices.Equal(got, tt.secrets) {
			t.Errorf("%s as %s: %d, secrets %q, want %q\n%s", tt.path, tt.who, r.status, got, tt.secrets, r.body)
		}
	}
	if list := a.as("reader", "GET", "/v1/acl/tokens", "").body; strings.Count(list, "hidden") != 3 || strings.Contains(list, a.tokens["manager"].SecretID) {
		t.Errorf("the list is %s", list)
	}
}

// Clients update a row by sending back what they have read.
func TestTokenLifeCycle(t *testing.T) {
	a := newACLFixture(t).populate()
	var role acl.Role
	a.manage("PUT", "/v1/acl/role", `{"Name": "ops", "Policies": [{"Name": "reader"}], "ServiceIdentities": [{"ServiceName": "web"}]}`, &role)
	var token, clone acl.Token
	a.manage("PUT", "/v1/acl/token", `{"Description": "one", "Roles": [{"Name": "ops"}], "ExpirationTTL": "1h"}`, &token)
	if token.Roles[0] != (acl.Link{ID: role.ID, Name: "ops"}) || token.ExpirationTime == nil || token.SecretID == "" || token.CreateIndex == 0 {
		t.Errorf("made %#v", token)
	}
	again, err := json.Marshal(token)
	if err != nil {
		t.Fatal(err)
	}
	a.manage("PUT", "/v1/acl/token/"+token.AccessorID, strings.Replace(string(again), "one", "two", 1), &token)
	a.manage("PUT", "/v1/acl/token/"+token.AccessorID+"/clone", `{"Description": "three"}`, &clone)
	if token.Description != "two" || clone.Description != "three" || clone.SecretID == token.SecretID || clone.Roles[0].ID != role.ID {
		t.Errorf("updated %#v\ncloned %#v", token, clone)
	}
	a.tokens["clone"] = clone
	if r := a.as("clone", "GET", "/v1/acl/roles", ""); r.status != 200 || !strings.Contains(r.body, `"Name":"ops"`) {
		t.Errorf("the clone may not read: %d %s", r.status, r.body)
	}
	a.manage("PUT", "/v1/acl/role/"+role.ID, `{"Name": "ops2"}`, &role)
	if r := a.as("clone", "GET", "/v1/acl/roles", ""); r.status != 403 {
		t.Errorf("a role without policies still grants: %d %s", r.status, r.body)
	}
	for _, path := range []string{"token/" + clone.AccessorID, "role/" + role.ID, "policy/" + a.tokens["reader"].Policies[0].ID} {
		if r := a.as("manager", "DELETE", "/v1/acl/"+path, ""); r.status != 200 || r.body != "true" {
			t.Errorf("DELETE %s: %d %s", path, r.status, r.body)
		}
	}
	if r := a.as("clone", "GET", "/v1/acl/token/self", ""); r.status != 403 || r.body != "ACL not found" {
		t.Errorf("a deleted token: %d %s", r.status, r.body)
	}
	var tokens []acl.Token
	a.manage("GET", "/v1/acl/tokens?role="+role.ID, "", &tokens)
	if len(tokens) > 0 {
		t.Errorf("tokens keep a role that is gone: %+v", tokens)
	}
	var preview acl.Policy
	a.manage("POST", "/v1/acl/templated-policy/preview/builtin/node", `{"Name": "n1"}`, &preview)
	if !strings.Contains(preview.Rules, `node "n1"`) {
		t.Errorf("preview %+v", preview)
	}
	var policies []acl.Policy
	a.manage("GET", "/v1/acl/policies", "", &policies)
	if len(policies) != 2 || policies[0].Name != "global-management" || policies[0].Rules != "" {
		t.Errorf("policies %+v", policies)
	}
}

// An operator allows another bootstrap by writing the reset index to a file.
func TestBootstrapAgain(t *testing.T) {
	a := newACLFixture(t)
	if r := a.as("wrong", "GET", "/v1/acl/tokens", ""); r.status != 403 || !strings.HasPrefix(r.body, "ACL system must be bootstrapped") {
		t.Errorf("before the bootstrap: %d %s", r.status, r.body)
	}
	a.populate()
	for _, tt := range []struct {
		file   string
		status int
		want   string
	}{
		{"", 403, "no longer allowed (reset index: 2)"},
		{"soon", 403, "no longer allowed (reset index: 2)"},
		{"9", 403, "Invalid bootstrap reset index (specified 9, reset index: 2)"},
		{"2\n", 200, `"ID":"5ec4e700-0000-4000-8000-000000000001"`},
		{"", 403, "no longer allowed (reset index: 6)"},
	} {
		if tt.file != "" {
			if err := os.WriteFile(a.resetFile, []byte(tt.file), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if r := a.as("", "PUT", "/v1/acl/bootstrap", `{"BootstrapSecret": "5ec4e700-0000-4000-8000-000000000001"}`); r.status != tt.status || !strings.Contains(r.body, tt.want) {
			t.Errorf("with %q in the file: %d %s", tt.file, r.status, r.body)
		}
	}
	if _, err := os.Stat(a.resetFile); err == nil {
		t.Error("the file is still there")
	}
}

// A blocking read returns when a token is created, and fails when its own token is deleted.
func TestWaitForTokens(t *testing.T) {
	a := newACLFixture(t).populate()
	list := a.as("reader", "GET", "/v1/acl/tokens", "")
	wait := func(index string) <-chan response {
		done := make(chan response, 1)
		go func() {
			r, err := a.try(t.Context(), "GET", "/v1/acl/tokens?wait=1m&index="+index, "", "X-Consul-Token: "+a.tokens["reader"].SecretID)
			if err != nil {
				r.body = err.Error()
			}
			done <- r
		}()
		return done
	}
	next := wait(list.index())
	var token acl.Token
	a.manage("PUT", "/v1/acl/token", `{}`, &token)
	r := <-next
	if r.status != 200 || !strings.Contains(r.body, token.AccessorID) || r.header.Get("X-Consul-Default-ACL-Policy") != "deny" {
		t.Errorf("%d %s", r.status, r.body)
	}
	next = wait(r.index())
	if r := a.as("manager", "DELETE", "/v1/acl/token/"+a.tokens["reader"].AccessorID, ""); r.status != 200 {
		t.Fatal(r.body)
	}
	if r := <-next; r.status != 403 || r.body != "ACL not found" {
		t.Errorf("after the token was deleted: %d %s", r.status, r.body)
	}
}

// A client agent holds no secrets. It forwards requests, and adds its own default token if they have none.
func TestACLThroughClient(t *testing.T) {
	a := newACLFixture(t).populate()
	manager := a.tokens["manager"]
	a.config.Tokens.Default = acl.Secret(manager.SecretID) // the server's default token must not apply to forwarded requests
	client := &aclFixture{config: acl.DefaultConfig(), tokens: a.tokens, set: map[string]string{}}
	client.fixture = newFixture(t, func(_ *Config, d *Deps) { d.ACL, d.ToServer = client.aclDeps(), proxyTo(a.fixture) })
	for _, tt := range []struct {
		own, who, path string
		status         int
		want           string
	}{
		{"", "manager", "tokens", 200, manager.SecretID},
		{"", "", "tokens", 403, "Permission denied: anonymous token lacks"},
		{"reader", "", "token/self", 200, a.tokens["reader"].AccessorID},
		{"reader", "nobody", "token/self", 200, a.tokens["nobody"].AccessorID},
	} {
		client.config.Tokens.Default = acl.Secret(a.tokens[tt.own].SecretID)
		if r := client.as(tt.who, "GET", "/v1/acl/"+tt.path, ""); r.status != tt.status || !strings.Contains(r.body, tt.want) {
			t.Errorf("%s as %q through an agent with the token %q: %d %s", tt.path, tt.who, tt.own, r.status, r.body)
		}
	}
	if r := client.as("manager", "PUT", "/v1/acl/policy", `{"Name": "made"}`); r.status != 200 || client.consensus.applied() != 0 {
		t.Errorf("a policy made through a client: %d %s, %d commands of its own", r.status, r.body, client.consensus.applied())
	}
}

func TestSetAgentToken(t *testing.T) {
	a := newACLFixture(t).populate()
	if r := a.as("reader", "PUT", "/v1/agent/token/dns", `{"Token": "t"}`); r.status != 403 || !strings.Contains(r.body, `lacks permission 'agent:write' on "n1"`) {
		t.Errorf("%d %s", r.status, r.body)
	}
	if r := a.as("manager", "PUT", "/v1/agent/token/dns", `{"Token": "t"}`); r.status != 200 || fmt.Sprint(a.set) != "map[dns:t]" {
		t.Errorf("%d %s, %v", r.status, r.body, a.set)
	}
}

func TestNoACL(t *testing.T) {
	f := newFixture(t, nil)
	for path, methods := range map[string][]string{
		"/v1/acl/bootstrap": {"PUT"}, "/v1/acl/tokens": {"GET"}, "/v1/acl/token/self": {"GET"}, "/v1/acl/policy/name/x": {"GET"},
		"/v1/acl/role/x": {"GET", "PUT", "DELETE"}, "/v1/acl/login": {"POST", "PUT"}, "/v1/agent/token/default": {"PUT"},
	} {
		for _, method := range methods {
			if r := f.do(method, path, "{}"); r.status != 401 || r.body != "ACL support disabled" {
				t.Errorf("%s %s: %d %q", method, path, r.status, r.body)
			}
		}
	}
	if n := f.consensus.applied(); n != 0 {
		t.Errorf("%d commands were applied", n)
	}
}

func TestBootstrapStaysInItsDatacenter(t *testing.T) {
	a := newACLFixture(t)
	for what, r := range map[string]response{
		"to another datacenter":   a.do("PUT", "/v1/acl/bootstrap?dc=dc2", ""),
		"from another datacenter": a.do("PUT", "/v1/acl/bootstrap?dc=dc1", "", hopHeader+": 2"),
	} {
		if r.status != 403 || !strings.Contains(r.body, "not forwarded") {
			t.Errorf("%s: %d %s", what, r.status, r.body)
		}
	}
	a.config.PrimaryDatacenter = "DC1"
	if r := a.do("PUT", "/v1/acl/bootstrap?dc=dc1", ""); r.status != 200 {
		t.Errorf("in the primary datacenter: %d %s", r.status, r.body)
	}
}

func TestAuthorize(t *testing.T) {
	a := newACLFixture(t).populate()
	var policy acl.Policy
	a.manage("PUT", "/v1/acl/policy", `{"Name": "shop", "Rules": "key_prefix \"shop/\" { policy = \"read\" } key \"shop/a\" { policy = \"write\" }"}`, &policy)
	var shop acl.Token
	a.manage("PUT", "/v1/acl/token", `{"Policies": [{"Name": "shop"}]}`, &shop)
	a.tokens["shop"] = shop
	for _, c := range []struct {
		who, question string
		allow         bool
	}{
		{"shop", `"Resource":"key","Access":"write","Segment":"shop/a"`, true},
		{"shop", `"Resource":"key","Access":"write","Segment":"shop/b"`, false},
		{"shop", `"Resource":"key","Access":"read","Segment":"shop/b"`, true},
		{"shop", `"Resource":"operator","Access":"read"`, false},
		{"manager", `"Resource":"operator","Access":"write"`, true},
		{"", `"Resource":"key","Access":"read","Segment":"shop/a"`, false},
	} {
		want := fmt.Sprintf(`[{%s,"Allow":%v}]`, c.question, c.allow)
		if r := a.as(c.who, "POST", "/v1/internal/acl/authorize", "[{"+c.question+"}]"); r.status != 200 || r.body != want {
			t.Errorf("%s: %d %s, want %s", c.who, r.status, r.body, want)
		}
	}
	for body, status := range map[string]int{`[]`: 200, `[{"Resource":"kee","Access":"read"}]`: 400, `[{"Resource":"key","Access":"deny"}]`: 400, `{`: 400} {
		if r := a.as("shop", "POST", "/v1/internal/acl/authorize", body); r.status != status {
			t.Errorf("%s: %d %s, want %d", body, r.status, r.body, status)
		}
	}
	if r := a.as("wrong", "POST", "/v1/internal/acl/authorize", "[]"); r.status != 403 {
		t.Errorf("a wrong token: %d %s", r.status, r.body)
	}
}
