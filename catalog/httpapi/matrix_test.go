package httpapi

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/api"
	"muster/catalog/command"
	"muster/catalog/httpapi/internal/endpoint"
	"muster/catalog/state"
	"muster/metrics"
)

// TestMatrix sends every method of every route with every kind of token, in every read mode and at every place.
func TestMatrix(t *testing.T) {
	t.Parallel()
	for _, at := range places() {
		t.Run(at.String(), func(t *testing.T) {
			t.Parallel()
			agent, refresh := at.start(t)
			for _, row := range matrixRows() {
				if !at.judgesAsServers(row.path) {
					if r := agent.as("manager", row.method, row.path, row.body); r.status == 403 || r.body == endpoint.InternalErrorText {
						t.Errorf("%s %s as manager: %d %s", row.method, row.path, r.status, r.body)
					}
					continue
				}
				rt := row.route(agent)
				for _, path := range row.inEachMode(rt) {
					got := ""
					for i, kind := range kinds {
						refresh()
						r := agent.as(strings.Replace(kind.name, "none", "", 1), row.method, path, row.body)
						if r.status == 500 && at.mayFail(rt, row.method, path, kind.name) {
							got += row.want[i : i+1]
						} else {
							got += outcome(row.method, r)
						}
						if kind.name == "none" && strings.Contains(r.body, "10.0.0.") { // its filtered lists have no header
							t.Errorf("%s %s shows a node without a token: %s", row.method, path, r.body)
						}
					}
					if got != row.want {
						t.Errorf("%s %s %s: %s, want %s", row.method, path, row.body, got, row.want)
					}
				}
			}
		})
	}
}

func TestMatrixHasEveryRoute(t *testing.T) {
	g, tried := newACLAgent(t, nil), map[string]bool{}
	for _, row := range matrixRows() {
		tried[strings.Replace(row.method, "HEAD", "GET", 1)+" "+row.route(g).Template] = true
	}
	for _, rt := range g.routes {
		for method := range rt.Methods {
			if !tried[method+" "+rt.Template] {
				t.Errorf("the matrix has no row for %s %s", method, rt.Template)
			}
		}
	}
}

type matrixRow struct{ want, method, path, body string }

func matrixRows() (rows []matrixRow) {
	for line := range strings.Lines(matrix) {
		if want, request, found := strings.Cut(strings.TrimSpace(line), " "); found {
			request, body, _ := strings.Cut(request, " < ")
			method, path, _ := strings.Cut(request, " ")
			rows = append(rows, matrixRow{want, method, path, body})
		}
	}
	return rows
}

func (row matrixRow) route(at *aclAgent) *endpoint.Route {
	bare, _, _ := strings.Cut(row.path, "?")
	rt, _ := at.router.Match(bare)
	return rt
}

// inEachMode returns the row's path with each read mode that can change where it is served.
func (row matrixRow) inEachMode(rt *endpoint.Route) []string {
	with := row.path + map[bool]string{false: "?", true: "&"}[strings.Contains(row.path, "?")]
	switch {
	case row.method != "GET" || rt.Placement == endpoint.Local || strings.Contains(row.path, "cached"):
		return []string{row.path}
	case rt.Placement == endpoint.ViewData:
		return []string{row.path, with + "stale", with + "cached", with + "consistent"}
	}
	return []string{row.path, with + "stale"}
}

// outcome returns "-" for a denied request, "f" for a filtered response, and "." for any other.
func outcome(method string, r response) string {
	filtered := r.header.Get("X-Consul-Results-Filtered-By-Acls") == "true"
	switch {
	case r.status == 401:
		return "?"
	case r.status == 409 && strings.Contains(r.body, "Permission denied"): // a transaction
		return "-"
	case r.status != 403 && filtered:
		return "f"
	case r.status != 403:
		return "."
	case method != "HEAD" && !strings.HasPrefix(r.body, "Permission denied: ") && !strings.HasSuffix(r.body, "ACL not found"):
		return "(" + r.body + ")" // clients match these texts
	}
	return "-"
}

