package httpapi

import (
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	"uuid"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/httpapi/internal/endpoint"
	"muster/contrib/testkit/testhost"
	"muster/metrics"
)

// Every method of every route declares a permission. A route without one is closed.
func TestRoutesDeclarePermission(t *testing.T) {
	g := newACLAgent(t, nil)
	for _, rt := range g.routes {
		for name, m := range rt.Methods {
			if !m.Permission.Declared() {
				t.Errorf("%s %s declares no permission", name, rt.Template)
			}
		}
	}
	forgotten := endpoint.NewRoute("/forgotten", endpoint.Local, endpoint.Get(endpoint.Permission{}, doNothing))
	r := httptest.NewRequest("GET", "/forgotten", nil)
	r.Header.Set("X-Consul-Token", g.tokens["manager"].SecretID)
	w := httptest.NewRecorder()
	if g.dispatcher.Serve(w, r, &forgotten, nil, new(recorder).sent); w.Code != http.StatusForbidden {
		t.Errorf("a route without a permission: %d %s", w.Code, w.Body)
	}
	off := newFixture(t, nil)
	w = httptest.NewRecorder()
	if off.dispatcher.Serve(w, r, &forgotten, nil, new(recorder).sent); w.Code != http.StatusOK {
		t.Errorf("without ACLs: %d %s", w.Code, w.Body)
	}
}

// One caller's result is never served to another, in any consistency mode.
func TestResultsAreNotShared(t *testing.T) {
	g := newACLAgent(t, nil)
	client := g.newClient()
	for _, mode := range []string{"", "cached", "stale", "consistent"} {
		for _, agent := range []*aclAgent{g, client} {
			for who, want := range map[string]bool{"manager": true, "service": false, "reads": true, "": false} {
				if r := agent.as(who, "GET", "/v1/health/service/db?"+mode, ""); r.status != 200 || strings.Contains(r.body, "10.0.0.2") != want {
					t.Errorf("?%s as %q: %d %s", mode, who, r.status, r.body)
				}
			}
		}
	}
}

// ACL filtering happens before ?filter, limits and counts.
func TestACLFilteringComesFirst(t *testing.T) {
	g := newACLAgent(t, nil)
	for path, want := range map[string]string{
		"/v1/health/state/any?filter=ServiceName==db":         "[]",
		"/v1/catalog/services?filter=ServiceName==db":         "{}",
		"/v1/catalog/node/n2?filter=Service==db":              `"Services":{}`,
		"/v1/kv/?keys":                                        "[]",
		"/v1/session/list":                                    "[]",
		"/v1/query/q/execute?limit=1":                         `"ServiceName":"web"`,
		"/v1/internal/ui/nodes?filter=db+in+Services.Service": "[]",
		"/v1/health/service/db?near=n2&passing":               "[]",
		"/v1/prometheus/sd?service=db":                        "[]",
		"/v1/agent/services?filter=Service==db":               "{}",
		"/v1/agent/health/service/id/web-1":                   `"CheckID":"disk"`,
	} {
		if r := g.as("service", "GET", path, ""); r.status >= 400 && r.status != 429 || !strings.Contains(r.body, want) {
			t.Errorf("%s: %d %s, want %s", path, r.status, r.body, want)
		}
	}
	for who, want := range map[string]int{"manager": 200, "service": 404} {
		if r := g.as(who, "GET", "/v1/kv/app/?keys", ""); r.status != want {
			t.Errorf("?keys as %s: %d %s, want %d", who, r.status, r.body, want)
		}
	}
}

