package httpapi

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/pkg/sockets"
	"muster/contrib/testkit/testjwt"
)

// fakeIssuer is a network on which every address serves one key.
type fakeIssuer struct {
	sockets.Network
	key     atomic.Pointer[testjwt.Key] // nil: it is down
	fetches atomic.Int32
}

func (i *fakeIssuer) Dial(context.Context, *net.Dialer, string, string) (net.Conn, error) {
	i.fetches.Add(1)
	key := i.key.Load()
	if key == nil {
		return nil, fmt.Errorf("the issuer is down")
	}
	near, far := net.Pipe()
	go func() {
		defer far.Close()
		if _, err := far.Read(make([]byte, 4096)); err == nil {
			fmt.Fprint(far, "HTTP/1.0 200 OK\r\n\r\n", key.JWKS())
		}
	}()
	return near, nil
}

const (
	firstKey, secondKey testjwt.Key = "first", "second"

	jobsConfig = `"Config": {"JWKSURL": "http://127.0.0.1/keys", "JWTSupportedAlgs": ["EdDSA"], "ClaimMappings": {"job": "job", "as": "as"}}`
)

// loginFixture is a server in virtual time. Its method "jobs" binds the service in the claim job.
type loginFixture struct {
	*aclFixture
	issuer *fakeIssuer
}

func newLoginServer(t *testing.T, issuer *fakeIssuer) loginFixture {
	a := &aclFixture{config: acl.DefaultConfig(), tokens: map[string]acl.Token{}, resetFile: t.TempDir() + "/reset"}
	a.config.DefaultPolicy = "deny"
	a.fixture = newFixture(t, func(c *Config, d *Deps) { c.Addresses, c.Network, d.ACL = nil, issuer, a.aclDeps() })
	return loginFixture{a, issuer}
}

func withLogins(t *testing.T, test func(*testing.T, loginFixture)) {
	synctest.Test(t, func(t *testing.T) {
		f := newLoginServer(t, new(fakeIssuer))
		f.issuer.key.Store(new(firstKey))
		if _, err := f.consensus.Apply(t.Context(), &command.SetLevel{Level: catalog.LevelLogins}); err != nil {
			t.Fatal(err)
		}
		f.populate()
		f.setMethod("")
		f.manage("PUT", "/v1/acl/binding-rule", `{"AuthMethod": "JOBS", "Selector": "job in value", "BindType": "service", "BindName": "${value.job}"}`, new(acl.BindingRule))
		test(t, f)
	})
}

func (f loginFixture) setMethod(fields string) {
	f.t.Helper()
	f.manage("PUT", "/v1/acl/auth-method", `{"Name": "jobs", "Type": "jwt", `+fields+jobsConfig+`}`, new(acl.AuthMethod))
}

func loginBody(key testjwt.Key, job string) string {
	return fmt.Sprintf(`{"AuthMethod": "jobs", "BearerToken": %q}`, key.Sign(testjwt.Claims{"sub": "job:" + job, "job": job}))
}

// expect checks the status and a part of the answer to a request below /v1/.
func (f loginFixture) expect(who, request, body string, status int, want string) response {
	f.t.Helper()
	method, path, _ := strings.Cut(request, " ")
	r := f.as(who, method, "/v1/"+path, body)
	if r.status != status || !strings.Contains(r.body, want) {
		f.t.Errorf("%s %.200s as %q: %d %s\nwant %d %s", request, body, who, r.status, r.body, status, want)
	}
	return r
}

// login logs a job in, and gives the token its name.
func (f loginFixture) login(key testjwt.Key, job string) acl.Token {
	f.t.Helper()
	var token acl.Token
	if err := json.Unmarshal([]byte(f.expect("", "POST acl/login", loginBody(key, job), 200, "").body), &token); err != nil {
		f.t.Fatal(err)
	}
	f.tokens[job] = token
	return token
}