// kinds are the tokens of the matrix with their rules, in the order of its columns.
var kinds = []struct{ name, rules string }{
	{name: "none"},
	{name: "unknown"},
	{name: "expired"},
	{"reads", `acl = "read" operator = "read" keyring = "read" agent_prefix "" { policy = "read" } event_prefix "" { policy = "read" }
		key_prefix "" { policy = "read" } node_prefix "" { policy = "read" } query_prefix "" { policy = "read" }
		service_prefix "" { policy = "read" } session_prefix "" { policy = "read" }`},
	{"writes", `operator = "write" keyring = "write" agent_prefix "" { policy = "write" } event_prefix "" { policy = "write" }
		key_prefix "" { policy = "write" } node_prefix "" { policy = "write" } query_prefix "" { policy = "write" }
		service_prefix "" { policy = "write" } session_prefix "" { policy = "write" }`},
	{"service", `service "web" { policy = "write" } node_prefix "" { policy = "read" }`},
	{"node", `node "n1" { policy = "write" } agent "n1" { policy = "write" } session "n1" { policy = "write" }`},
	{"keys", `key_prefix "app/" { policy = "write" } key_prefix "app/secret/" { policy = "deny" }`},
	{name: "manager"},
}

// aclAgent is an agent with ACLs enabled that serves every route. It has rows of every type, and the tokens in kinds.
type aclAgent struct {
	*aclFixture
	agent     *fakeOperator
	populated uint64 // index after the last call of populate
}

// webExplainer explains every name as the service "web".
type webExplainer struct{}

func (webExplainer) Exceptions() api.DNSExceptions {
	return api.DNSExceptions{
		Instances:  []api.InstanceException{{Service: "web", Node: "n1", Why: "10.0.0.1 is late"}},
		Tags:       []api.TagException{{Service: "web", Tag: "10.0.0.1"}},
		Claims:     []api.TagClaim{{Service: "web", Node: "n1", Tag: "10.0.0.1"}},
		Unobserved: []api.UnobservedCheck{{Service: "web", Node: "n1", Why: "10.0.0.1 is refused"}},
	}
}

func (webExplainer) Flush(string) (int, error) { return 0, nil }

func (webExplainer) Explain(name, qtype string, _ bool) (api.Explanation, error) {
	return api.Explanation{Name: name, Type: qtype, Answer: []string{"10.0.0.1"}, Names: []api.ExplainedName{{Service: "web", Considered: []api.ExplainedInstance{{Node: "n1", Service: "web"}}}}}, nil
}

// newEmptyACLAgent returns a server that has neither tokens nor rows.
func newEmptyACLAgent(t *testing.T, adjust func(*Config, *Deps)) *aclAgent {
	t.Helper()
	g := &aclAgent{
		aclFixture: &aclFixture{config: acl.DefaultConfig(), tokens: map[string]acl.Token{}, set: map[string]string{}, resetFile: t.TempDir() + "/reset"},
		agent:      &fakeOperator{fakeAgent: fakeAgent{lines: make(chan []byte, 1)}},
	}
	g.config.DefaultPolicy = "deny"
	g.fixture = newFixture(t, func(c *Config, d *Deps) {
		c.EnableDebug = true
		d.Registrations, d.Agent, d.Logs, d.Operator = &g.agent.fakeAgent, &g.agent.fakeAgent, &g.agent.fakeAgent, g.agent
		d.Series, d.DNS, d.Snapshots, d.ACL = metrics.New(metrics.Build{}), webExplainer{}, &fakeSnapshots{}, g.aclDeps()
		if adjust != nil {
			adjust(c, d)
		}
	})
	g.agent.instances, g.agent.checks = twoInstances()
	g.agent.instances[1].Name, g.agent.checks[1].ServiceName = "db", "db"
	return g
}