// A denied operation is reported at any position in a transaction, and nothing is applied.
func TestTxnChecksEach(t *testing.T) {
	g := newACLAgent(t, nil)
	client := g.newClient()
	may, mayNot := `{"KV": {"Verb": "set", "Key": "app/x"}}`, `{"KV": {"Verb": "set", "Key": "app/secret/x"}}`
	for i := range 4 {
		ops := []string{may, may, may, may}
		ops[i] = mayNot
		for _, agent := range []*aclAgent{g, client} {
			before := g.consensus.applied()
			r := agent.as("keys", "PUT", "/v1/txn", "["+strings.Join(ops, ",")+"]")
			if want := fmt.Sprintf(`"Errors":[{"OpIndex":%d,"What":"Permission denied: `, i); r.status != 409 || !strings.Contains(r.body, want) || g.consensus.applied() != before {
				t.Errorf("operation %d: %d %s", i, r.status, r.body)
			}
		}
	}
	for _, agent := range []*aclAgent{g, client} {
		r := agent.as("keys", "PUT", "/v1/txn", `[{"KV": {"Verb": "get", "Key": "other"}}, {"KV": {"Verb": "get", "Key": "app/a"}}, `+may+`]`)
		if r.status != 200 || strings.Contains(r.body, `"other"`) || !strings.Contains(r.body, `"app/a","Flags":0,"Value":"`+base64.StdEncoding.EncodeToString([]byte("v"))) {
			t.Errorf("%d %s", r.status, r.body)
		}
	}
}

// With enable_key_list_policy, listing keys requires the level "list".
func TestKeyListPolicy(t *testing.T) {
	g := newACLAgent(t, nil)
	g.config.EnableKeyListPolicy = true
	g.grant("lists", `key_prefix "app/" { policy = "list" }`)
	for _, tt := range []struct {
		who, path string
		status    int
	}{
		{"lists", "app/?keys", 200}, {"lists", "app/?recurse", 200}, {"lists", "?recurse", 403}, {"reads", "app/?keys", 403}, {"reads", "app/a", 200},
		{"writes", "?keys", 200},
	} {
		if r := g.as(tt.who, "GET", "/v1/kv/"+tt.path, ""); r.status != tt.status {
			t.Errorf("%s as %s: %d %s", tt.path, tt.who, r.status, r.body)
		}
	}
}

// Report-only mode counts denials and allows the requests, except those for ACL data.
func TestReportOnly(t *testing.T) {
	var mu sync.Mutex
	only, counted := true, map[Refusal]int{}
	g := newACLAgent(t, func(_ *Config, d *Deps) {
		d.ACL.ReportOnly = func() bool { mu.Lock(); defer mu.Unlock(); return only }
		d.ACL.Refused = func(r Refusal) { mu.Lock(); defer mu.Unlock(); counted[r]++ }
	})
	for _, tt := range []struct {
		who, method, path string
		status            int
		has               string
		counts            Refusal
	}{
		{"", "GET", "/v1/kv/app/a", 200, `"app/a"`, Refusal{Route: "/v1/kv/{key}", What: "key", Level: "read", Reported: true}},
		{"nobody", "GET", "/v1/kv/app/a?raw", 200, "v", Refusal{Route: "/v1/kv/{key}", What: "token", Level: "", Reported: true}},
		{"service", "GET", "/v1/health/service/db", 200, "10.0.0.2", Refusal{Route: "/v1/health/service/{service}", What: "results", Level: "read", Reported: true}},
		{"service", "GET", "/v1/agent/services", 200, `"db"`, Refusal{Route: "/v1/agent/services", What: "results", Level: "read", Reported: true}},
		{"keys", "PUT", "/v1/kv/other", 200, "true", Refusal{Route: "/v1/kv/{key}", What: "key", Level: "write", Reported: true}},
		{"keys", "PUT", "/v1/agent/reload", 200, "", Refusal{Route: "/v1/agent/reload", What: "agent", Level: "write", Reported: true}},
		{"writes", "GET", "/v1/acl/tokens", 403, "Permission denied", Refusal{Route: "/v1/acl/tokens", What: "acl", Level: "read", Reported: false}},
		{"writes", "GET", "/v1/snapshot", 403, "Permission denied", Refusal{Route: "/v1/snapshot", What: "acl", Level: "write", Reported: false}},
	} {
		r := g.as(tt.who, tt.method, tt.path, "")
		mu.Lock()
		if r.status != tt.status || !strings.Contains(r.body, tt.has) || r.header.Get("X-Consul-Results-Filtered-By-Acls") != "" || counted[tt.counts] == 0 {
			t.Errorf("%s as %s: %d %s, counted %v", tt.path, tt.who, r.status, r.body, counted)
		}
		clear(counted)
		mu.Unlock()
	}
	mu.Lock()
	only = false
	mu.Unlock()
	if r := g.as("keys", "PUT", "/v1/kv/other", ""); r.status != 403 || !strings.Contains(g.log.String(), `lacks permission 'key:write' on`) {
		t.Errorf("%d %s", r.status, r.body)
	}
	for name, token := range g.tokens {
		if strings.Contains(g.log.String(), token.SecretID) {
			t.Errorf("the log has the secret of %q", name)
		}
	}
}

