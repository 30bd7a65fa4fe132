package httpapi

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"

	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/state"
	"muster/metrics"
)

// BenchmarkGetKey tells what a permission costs the read of a key. The network, which costs more than all of it, is left out.
func BenchmarkGetKey(b *testing.B) {
	state := state.New()
	c := &fakeConsensus{state: state}
	const secret = "c0000000-0000-4000-8000-000000000001"
	policy := acl.Policy{ID: "c0000000-0000-4000-8000-000000000002", Name: "app", Rules: `key_prefix "app/" { policy = "read" }`}
	token := acl.Token{AccessorID: "c0000000-0000-4000-8000-000000000003", SecretID: secret}
	token.Policies = []acl.Link{{ID: policy.ID}}
	for _, command := range []command.Command{
		&command.SetLevel{Level: 2}, &command.SetKey{Key: []byte("app/a"), Value: []byte("v")},
		&command.ChangeACL{Change: acl.Change{SetPolicy: &policy}}, &command.ChangeACL{Change: acl.Change{SetToken: &token}},
	} {
		if _, err := c.Apply(b.Context(), command); err != nil {
			b.Fatal(err)
		}
	}
	cfg := acl.DefaultConfig()
	for name, on := range map[string]*ACL{"without ACLs": nil, "with a token": {Resolver: acl.NewResolver("dc1", acl.Deny), Config: func() acl.Config { return cfg }}} {
		b.Run(name, func(b *testing.B) {
			m := metrics.New(metrics.Build{})
			s, err := New(Config{Datacenter: "dc1", Node: "n1"}, Deps{State: state, Consensus: c, ACL: on, Metrics: m.HTTP, Logger: slog.New(slog.DiscardHandler)})
			if err != nil {
				b.Fatal(err)
			}
			r := httptest.NewRequest(http.MethodGet, "http://localhost/v1/kv/app/a?stale", nil)
			r.Header.Set("X-Consul-Token", secret)
			b.ReportAllocs()
			for b.Loop() {
				w := httptest.NewRecorder()
				if s.ServeHTTP(w, r); w.Code != 200 {
					b.Fatal(w.Code, w.Body)
				}
			}
			c.mu.Lock()
			c.reads = nil
			c.mu.Unlock()
		})
	}
}