func newACLAgent(t *testing.T, adjust func(*Config, *Deps)) *aclAgent {
	t.Helper()
	g := newEmptyACLAgent(t, adjust)
	g.commit(&command.SetLevel{Level: 2})
	var manager acl.Token
	g.manage("PUT", "/v1/acl/bootstrap", "", &manager)
	g.tokens["manager"] = manager
	for _, kind := range kinds {
		if kind.rules != "" {
			g.grant(kind.name, kind.rules)
		}
	}
	past := time.Now().Add(-time.Hour)
	expired := acl.Token{AccessorID: "e0000000-0000-4000-8000-000000000001", SecretID: "e0000000-0000-4000-8000-000000000002", ExpirationTime: &past}
	expired.Policies = []acl.Link{{ID: acl.GlobalManagementID}}
	g.commit(&command.ChangeACL{Change: acl.Change{SetToken: &expired}})
	g.tokens["expired"] = expired
	g.populate()
	return g
}

// commit applies a command without authorization.
func (g *aclAgent) commit(c command.Command) {
	g.t.Helper()
	if _, err := g.consensus.Apply(g.t.Context(), c); err != nil {
		g.t.Fatalf("%T: %v", c, err)
	}
}

// grant creates a token with the rules.
func (g *aclAgent) grant(name, rules string) {
	g.t.Helper()
	var token acl.Token
	g.manage("PUT", "/v1/acl/policy", fmt.Sprintf(`{"Name": %q, "Rules": %q}`, name, rules), &acl.Policy{})
	g.manage("PUT", "/v1/acl/token", fmt.Sprintf(`{"Policies": [{"Name": %q}]}`, name), &token)
	g.tokens[name] = token
}

// newClient returns a client agent of the server. It has a copy of the discovery data, and the server authorizes its
// commands again.
func (g *aclAgent) newClient() *aclAgent { return g.newClientWith(g.config, func(*Deps) {}) }

func (g *aclAgent) newClientWith(config acl.Config, adjust func(*Deps)) *aclAgent {
	c := &aclAgent{aclFixture: &aclFixture{config: config, tokens: g.tokens, set: map[string]string{}}, agent: g.agent}
	c.fixture = newFixture(g.t, func(cfg *Config, d *Deps) {
		cfg.EnableDebug = true
		d.Registrations, d.Agent, d.Logs, d.Operator = &g.agent.fakeAgent, &g.agent.fakeAgent, &g.agent.fakeAgent, g.agent
		d.Series, d.DNS, d.ACL = metrics.New(metrics.Build{}), webExplainer{}, c.aclDeps()
		d.ToServer, d.Consensus = g.ForwardedHandler(), serverPort{g}
		adjust(d)
	})
	c.follow(g)
	return c
}

// follow brings a client agent's copy up to date.
func (g *aclAgent) follow(server *aclAgent) {
	g.t.Helper()
	var rows bytes.Buffer
	if err := server.state.Snapshot().PersistDiscovery(&rows); err != nil {
		g.t.Fatal(err)
	}
	if err := g.state.Restore(&rows); err != nil {
		g.t.Fatal(err)
	}
}

// serverPort accepts commands from client agents.
type serverPort struct{ *aclAgent }

func (p serverPort) Apply(ctx context.Context, c command.Command) (command.Result, error) {
	snap := p.state.Snapshot()
	secret, known := acl.SecretIn(ctx)
	who, err := p.aclDeps().Resolver.Resolve(snap.ACL(), secret, time.Now())
	if err == nil && known {
		err = state.Authorize(c, snap, who)
	}
	if err != nil || !known {
		return command.Result{}, catalog.Errorf(catalog.Denied, "%w", err)
	}
	return p.consensus.Apply(ctx, c)
}

func (p serverPort) Read(ctx context.Context, mode catalog.Consistency) (catalog.Freshness, error) {
	return p.consensus.Read(ctx, mode)
}
func (p serverPort) Leader() string  { return p.consensus.Leader() }
func (p serverPort) Peers() []string { return p.consensus.Peers() }

// IDs of rows.
const (
	webQuery   = "a0000000-0000-4000-8000-000000000001"
	sessionOn1 = "b0000000-0000-4000-8000-000000000001"
	sessionOn2 = "b0000000-0000-4000-8000-000000000002"
)