// The recovery token works only at its own agent, and only for that agent's state.
func TestRecoveryToken(t *testing.T) {
	g := newACLAgent(t, nil)
	g.config.Tokens.AgentRecovery = "rescue"
	client := g.newClient()
	client.config.Tokens.AgentRecovery = ""
	for path, want := range map[string]int{
		"/v1/agent/self": 200, "/v1/agent/members": 200, "/v1/agent/host": 403, "/v1/kv/app/a": 403,
		"/v1/catalog/nodes": 403, "/v1/health/state/any?stale": 403, "/v1/dns/explain?name=n2.node.consul": 403,
	} {
		if r := g.as("rescue", "GET", path, ""); r.status != want {
			t.Errorf("%s: %d %s", path, r.status, r.body)
		}
		if r := client.as("rescue", "GET", path, ""); r.status != 403 && path != "/v1/kv/app/a" {
			t.Errorf("%s at another agent: %d %s", path, r.status, r.body)
		}
	}
}

// Requests over the control socket need no token.
func TestControlNeedsNoToken(t *testing.T) {
	path := filepath.Join(testhost.SocketDir(t), "c")
	g := newACLAgent(t, func(c *Config, _ *Deps) { c.ControlSocket = path })
	if status, body := g.rawTo("unix", path, "PUT /v1/agent/reload HTTP/1.1\r\nHost: x\r\nContent-Length: 0\r\n\r\n"); status != 200 {
		t.Errorf("%d %s", status, body)
	}
}

// An agent that does not know a token catches up and tries once more.
func TestNewTokenThroughLaggingAgent(t *testing.T) {
	g := newACLAgent(t, nil)
	client := g.newClient()
	g.grant("new", `service "web" { policy = "read" }`)
	late := &lateFeed{serverPort: serverPort{g}, arrives: func() { client.follow(g) }}
	client.dispatcher.Consensus = late
	if r := client.as("new", "GET", "/v1/agent/service/web-1", ""); r.status != 200 || late.asked != 1 {
		t.Errorf("%d %s, asked %d times", r.status, r.body, late.asked)
	}
	if r := client.as("nobody", "GET", "/v1/agent/service/web-1", ""); r.status != 403 || r.body != "ACL not found" {
		t.Errorf("%d %s", r.status, r.body)
	}
}

// lateFeed updates a client agent's copy only when a read asks for freshness.
type lateFeed struct {
	serverPort
	arrives func()
	asked   int
}

func (f *lateFeed) Read(ctx context.Context, mode catalog.Consistency) (catalog.Freshness, error) {
	f.asked++
	f.arrives()
	return f.serverPort.Read(ctx, mode)
}

// A forwarded request carries the token that applies at the first agent, in a header and never in the URL.
func TestForwardedTokens(t *testing.T) {
	g := newACLAgent(t, nil)
	client := g.newClient()
	var got *http.Request
	client.dispatcher.Cluster.ToServer = http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { got = r })
	client.config.Tokens.Default = "own"
	for _, tt := range []struct{ path, header, want string }{
		{"/v1/kv/a?token=t&raw", "X-Consul-Token: u", "t"},
		{"/v1/kv/a?raw", "Authorization: bearer b", "b"},
		{"/v1/kv/a?raw", "X-Consul-Token: ", "own"},
	} {
		client.do("GET", tt.path, "", tt.header)
		if got.Header.Get("X-Consul-Token") != tt.want || got.URL.RawQuery != "raw=" && got.URL.RawQuery != "raw" || got.Header.Get("Authorization") != "" {
			t.Errorf("%v: %s with %v", tt, got.URL, got.Header)
		}
	}
	if strings.Contains(client.log.String(), "token=t") {
		t.Error("the log has a token")
	}
}