func TestLoginAndLogout(t *testing.T) {
	withLogins(t, func(t *testing.T, f loginFixture) {
		web := f.login(firstKey, "Web")
		f.login(firstKey, "db")
		if !web.Local || web.ExpirationTime != nil || web.AuthMethod != "jobs" || web.Workload != "job:Web" || web.Description != "token created via login" {
			t.Errorf("the token is %#v", web)
		}
		f.expect("manager", "PUT catalog/register", `{"Node": "ext", "Address": "192.0.2.1"}`, 200, "")
		const register = `{"Node": "ext", "SkipNodeUpdate": true, "Service": {"Service": "web"}}`
		f.expect("Web", "PUT catalog/register", register, 200, "true")
		f.expect("db", "PUT catalog/register", register, 403, `'service:write' on "web"`)

		// A client that does not know the fields of a login must not remove them.
		f.expect("manager", "PUT acl/token/"+web.AccessorID, `{"Local": true}`, 200, `"AuthMethod":"jobs","Workload":"job:Web"`)
		f.expect("manager", "PUT acl/token/"+web.AccessorID, `{"Local": true, "AuthMethod": "x"}`, 400, "Cannot change AuthMethod")
		f.expect("manager", "PUT acl/token/"+web.AccessorID+"/clone", "", 400, "Cannot clone")
		f.expect("reader", "GET acl/tokens?authmethod=jobs", "", 200, web.AccessorID)

		f.expect("", "POST acl/logout", "", 401, "")
		f.expect("manager", "POST acl/logout", "", 403, "Permission denied: the token does not come from a login")
		f.expect("Web", "POST acl/logout", "", 200, "true")
		f.expect("Web", "POST acl/logout", "", 403, "ACL not found")
		f.expect("db", "GET acl/token/self", "", 200, "job:db")
		f.expect("manager", "DELETE acl/auth-method/jobs", "", 200, "true")
		f.expect("db", "GET acl/token/self", "", 403, "ACL not found")
		f.expect("manager", "GET acl/binding-rules", "", 200, "[]")

		if log := f.log.String(); strings.Contains(log, web.SecretID) {
			t.Errorf("the log has a secret:\n%s", log)
		}
	})
}