// populate restores the rows that each request of the matrix expects. It reports whether the state had changed since
// its last call.
func (g *aclAgent) populate() bool {
	g.t.Helper()
	if g.state.Applied() == g.populated {
		return false
	}
	defer func() { g.populated = g.state.Applied() }()
	if g.state.Snapshot().Node("n3") != nil {
		g.commit(&command.Deregister{Node: "n3"})
	}
	at := catalog.Coordinate{Vec: make([]float64, 8), Error: 1, Height: 1e-5}
	for n, service := range map[string]string{"n1": "web", "n2": "db"} {
		g.commit(&command.Register{
			Node: catalog.Node{Name: n, Address: "10.0.0." + n[1:], Datacenter: "dc1"}, Instance: &catalog.Instance{ID: service, Name: service, Weights: catalog.DefaultWeights},
			Checks: []*catalog.Check{{ID: "up-" + service, Name: "up", ServiceID: service, Status: catalog.Passing}, {ID: "disk", Name: "disk", Status: catalog.Passing}},
		})
		g.commit(&command.UpdateCoordinates{Updates: []catalog.NodeCoordinate{{Node: n, Coord: at}}})
	}
	for _, key := range []string{"app/a", "app/secret/b", "other"} {
		g.commit(&command.SetKey{Key: []byte(key), Value: []byte("v")})
	}
	for id, node := range map[string]string{sessionOn1: "n1", sessionOn2: "n2"} {
		if s, _ := g.state.Snapshot().Session(id); s == nil {
			g.commit(&command.CreateSession{Session: catalog.Session{ID: id, Node: node, Behavior: catalog.ReleaseKeys}})
		}
	}
	if q, _ := g.state.Snapshot().PreparedQuery(webQuery); q == nil {
		g.commit(&command.SetPreparedQuery{Query: catalog.PreparedQuery{ID: webQuery, Name: "q", Service: catalog.ServiceQuery{Service: "web"}}})
	}
	g.commit(&command.FireEvent{Name: "deploy", Seed: 1})
	return true
}