// Before the bootstrap, a default policy of allow denies nothing but tokens and enrolment.
func TestAllowedByDefault(t *testing.T) {
	f := newFixture(t, func(c *Config, d *Deps) {
		o := &fakeOperator{fakeAgent: fakeAgent{lines: make(chan []byte, 1)}}
		c.EnableDebug = true
		d.Registrations, d.Agent, d.Logs, d.Operator = &o.fakeAgent, &o.fakeAgent, &o.fakeAgent, o
		d.Series, d.DNS, d.Snapshots = metrics.New(metrics.Build{}), webExplainer{}, &fakeSnapshots{}
		d.ACL = (&aclFixture{config: acl.DefaultConfig(), set: map[string]string{}}).aclDeps()
	})
	twoWebs(f)
	for line := range strings.Lines(strings.TrimSpace(matrix)) {
		_, request, _ := strings.Cut(strings.TrimSpace(line), " ")
		request, body, _ := strings.Cut(request, " < ")
		method, path, _ := strings.Cut(request, " ")
		if request == "" || strings.HasPrefix(path, "/v1/acl/") {
			continue
		}
		closed := strings.HasPrefix(path, "/v1/operator/enrolment/") && request != "GET /v1/operator/enrolment/ca"
		if r := f.do(method, path, body); (r.status == 401 || r.status == 403) != closed {
			t.Errorf("%s: %d %s", request, r.status, r.body)
		}
	}
}

// waiting starts a blocking read with the named token, and returns once it blocks. It must run in a synctest bubble.
func (g *aclAgent) waiting(who, path string) <-chan response {
	g.t.Helper()
	done, index := make(chan response, 1), g.as("manager", "GET", path, "").index()
	go func() {
		r, err := g.try(g.t.Context(), "GET", path+"?wait=5m&index="+index, "", "X-Consul-Token: "+g.tokens[who].SecretID)
		if err != nil {
			r.body = err.Error()
		}
		done <- r
	}()
	synctest.Wait()
	if len(done) > 0 {
		g.t.Fatalf("%s did not block: %+v", path, <-done)
	}
	return done
}

// A blocking read ends when its token is deleted, expires, or loses the permission.
func TestWaitEndsWithPermission(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newACLAgent(t, withoutNetwork)
		revoke := func() { g.manage("DELETE", "/v1/acl/token/"+g.tokens["victim"].AccessorID, "", new(bool)) }
		strip := func() {
			g.manage("PUT", "/v1/acl/token/"+g.tokens["victim"].AccessorID, `{"Description": "nothing is left"}`, &acl.Token{})
		}
		for _, tt := range []struct {
			path   string
			change func() // nil: the token expires
			status int
			want   string
		}{
			{"/v1/kv/app/a", revoke, 403, "ACL not found"},
			{"/v1/health/service/web", revoke, 403, "ACL not found"},
			{"/v1/operator/autopilot/configuration", strip, 403, "Permission denied: "},
			{"/v1/kv/app/a", strip, 403, "Permission denied: "},
			{"/v1/health/service/web", strip, 200, "[]"},
			{"/v1/kv/app/a", nil, 403, "ACL not found"},
		} {
			victim := acl.Token{AccessorID: uuid.New().String(), SecretID: uuid.New().String()}
			if tt.change == nil {
				soon := time.Now().Add(300 * time.Millisecond)
				victim.ExpirationTime = &soon
			}
			policy, _ := g.state.Snapshot().ACL().PolicyNamed("reads")
			victim.Policies = []acl.Link{{ID: policy.ID}}
			g.commit(&command.ChangeACL{Change: acl.Change{SetToken: &victim}})
			g.tokens["victim"] = victim
			done := g.waiting("victim", tt.path)
			if tt.change != nil {
				tt.change()
			}
			if r := <-done; r.status != tt.status || !strings.HasPrefix(r.body, tt.want) {
				t.Errorf("%s: %d %s, want %d %s", tt.path, r.status, r.body, tt.status, tt.want)
			}
		}
	})
}

