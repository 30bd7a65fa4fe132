package client

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"go.uber.org/goleak"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/httpapi"
	"muster/catalog/state"
	"muster/metrics"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// agent is an agent's HTTP API, backed by a real state.
type agent struct {
	*httpapi.Server
	t     *testing.T
	state *state.State
	index atomic.Uint64
}

// newAgent serves the API on loopback. adjust may change its dependencies.
func newAgent(t *testing.T, adjust func(*httpapi.Deps)) *agent {
	t.Helper()
	a := &agent{t: t, state: state.New()}
	registry := metrics.New(metrics.Build{})
	deps := httpapi.Deps{
		State: a.state, Consensus: a,
		Metrics: registry.HTTP, MetricsHandler: registry.Handler, Logger: slog.New(slog.DiscardHandler),
	}
	if adjust != nil {
		adjust(&deps)
	}
	var err error
	a.Server, err = httpapi.New(httpapi.Config{Addresses: []string{"127.0.0.1:0"}, Datacenter: "dc1", Node: "n1"}, deps)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := a.Close(); err != nil {
			t.Errorf("close: %v", err)
		}
	})
	a.Start()
	return a
}

// Apply commits each command at once, at its own index.
func (a *agent) Apply(_ context.Context, c command.Command) (command.Result, error) {
	return a.state.Apply(a.index.Add(1), c)
}

// Read implements httpapi.Consensus.
func (a *agent) Read(context.Context, catalog.Consistency) (catalog.Freshness, error) {
	return catalog.Freshness{KnownLeader: true}, nil
}

// Leader implements httpapi.Consensus.
func (a *agent) Leader() string { return "127.0.0.1:8300" }

// Peers implements httpapi.Consensus.
func (a *agent) Peers() []string { return nil }

// apply commits commands that must succeed.
func (a *agent) apply(commands ...command.Command) {
	a.t.Helper()
	for _, c := range commands {
		if _, err := a.Apply(a.t.Context(), c); err != nil {
			a.t.Fatal(err)
		}
	}
}

// register returns a command that adds an instance with a check. Both have the service's name as their ID.
func register(node, service string, status catalog.Status) *command.Register {
	return &command.Register{
		Node:     catalog.Node{Name: node, Address: "10.0.0.1"},
		Instance: &catalog.Instance{ID: service, Name: service},
		Checks:   []*catalog.Check{{ID: service, ServiceID: service, Status: status}},
	}
}

// client returns a client that talks to the agent over TCP.
func (a *agent) client() *Client {
	a.t.Helper()
	return clientOf(a.t, Config{Addr: a.Addrs()[0].String()})
}

// clientOf returns a client that is closed when the test ends.
func clientOf(t *testing.T, cfg Config) *Client {
	t.Helper()
	c, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// clientTo starts a server with the handler and returns a client for it.
func clientTo(t *testing.T, h http.HandlerFunc, adjust func(*Config)) *Client {
	t.Helper()
	srv := httptest.NewServer(h)
	t.Cleanup(srv.Close)
	cfg := Config{Addr: srv.URL}
	if adjust != nil {
		adjust(&cfg)
	}
	return clientOf(t, cfg)
}