func TestLoginTexts(t *testing.T) {
	withLogins(t, func(t *testing.T, f loginFixture) {
		method := func(fields string) string { return `{"Name": "m", "Type": "jwt", ` + fields + `}` }
		rule := func(fields string) string { return `{"AuthMethod": "jobs", ` + fields + `}` }
		const none = "10000000-0000-4000-8000-000000000009"
		for _, tc := range []struct {
			request, body string
			status        int
			want          string
		}{
			{"GET acl/auth-methods", "", 200, `[{"Name":"jobs","Type":"jwt","CreateIndex":6,"ModifyIndex":6}]`},
			{"GET acl/auth-method/x", "", 404, "ACL not found"},
			{"DELETE acl/auth-method/x", "", 404, "Cannot find auth method"},
			{"PUT acl/auth-method", "", 400, "no Name is set"},
			{"PUT acl/auth-method/other", method(jobsConfig), 400, `Name: "m" is not the "other" of the path`},
			{"PUT acl/auth-method", `{"Name": "k", "Type": "kubernetes", "Config": {"Host": "x"}}`, 400, `muster has no Type "kubernetes"`},
			{"PUT acl/auth-method", `{"Name": "a/b", "Type": "jwt"}`, 400, "invalid Name"},
			{"PUT acl/auth-method", method(`"Config": {}`), 400, "exactly one of"},
			{"PUT acl/auth-method", method(`"Config": {"JWKSURL": "file:///keys"}`), 400, "must start with https://"},
			{"PUT acl/auth-method", method(`"Config": {"JWKSURL": "http://127.0.0.1", "BoundAudience": ["x"]}`), 400, "BoundAudience"},
			{"PUT acl/auth-method", method(`"Config": {"JWKSURL": "http://127.0.0.1", "JWTSupportedAlgs": ["HS256"]}`), 400, "may only list RS256"},
			{"PUT acl/auth-method", method(`"Config": {"JWKSURL": "http://127.0.0.1", "ClaimMappings": {"a": "x", "b": "x"}}`), 400, "the same name"},
			{"PUT acl/auth-method", method(`"MaxTokenTTL": "59s", ` + jobsConfig), 400, "cannot be less than 1m"},
			{"PUT acl/auth-method", method(`"Config": {"JWKSURL": "http://127.0.0.1", "BoundAudiences": 7}`), 400, "a list"},
			{"PUT acl/auth-method", method(fmt.Sprintf(`"Config": {"JWTValidationPubKeys": %q, "JWTSupportedAlgs": "EdDSA", "BoundAudiences": "a,b"}`, firstKey.PEM())),
				200, `-----\n"],"JWTSupportedAlgs":["EdDSA"],"BoundAudiences":["a,b"]`},
			{"PUT acl/auth-method/m", `{"Type": "jwt", "MaxTokenTTL": 120000000000, ` + jobsConfig + `}`, 200, `"MaxTokenTTL":"2m0s"`},

			{"GET acl/binding-rules?authmethod=m", "", 200, "[]"},
			{"GET acl/binding-rule/" + none, "", 404, "ACL not found"},
			{"DELETE acl/binding-rule/" + none, "", 404, "Cannot find binding rule"},
			{"PUT acl/binding-rule/" + none, rule(`"BindType": "role", "BindName": "r"`), 404, "cannot find binding rule"},
			{"PUT acl/binding-rule", `{"AuthMethod": "x"}`, 400, `cannot find auth method with name "x"`},
			{"PUT acl/binding-rule", rule(`"BindType": "team", "BindName": "r"`), 400, `unknown BindType "team"`},
			{"PUT acl/binding-rule", rule(`"BindType": "role", "BindName": "${value.team}"`), 400, "${value.team} is not one of the method's ClaimMappings"},
			{"PUT acl/binding-rule", rule(`"BindType": "service", "BindName": "a b"`), 400, "no valid name"},
			{"PUT acl/binding-rule", rule(`"BindType": "role", "BindName": "r", "Selector": "=="`), 400, "invalid Selector"},
			{"PUT acl/binding-rule", rule(`"BindType": "templated-policy", "BindName": "builtin/node"`), 400, "name is required"},

			{"PUT acl/token", `{"AuthMethod": "jobs"}`, 400, "only a login sets AuthMethod"},
			{"PUT acl/login/import", `{"AuthMethod": "x"}`, 400, "cannot find auth method"},
			{"PUT acl/login/import", `{"AuthMethod": "JOBS", "SecretID": "` + none + `"}`, 200, `"AuthMethod":"jobs"`},
			{"POST acl/login", `{"AuthMethod": "x"}`, 403, `ACL not found: auth method "x" not found`},
			{"POST acl/login", `{"AuthMethod": "jobs", "BearerToken": "x"}`, 403, "Permission denied: the bearer token is not a signed JWT"},
			{"POST acl/login", `{"AuthMethod": "jobs", "BearerToken": "` + strings.Repeat("x", 40_000) + `"}`, 413, "the limit is 32768"},
			{"POST acl/login", loginBody(secondKey, "web"), 403, "Permission denied: no key of the issuer verifies"},
			{"POST acl/login", loginBody(firstKey, `web" {}`), 403, "no valid name for the BindType service"},
			{"POST acl/login", loginBody(firstKey, "\u212aafka"), 403, "no valid name for the BindType service"},
			{"POST acl/login", `{"AuthMethod": "jobs", "BearerToken": "` + firstKey.Sign(nil) + `"}`, 403, "Permission denied: no binding rule grants anything"},
			{"POST acl/login", strings.Replace(loginBody(firstKey, "web"), "{", `{"Meta": {"a": "b"}, `, 1), 200, `"token created via login: {\"a\":\"b\"}"`},
		} {
			f.expect("manager", tc.request, tc.body, tc.status, tc.want)
		}
		f.issuer.key.Store(nil)
		f.expect("manager", "PUT acl/auth-method", method(jobsConfig), 400, "error checking JWKSURL")
		f.config.PrimaryDatacenter = "dc2"
		f.expect("manager", "PUT acl/auth-method", method(`"TokenLocality": "global", `+jobsConfig), 400, "only the primary datacenter")
	})
}

func TestMatchingRulesAddUp(t *testing.T) {
	withLogins(t, func(t *testing.T, f loginFixture) {
		f.setMethod(`"MaxTokenTTL": "1h", "TokenLocality": "global", `)
		f.manage("PUT", "/v1/acl/role", `{"Name": "job-web"}`, new(acl.Role))
		for _, binds := range []string{
			`"node", "BindName": "n-${value.job}${value.as}"`, `"role", "BindName": "job-${value.job}"`, `"role", "BindName": "missing"`,
			`"policy", "BindName": "reader"`, `"policy", "BindName": "global-management", "Selector": "value.job == db"`, `"service", "BindName": "web"`,
			`"templated-policy", "BindName": "builtin/api-gateway", "BindVars": {"Name": "${value.job}"}`,
		} {
			f.manage("PUT", "/v1/acl/binding-rule", `{"AuthMethod": "jobs", "BindType": `+binds+`}`, new(acl.BindingRule))
		}
		token := f.login(firstKey, "web")
		got := fmt.Sprintln(token.Local, token.ExpirationTime.Sub(token.CreateTime), token.ServiceIdentities, token.NodeIdentities,
			len(token.Roles), token.Roles[0].Name, len(token.Policies), token.Policies[0].Name, token.TemplatedPolicies[0].String())
		if want := "false 1h0m0s [{web []}] [{n-web dc1}] 1 job-web 1 reader builtin/api-gateway for web\n"; got != want {
			t.Errorf("got %swant %s", got, want)
		}
	})
}

