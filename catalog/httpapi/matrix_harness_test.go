package httpapi

import (
	"bytes"
	"context"
	"fmt"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/api"
	"muster/catalog/command"
	"muster/catalog/state"
	"muster/metrics"
)

// kinds are tokens of many kinds, in the order of the columns of the matrix, with the rules that they have.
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

// guarded is a server with ACLs on that serves every route, with rows of each kind and the tokens of kinds.
type guarded struct {
	*aclFixture
	agent     *fakeOperator
	populated uint64 // index after the last call of populate
}

// webExplained is what DNS says of a service.
type webExplained struct{}

func (webExplained) Explain(name, qtype string, _ bool) (api.Explanation, error) {
	return api.Explanation{Name: name, Type: qtype, Answer: []string{"10.0.0.1"}, Names: []api.ExplainedName{{Service: "web", Considered: []api.ExplainedInstance{{Node: "n1", Service: "web"}}}}}, nil
}

func newGuarded(t *testing.T, adjust func(*Config, *Deps)) *guarded {
	t.Helper()
	g := &guarded{
		aclFixture: &aclFixture{config: acl.DefaultConfig(), tokens: map[string]acl.Token{}, set: map[string]string{}, resetFile: t.TempDir() + "/reset"},
		agent:      &fakeOperator{fakeAgent: fakeAgent{changed: make(chan struct{}), lines: make(chan []byte, 1)}},
	}
	g.config.DefaultPolicy = "deny"
	g.fixture = newFixture(t, func(c *Config, d *Deps) {
		c.EnableDebug = true
		d.Registrations, d.Agent, d.Logs, d.Operator = &g.agent.fakeAgent, &g.agent.fakeAgent, &g.agent.fakeAgent, g.agent
		d.Series, d.DNS, d.Snapshots, d.ACL = metrics.New(metrics.Build{}), webExplained{}, &fakeSnapshots{}, g.aclDeps()
		if adjust != nil {
			adjust(c, d)
		}
	})
	g.agent.instances, g.agent.checks = twoInstances()
	g.agent.instances[1].Name, g.agent.checks[1].ServiceName = "db", "db"
	g.commit(&command.SetLevel{Level: 2})
	var manager acl.Token
	g.make("PUT", "/v1/acl/bootstrap", "", &manager)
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

// commit applies a command, whoever may.
func (g *guarded) commit(c command.Command) {
	g.t.Helper()
	if _, err := g.consensus.Apply(g.t.Context(), c); err != nil {
		g.t.Fatalf("%T: %v", c, err)
	}
}

// grant makes a token with rules.
func (g *guarded) grant(name, rules string) {
	g.t.Helper()
	var token acl.Token
	g.make("PUT", "/v1/acl/policy", fmt.Sprintf(`{"Name": %q, "Rules": %q}`, name, rules), &acl.Policy{})
	g.make("PUT", "/v1/acl/token", fmt.Sprintf(`{"Policies": [{"Name": %q}]}`, name), &token)
	g.tokens[name] = token
}

// newClient returns a client agent of the server. It has a copy of what the feed brings, and the server's port asks for permissions again.
func (g *guarded) newClient() *guarded {
	c := &guarded{aclFixture: &aclFixture{config: g.config, tokens: g.tokens, set: map[string]string{}}, agent: g.agent}
	c.fixture = newFixture(g.t, func(cfg *Config, d *Deps) {
		cfg.EnableDebug = true
		d.Registrations, d.Agent, d.Logs, d.Operator = &g.agent.fakeAgent, &g.agent.fakeAgent, &g.agent.fakeAgent, g.agent
		d.Series, d.DNS, d.ACL = metrics.New(metrics.Build{}), webExplained{}, c.aclDeps()
		d.Elsewhere, d.Consensus = g.Passed(), serverPort{g}
	})
	c.follow(g)
	return c
}

// follow brings the copy up to date.
func (g *guarded) follow(server *guarded) {
	g.t.Helper()
	var rows bytes.Buffer
	if err := server.state.Snapshot().PersistDiscovery(&rows); err != nil {
		g.t.Fatal(err)
	}
	if err := g.state.Restore(&rows); err != nil {
		g.t.Fatal(err)
	}
}

// serverPort takes commands from client agents.
type serverPort struct{ *guarded }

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

// populate writes what is there before each request of the matrix. It reports whether anything has been written since the last time.
func (g *guarded) populate() bool {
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
