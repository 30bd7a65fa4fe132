package httpapi

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/httpapi/internal/endpoint"
)

// place is an agent at which the matrix holds. The servers deny by default.
type place struct {
	role string
	mode string // of the agent's own configuration
}

const (
	followingClient = "client"
	laggingClient   = "client that forwards"
	cutOffClient    = "client without servers"
)

func places() []place {
	all := []place{{"leader", "deny"}, {"follower", "deny"}, {"secondary", "deny"}, {laggingClient, "deny"}}
	for _, mode := range []string{"deny", "allow", "deny+report", "off"} {
		all = append(all, place{followingClient, mode}, place{cutOffClient, mode})
	}
	return all
}

func (p place) String() string { return p.role + " with " + p.mode }

// judgesAsServers is false for the paths that a client's own settings cover, if those differ.
func (p place) judgesAsServers(path string) bool {
	own := []string{"/v1/agent/", "/metrics", "/debug/", "/v1/dns/flush"}
	shared := []string{"force-leave"}
	if p.mode == "off" {
		own = append(own, "/v1/acl/", "/v1/internal/acl/")
	} else {
		shared = append(shared, "members", "register", "maintenance", "drain", "check/pass", "check/warn", "check/fail", "check/update")
	}
	return p.mode == "deny" || slices.ContainsFunc(shared, func(part string) bool { return strings.Contains(path, part) }) ||
		!slices.ContainsFunc(own, func(prefix string) bool { return strings.HasPrefix(path, prefix) })
}

// mayFail reports whether a request needs a server that is missing. A client answers reads from its copy, if it knows the token.
func (p place) mayFail(rt *endpoint.Route, method, path, kind string) bool {
	fromCopy := method == "GET" && rt.Placement == endpoint.ViewData && (strings.HasSuffix(path, "stale") || strings.HasSuffix(path, "cached"))
	return p.role == cutOffClient && (!fromCopy || kind == "unknown" || kind == "expired")
}

// start returns the agent, and a function that restores the rows which each request expects.
func (p place) start(t *testing.T) (_ *aclAgent, refresh func()) {
	leader := newACLAgent(t, nil)
	leader.commit(&command.SetLevel{Level: catalog.Level, Lineage: catalog.Lineage{1}})
	switch p.role {
	case "leader":
		return leader, func() { leader.populate() }
	case "follower":
		follower := newEmptyACLAgent(t, func(_ *Config, d *Deps) {
			d.State, d.Consensus = leader.state, serverPort{leader}
			d.Leader = func(context.Context) (http.Handler, bool) { return leader.ForwardedHandler(), false }
		})
		follower.tokens = leader.tokens
		return follower, func() { leader.populate() }
	case "secondary":
		secondary := leader.newSecondary()
		return secondary, func() { secondary.populate() }
	}
	own := acl.ParseMode(p.mode)
	client := leader.newClientWith(own.Config(), func(d *Deps) {
		d.ACL.Servers, d.ACL.ReportOnly = newFixedRules(own.Under(acl.ParseMode("deny"))), func() bool { return own.ReportOnly }
		d.Following = func() bool { return p.role == followingClient }
		if !own.Enabled {
			d.ACL.Resolver = nil
		}
		if p.role == cutOffClient {
			d.ToServer = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "no server", 500) })
			d.Consensus = &fakeConsensus{failure: catalog.Errorf(catalog.Unavailable, "no server")}
		}
	})
	return client, func() {
		if leader.populate() {
			client.follow(leader)
		}
	}
}

// newSecondary returns the server of another datacenter, whose tokens are copies.
func (g *aclAgent) newSecondary() *aclAgent {
	s := newEmptyACLAgent(g.t, func(c *Config, d *Deps) {
		c.Datacenter = "dc3"
		d.Datacenters = fakeDatacenters{proxy: func(dc string) (http.Handler, bool) { return g.ForwardedHandler(), dc == "dc1" }}
	})
	s.tokens = g.tokens
	originals, err := acl.Originals{}.With(g.state.Snapshot().GlobalACL(acl.Tables{}))
	if err != nil {
		g.t.Fatal(err)
	}
	s.commit(&command.SetLevel{Level: catalog.Level, Lineage: catalog.Lineage{3}})
	source := s.state.Snapshot().ACLSource().Next()
	source.Primary, source.Index = "dc1", 1<<40 // no write waits for its copy
	s.commit(&command.CopyACL{Source: source, Changes: s.state.Snapshot().ACL().PlanCopies(originals, "dc1", false, time.Now()).Changes})
	return s
}

// fixedRules are those of servers whose mode never changes.
type fixedRules struct {
	mode     acl.Mode
	resolver *acl.Resolver
	known    chan struct{}
}

func newFixedRules(mode acl.Mode) fixedRules {
	r := fixedRules{mode, acl.NewResolver("dc1", mode.Config().Fallback()), make(chan struct{})}
	close(r.known)
	return r
}

func (r fixedRules) Mode() acl.Mode             { return r.mode }
func (r fixedRules) Resolver(acl.Mode) Resolver { return r.resolver }
func (r fixedRules) Known() <-chan struct{}     { return r.known }