func TestKeysOfTheIssuer(t *testing.T) {
	withLogins(t, func(t *testing.T, f loginFixture) {
		f.login(firstKey, "web")
		f.issuer.key.Store(new(secondKey))
		f.login(secondKey, "web") // a new key works immediately
		f.expect("", "POST acl/login", loginBody(firstKey, "web"), 403, "no key of the issuer")

		// Another leader, or a restarted one, has the keys while the issuer is down.
		f.issuer.key.Store(nil)
		next := newLoginServer(t, f.issuer)
		var rows bytes.Buffer
		if err := cmp.Or(f.state.Snapshot().Persist(&rows), next.state.Restore(&rows)); err != nil {
			t.Fatal(err)
		}
		next.consensus.index = next.state.Applied()
		for range 2 {
			next.login(secondKey, "web")
			time.Sleep(24 * time.Hour)
		}
		if r := next.expect("", "POST acl/login", loginBody(firstKey, "web"), 500, "the issuer's keys cannot be fetched"); strings.Contains(r.body, "127.0.0.1") {
			t.Errorf("anybody learns the issuer's address: %s", r.body)
		}
		if log := next.log.String(); !strings.Contains(log, "the issuer is down") {
			t.Errorf("the log lacks the reason:\n%s", log)
		}

		// A withdrawn key stops working although no JWT has the new one.
		f.issuer.key.Store(new(firstKey))
		time.Sleep(5*time.Minute + time.Second)
		next.expect("", "POST acl/login", loginBody(secondKey, "web"), 403, "no key of the issuer")
	})
}

func TestBadLoginsAreBounded(t *testing.T) {
	withLogins(t, func(t *testing.T, f loginFixture) {
		f.login(firstKey, "web")
		for _, tc := range []struct {
			body           string
			least, longest time.Duration
			fetches        int32
		}{
			{`{"AuthMethod": "jobs"}`, 400 * time.Millisecond, 400 * time.Millisecond, 0},
			{loginBody(secondKey, "web"), 3 * time.Second, 5 * time.Second, 4},
		} {
			began, before := time.Now(), f.issuer.fetches.Load()
			var callers sync.WaitGroup
			for range 32 {
				callers.Go(func() { f.expect("", "POST acl/login", tc.body, http.StatusForbidden, "") })
			}
			synctest.Wait()
			f.login(firstKey, "web") // it only waits
			callers.Wait()
			if took, fetches := time.Since(began), f.issuer.fetches.Load()-before; took < tc.least || took > tc.longest || fetches != tc.fetches {
				t.Errorf("32 refusals took %v and %d fetches, want %v to %v and %d", took, fetches, tc.least, tc.longest, tc.fetches)
			}
		}
	})
}

func TestBadLoginsDelayOnlyTheirMethod(t *testing.T) {
	withLogins(t, func(t *testing.T, f loginFixture) {
		f.manage("PUT", "/v1/acl/auth-method", `{"Name": "other", "Type": "jwt", `+jobsConfig+`}`, new(acl.AuthMethod))
		for method, body := range map[string]string{
			"a withdrawn key": strings.Replace(loginBody(secondKey, "web"), "jobs", "other", 1),
			"no such method":  `{"AuthMethod": "none"}`,
		} {
			var callers sync.WaitGroup
			for range 64 {
				callers.Go(func() { f.expect("", "POST acl/login", body, http.StatusForbidden, "") })
			}
			synctest.Wait()
			began := time.Now()
			if f.login(firstKey, "web"); time.Since(began) > 0 {
				t.Errorf("logins with %s delay a good one by %v", method, time.Since(began))
			}
			callers.Wait()
		}
	})
}

func TestTokensOfAMethodAreBounded(t *testing.T) {
	withLogins(t, func(_ *testing.T, f loginFixture) {
		f.setMethod(`"MaxTokens": 5, `)
		for _, job := range []string{"a", "a", "b", "b"} {
			f.login(firstKey, job)
		}
		f.expect("", "POST acl/login", loginBody(firstKey, "a"), 507, `the workload "job:a" has 2 tokens`)
		f.login(firstKey, "c")
		f.expect("", "POST acl/login", loginBody(firstKey, "d"), 507, `the auth method "jobs" has 5 tokens`)
		f.expect("a", "POST acl/logout", "", 200, "")
		f.login(firstKey, "a")
	})
}