// Changes to other tokens and policies do not end a blocking read.
func TestWaitIgnoresOtherTokens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newACLAgent(t, withoutNetwork)
		done := g.waiting("reads", "/v1/kv/app/a")
		g.grant("other", `key "x" { policy = "read" }`)
		g.commit(&command.SetKey{Key: []byte("app/a"), Value: []byte("news")})
		if r := <-done; r.status != 200 || !strings.Contains(r.body, "bmV3cw") {
			t.Errorf("%d %s", r.status, r.body)
		}
	})
}

// A stream ends when its token is deleted.
func TestStreamsEndWithPermission(t *testing.T) {
	for _, path := range []string{"/v1/agent/monitor", "/v1/agent/metrics/stream", "/v1/events/stream"} {
		g := newACLAgent(t, nil)
		req, err := http.NewRequestWithContext(t.Context(), "GET", "http://"+g.Addrs()[0].String()+path, nil)
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("X-Consul-Token", g.tokens["reads"].SecretID)
		res, err := g.fixture.client.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		g.manage("DELETE", "/v1/acl/token/"+g.tokens["reads"].AccessorID, "", new(bool))
		if _, err := io.Copy(io.Discard, res.Body); err != nil {
			t.Errorf("%s: %v", path, err)
		}
		_ = res.Body.Close()
	}
}

// A stream contains only the changes that its client may see, including deletions.
func TestStreamIsFiltered(t *testing.T) {
	g := newACLAgent(t, nil)
	web := follow(t, g.fixture, "", g.tokens["service"].SecretID)
	if event, _ := web.next(); event != "begin" {
		t.Fatal(event)
	}
	register := func(id, service string) {
		g.commit(&command.Register{Node: catalog.Node{Name: "n1"}, SkipNodeUpdate: true, Instance: &catalog.Instance{ID: id, Name: service, Weights: catalog.DefaultWeights}})
	}
	register("hidden", "db")
	register("a", "web")
	if got := web.change(); got != "service n1/a" {
		t.Error(got)
	}
	g.commit(&command.Deregister{Node: "n1", ServiceID: "hidden"})
	g.commit(&command.Deregister{Node: "n1", ServiceID: "a"})
	if got := web.change(); got != "gone n1/a" {
		t.Error(got)
	}
	register("b", "web")
	_ = web.change()
	register("b", "db") // becomes invisible to the client
	if got := web.change(); got != "gone n1/b" {
		t.Error(got)
	}
	// A client with a partial view gets a reset when it resumes, and when its permissions change.
	if event, _ := follow(t, g.fixture, web.id, g.tokens["service"].SecretID).next(); event != "reset" {
		t.Error(event)
	}
	whole := follow(t, g.fixture, web.id, g.tokens["reads"].SecretID)
	register("c", "web")
	if got := whole.change(); got != "service n1/c" {
		t.Error(got)
	}
	_ = web.change()
	g.manage("PUT", "/v1/acl/token/"+g.tokens["service"].AccessorID, `{"Policies": [{"Name": "reads"}]}`, &acl.Token{})
	register("d", "db")
	if event, _ := web.next(); event != "reset" {
		t.Error(event)
	}
}

// cutOff resolves tokens as a client does that has no servers at first, and whose down policy gives everybody one level.
type cutOff struct {
	acl.Callers
	everyone   *acl.Authorizer
	hasServers atomic.Bool
}

func (c *cutOff) Resolve(tables acl.Tables, secret string, now time.Time) (acl.Caller, error) {
	if c.hasServers.Load() {
		return c.Callers.Resolve(tables, secret, now)
	}
	return acl.Caller{AccessorID: acl.DownPolicyID, Authorizer: c.everyone}, nil
}