// matrix lists requests with the expected outcome for each of kinds: none, unknown, expired, reads, writes, service,
// node, keys, manager.
//
// "-" means denied, and "f" means filtered with the header that says so. "." is anything else: success, or a failure
// for another reason.
const matrix = `
......... GET /
---..-.-. GET /metrics
......... GET /ui/x
---..-.-. GET /debug/pprof/cmdline
---..-.-. POST /debug/pprof/cmdline
......... GET /v1/health/live
......... GET /v1/health/ready
.--...... HEAD /v1/events/stream
.--..fff. GET /v1/prometheus/sd
.--...ff. GET /v1/health/not-reporting
.--..fff. GET /v1/internal/ui/nodes
......... GET /v1/status/leader
......... GET /v1/status/peers

---..--.. GET /v1/kv/app/a
---..--.. GET /v1/kv/app/none
---..---. GET /v1/kv/app/secret/b
---..--.. GET /v1/kv/app//../secret/b
---..--.. GET /v1/kv//app/a
---..---. GET /v1/kv/apple
---..---. GET /v1/kv/other
.--..fff. GET /v1/kv/?recurse
.--..fff. GET /v1/kv/?keys
.--..fff. GET /v1/kv/app/?recurse
----.--.. PUT /v1/kv/app/a < v
----.---. PUT /v1/kv/app/secret/b < v
----.---. PUT /v1/kv/app%2Fsecret%2Fb < v
----.---. PUT /v1/kv/other < v
----.--.. DELETE /v1/kv/app/a
----.---. DELETE /v1/kv/app/?recurse
----.--.. DELETE /v1/kv/app/a?recurse
----.---. DELETE /v1/kv/ap?recurse
.--..ff.. PUT /v1/txn < [{"KV": {"Verb": "get", "Key": "app/a"}}]
.--..fff. PUT /v1/txn < [{"KV": {"Verb": "get-tree", "Key": ""}}]
----.--.. PUT /v1/txn < [{"KV": {"Verb": "set", "Key": "app/a"}}]
----.---. PUT /v1/txn < [{"KV": {"Verb": "set", "Key": "app/a"}}, {"KV": {"Verb": "set", "Key": "other"}}]
----.---. PUT /v1/txn < [{"KV": {"Verb": "set", "Key": "other"}}, {"KV": {"Verb": "set", "Key": "app/a"}}]
---..---. PUT /v1/txn < [{"KV": {"Verb": "check-index", "Key": "other"}}]
----..--. PUT /v1/txn < [{"Service": {"Verb": "set", "Node": "n1", "Service": {"Service": "web"}}}]
----.---. PUT /v1/txn < [{"Service": {"Verb": "set", "Node": "n2", "Service": {"ID": "db", "Service": "web"}}}]
----.-.-. PUT /v1/txn < [{"Node": {"Verb": "set", "Node": {"Node": "n1", "Address": "10.0.0.9"}}}]

----.-.-. PUT /v1/session/create < {"Node": "n1"}
----.---. PUT /v1/session/create < {"Node": "n2"}
----.-.-. PUT /v1/session/destroy/b0000000-0000-4000-8000-000000000001
----.-.-. PUT /v1/session/renew/b0000000-0000-4000-8000-000000000001
----.---. PUT /v1/session/renew/b0000000-0000-4000-8000-000000000002
.--..fff. GET /v1/session/info/b0000000-0000-4000-8000-000000000002
.--..fff. GET /v1/session/node/n2
.--..fff. GET /v1/session/list

----.---. PUT /v1/event/fire/deploy < x
.--..fff. GET /v1/event/list

.--..fff. GET /v1/query
----.---. POST /v1/query < {"Name": "new", "Service": {"Service": "web"}}
---..---. GET /v1/query/a0000000-0000-4000-8000-000000000001
----.---. PUT /v1/query/a0000000-0000-4000-8000-000000000001 < {"Name": "q", "Service": {"Service": "web"}}
----.---. DELETE /v1/query/a0000000-0000-4000-8000-000000000001
.--...ff. GET /v1/query/q/execute
---..---. GET /v1/query/q/explain

----..--. PUT /v1/catalog/register < {"Node": "n1", "SkipNodeUpdate": true, "Service": {"Service": "web"}}
----.---. PUT /v1/catalog/register < {"Node": "n2", "SkipNodeUpdate": true, "Service": {"ID": "db", "Service": "web"}}
----.-.-. PUT /v1/catalog/register < {"Node": "N1", "Address": "10.0.0.9"}
----.---. PUT /v1/catalog/register < {"Node": "n3", "Address": "10.0.0.3"}
----.-.-. PUT /v1/catalog/register < {"Node": "n1", "SkipNodeUpdate": true, "Check": {"CheckID": "disk", "Status": "passing"}}
----.-.-. PUT /v1/catalog/deregister < {"Node": "n1"}
----...-. PUT /v1/catalog/deregister < {"Node": "n1", "ServiceID": "web"}
----.---. PUT /v1/catalog/deregister < {"Node": "n2", "ServiceID": "db"}
......... GET /v1/catalog/datacenters
.--...ff. GET /v1/catalog/nodes
.--..fff. GET /v1/catalog/services
.--..fff. GET /v1/catalog/service/db
.--...ff. GET /v1/catalog/service/web
.--...ff. GET /v1/catalog/node/n1
.--..fff. GET /v1/catalog/node-services/n2
---...f-. GET /v1/catalog/observers/n1
.--...ff. GET /v1/health/node/n1
.--..fff. GET /v1/health/checks/db
.--...ff. GET /v1/health/service/web
.--..fff. GET /v1/health/service/db
.--..fff. GET /v1/health/service/DB?cached
.--..fff. GET /v1/health/state/any
---...--. GET /v1/health/connect/web
---...--. GET /v1/health/ingress/web
---...--. GET /v1/catalog/connect/web
---...--. GET /v1/catalog/gateway-services/web
......... GET /v1/coordinate/datacenters
.--...ff. GET /v1/coordinate/nodes
---....-. GET /v1/coordinate/node/n1
----.-.-. PUT /v1/coordinate/update < {"Node": "n1", "Coord": {"Vec": [0,0,0,0,0,0,0,0], "Error": 1, "Height": 1}}

---..-.-. GET /v1/agent/self
......... GET /v1/agent/version
......... GET /v1/agent/connect/ca/roots
.--...ff. GET /v1/agent/members
.--....f. GET /v1/agent/members?wan
---..---. GET /v1/agent/host
---..-.-. GET /v1/agent/sources
---..-.-. GET /v1/agent/metrics
---..-.-. HEAD /v1/agent/metrics/stream
---..-.-. HEAD /v1/agent/monitor
.--..fff. GET /v1/agent/services
---...--. GET /v1/agent/service/web-1
---..---. GET /v1/agent/service/web-2
.--...... GET /v1/agent/service/none
----..--. PUT /v1/agent/service/register < {"Name": "web"}
----.---. PUT /v1/agent/service/register < {"Name": "web", "ID": "web-2"}
----.---. PUT /v1/agent/service/register < {"Name": "web", "Check": {"CheckID": "c2", "TTL": "10s"}}
----..--. PUT /v1/agent/service/deregister/web-1
----.---. PUT /v1/agent/service/deregister/web-2
----..--. PUT /v1/agent/service/maintenance/web-1?enable=true
----..--. PUT /v1/agent/service/force-primary/web
---...--. GET /v1/agent/health/service/id/web-1
---..---. GET /v1/agent/health/service/id/web-2
---...--. GET /v1/agent/health/service/name/web
---..---. GET /v1/agent/health/service/name/none
.--..fff. GET /v1/agent/checks
.--..fff. GET /v1/agent/checks/standing
---...--. GET /v1/agent/check/c1/history
---....-. GET /v1/agent/check/disk/history
----.-.-. PUT /v1/agent/check/register < {"Name": "new", "TTL": "10s"}
----..--. PUT /v1/agent/check/register < {"Name": "new", "ServiceID": "web-1", "TTL": "10s"}
----.---. PUT /v1/agent/check/register < {"ID": "c2", "Name": "new", "ServiceID": "web-1", "TTL": "10s"}
----..--. PUT /v1/agent/check/deregister/c1
----.-.-. PUT /v1/agent/check/deregister/disk
----..--. PUT /v1/agent/check/pass/c1
----.---. PUT /v1/agent/check/warn/c2
----.-.-. PUT /v1/agent/check/fail/disk
----..--. PUT /v1/agent/check/update/c1 < {"Status": "passing"}
----.-.-. PUT /v1/agent/maintenance?enable=true
----.-.-. PUT /v1/agent/drain
----..--. PUT /v1/agent/drain?service=web-1
----.-.-. PUT /v1/agent/reload
----.-.-. PUT /v1/agent/leave
----.-.-. PUT /v1/agent/join/x
----.---. PUT /v1/agent/force-leave/n2
----.-.-. PUT /v1/agent/token/dns < {"Token": "t"}

---..---. GET /v1/operator/raft/configuration
----.---. DELETE /v1/operator/raft/peer?id=x
----.---. PUT /v1/operator/raft/transfer-leader
----.---. POST /v1/operator/raft/transfer-leader
---..---. GET /v1/operator/autopilot/configuration
----.---. PUT /v1/operator/autopilot/configuration < {}
---..---. GET /v1/operator/autopilot/health
---..---. GET /v1/operator/autopilot/state
---..---. GET /v1/operator/keyring
----.---. POST /v1/operator/keyring < {}
----.---. PUT /v1/operator/keyring < {}
----.---. DELETE /v1/operator/keyring < {}
---..---. GET /v1/operator/brakes
.--...... GET /v1/holds
----..--. PUT /v1/holds < {"Selection":{"Service":"web"},"DryRun":true}
----.-f-. PUT /v1/holds < {"Selection":{"Node":"n1"},"DryRun":true}
----.---. PUT /v1/holds < {"Selection":{"Zone":"a"},"DryRun":true}
----..--. PUT /v1/holds/lift < {"Service":"web"}
----.---. PUT /v1/holds/lift < {"Tag":"v1"}
.--...... GET /v1/history
---...--. GET /v1/history/service/web?at=0s
----.---. PUT /v1/operator/brake/lift?service=web
---..---. GET /v1/operator/datacenters
----.---. DELETE /v1/operator/datacenter?name=dc2
----.---. PUT /v1/operator/datacenter/maintenance?name=dc2&enable=true
---..---. GET /v1/operator/usage
---..---. GET /v1/operator/dnssec
----.---. PUT /v1/operator/dnssec < {}
----.---. GET /v1/operator/dnssec/keys
----.---. PUT /v1/operator/dnssec/keys < {}
---.----. GET /v1/operator/enrolment/invitations
--------. POST /v1/operator/enrolment/invitations < {}
--------. DELETE /v1/operator/enrolment/invitation/x
---.----. GET /v1/operator/enrolment/hosts
--------. DELETE /v1/operator/enrolment/host/x
--------. DELETE /v1/operator/enrolment/datacenter/x
---..---. GET /v1/operator/enrolment/ca
--------. PUT /v1/operator/enrolment/ca < {}
--------. POST /v1/operator/enrolment/ca/replace
---...--. GET /v1/dns/explain?name=web.service.consul
.--...ff. GET /v1/dns/exceptions
----.-.-. PUT /v1/dns/flush
---..---. GET /v1/dns/keys
----.---. PUT /v1/dns/key/dhcp < {"Names": ["*.dhcp"]}
----.---. DELETE /v1/dns/key/dhcp
---..---. GET /v1/dns/records
----.---. DELETE /v1/dns/records?name=host.dhcp
--------. GET /v1/snapshot
--------. PUT /v1/snapshot < no archive

--------- PUT /v1/acl/bootstrap
---.----. GET /v1/acl/tokens
--------. PUT /v1/acl/token < {}
---...... GET /v1/acl/token/self
--------- GET /v1/acl/token/x
--------. PUT /v1/acl/token/x < {}
--------. DELETE /v1/acl/token/x
--------- PUT /v1/acl/token/x/clone
---.----. GET /v1/acl/policies
--------. PUT /v1/acl/policy < {}
---.----. GET /v1/acl/policy/x
--------. PUT /v1/acl/policy/x < {}
--------. DELETE /v1/acl/policy/x
---.----. GET /v1/acl/policy/name/x
---.----. GET /v1/acl/roles
--------. PUT /v1/acl/role < {}
---.----. GET /v1/acl/role/x
--------. PUT /v1/acl/role/x < {}
--------. DELETE /v1/acl/role/x
---.----. GET /v1/acl/role/name/x
---.----. GET /v1/acl/templated-policies
---.----. GET /v1/acl/templated-policy/name/x
---.----. POST /v1/acl/templated-policy/preview/x < {}
---.----. GET /v1/acl/auth-methods
--------. PUT /v1/acl/auth-method < {}
---.----. GET /v1/acl/auth-method/x
--------. PUT /v1/acl/auth-method/x < {}
--------. DELETE /v1/acl/auth-method/x
---.----. GET /v1/acl/binding-rules
--------. PUT /v1/acl/binding-rule < {}
---.----. GET /v1/acl/binding-rule/x
--------. PUT /v1/acl/binding-rule/x < {}
--------. DELETE /v1/acl/binding-rule/x
--------. PUT /v1/acl/login/import < {}
......... POST /v1/acl/login < no JSON
?-------- POST /v1/acl/logout
......... GET /v1/acl/replication
--------. PUT /v1/acl/replication < {}
.--...... POST /v1/internal/acl/authorize < [{"Resource": "key", "Access": "write", "Segment": "app/a"}]
......... GET /v1/acl/x
......... PUT /v1/acl/x
......... POST /v1/acl/x
......... DELETE /v1/acl/x
`