// When the servers are back, a stream shows what its own token may read, although no token has changed.
func TestStreamOutlastsTheDownPolicy(t *testing.T) {
	for name, level := range map[string]acl.Level{"deny": acl.Deny, "allow": acl.Write} {
		t.Run(name, func(t *testing.T) {
			g := newACLAgent(t, nil)
			resolver := &cutOff{Callers: g.dispatcher.ACL.Resolver, everyone: acl.Compile(level)}
			g.dispatcher.ACL.Resolver = resolver
			register := func(id, service string) {
				g.commit(&command.Register{Node: catalog.Node{Name: "n1"}, SkipNodeUpdate: true, Instance: &catalog.Instance{ID: id, Name: service, Weights: catalog.DefaultWeights}})
			}

			web := follow(t, g.fixture, "", g.tokens["service"].SecretID)
			if event, _ := web.next(); event != "begin" {
				t.Fatalf("the first event is %q, want begin", event)
			}

			resolver.hasServers.Store(true)
			register("first", "db")
			if event, _ := web.next(); event != "reset" {
				t.Fatalf("after the servers' return: %q, want reset", event)
			}

			register("hidden", "db")
			register("a", "web")
			if got := web.change(); got != "service n1/a" {
				t.Errorf("got %q, want only the instance of web", got)
			}
		})
	}
}

// A blocking read that the down policy has allowed ends when the servers are back, if its own token is not enough.
func TestWaitEndsWithTheDownPolicy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newACLAgent(t, withoutNetwork)
		resolver := &cutOff{Callers: g.dispatcher.ACL.Resolver, everyone: acl.Compile(acl.Write)}
		g.dispatcher.ACL.Resolver = resolver

		done := g.waiting("service", "/v1/kv/app/a")
		time.Sleep(10 * time.Second)
		if len(done) > 0 {
			t.Fatalf("the read has ended under the down policy: %+v", <-done)
		}

		resolver.hasServers.Store(true)
		returned := time.Now()
		if r := <-done; r.status != 403 || time.Since(returned) > time.Second {
			t.Errorf("%d %s after %v, want 403 within a second", r.status, r.body, time.Since(returned))
		}
	})
}

// A query runs with its own token, for every caller and at every agent. Only managers see that token.
func TestQueryTokens(t *testing.T) {
	g := newACLAgent(t, nil)
	secret := g.tokens["service"].SecretID // may read web, but not db
	for name, service := range map[string]string{"of-web": "web", "of-db": "db"} {
		g.manage("POST", "/v1/query", fmt.Sprintf(`{"Name": %q, "Token": %q, "Service": {"Service": %q}}`, name, secret, service), new(struct{ ID string }))
	}
	g.manage("POST", "/v1/query", `{"Name": "lost", "Token": "unknown", "Service": {"Service": "web"}}`, new(struct{ ID string }))
	client := g.newClient()
	const hidden = `"Token":"\u003chidden\u003e"`
	for _, tt := range []struct {
		who, path string
		status    int
		has       string
		atClient  string // empty: same as has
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
		for _, agent := range []*aclAgent{g, client} {
			has := tt.has
			if agent == client && tt.atClient != "" {
				has = tt.atClient
			}
			r := agent.as(tt.who, "GET", strings.Replace("/v1/query/"+tt.path, "/?", "?", 1), "")
			if r.status != tt.status || !strings.Contains(r.body, has) || has != secret && strings.Contains(r.body, secret) {
				t.Errorf("%s as %q, at the client %t: %d %s, want %d with %s", tt.path, tt.who, agent == client, r.status, r.body, tt.status, has)
			}
		}
	}
	if r := g.as("manager", "PUT", "/v1/query/"+webQuery, `{"Name": "q", "Token": "<hidden>", "Service": {"Service": "web"}}`); r.status != 400 {
		t.Errorf("<hidden> as a token: %d %s", r.status, r.body)
	}
}

// Report-only mode shows all queries to everybody, but never their tokens.
func TestQueryTokensReportOnly(t *testing.T) {
	g := newACLAgent(t, func(_ *Config, d *Deps) { d.ACL.ReportOnly = func() bool { return true } })
	g.manage("POST", "/v1/query", `{"Name": "lost", "Token": "unknown", "Service": {"Service": "web"}}`, new(struct{ ID string }))
	for path, has := range map[string]string{"/v1/query": `"lost"`, "/v1/query/lost/execute": "10.0.0.1"} {
		if r := g.as("keys", "GET", path, ""); r.status != 200 || !strings.Contains(r.body, has) || strings.Contains(r.body, "unknown") {
			t.Errorf("%s: %d %s", path, r.status, r.body)
		}
	}
}

// Without ACLs, a query's token is stored and has no effect.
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
