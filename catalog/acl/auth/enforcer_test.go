package auth

import (
	"log/slog"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/state"
	"muster/metrics"
)

// fakeNode has an empty catalog, and knows no other agent.
type fakeNode struct {
	age              time.Duration
	loaded, caughtUp bool
}

func (n fakeNode) Snapshot() *state.Snapshot { return state.New().Snapshot() }
func (n fakeNode) Ready() bool               { return n.loaded }
func (n fakeNode) CaughtUp() bool            { return n.caughtUp }
func (n fakeNode) Age() time.Duration        { return n.age }
func (n fakeNode) NameOf(string) string      { return "" }

// The down policy decides once a client's catalog is too old, or while it has none.
func TestDownPolicy(t *testing.T) {
	store := state.New()
	for _, c := range []command.Command{
		&command.SetLevel{Level: catalog.Level, Lineage: catalog.Lineage{1}},
		&command.ChangeACL{Change: acl.InitialToken("root", acl.Fresh{Now: time.Now(), ID: aclID(9)})},
		policy(1, `key_prefix "" { policy = "read" }`),
		token(2, 1, nil),
	} {
		if _, err := store.Apply(store.Applied()+1, c); err != nil {
			t.Fatal(err)
		}
	}
	views := []struct {
		age    time.Duration
		loaded bool
	}{{time.Second, true}, {time.Hour, true}, {time.Hour, false}}
	for downPolicy, want := range map[string][3]acl.Level{ // the access to a key, for each of the views
		"extend-cache": {acl.Read, acl.Read, acl.Deny},
		"allow":        {acl.Read, acl.Write, acl.Write},
		"deny":         {acl.Read, acl.Deny, acl.Deny},
	} {
		settings := acl.DefaultConfig()
		settings.Enabled, settings.DefaultPolicy, settings.DownPolicy = true, "deny", downPolicy
		for i, v := range views {
			x := NewEnforcer(Config{
				ACL: settings, Datacenter: "dc1", Logger: slog.New(slog.DiscardHandler),
				Client: true, Node: fakeNode{age: v.age, loaded: v.loaded},
			})
			who, err := x.Resolve(store.Snapshot().ACL(), "secret2", time.Now())
			if err != nil || who.Decide(acl.Key, "k").Level != want[i] {
				t.Errorf("%s, view %+v: %v, %v", downPolicy, v, who.Decide(acl.Key, "k"), err)
			}

			// A client that allows by default decides the same for the data of servers that deny.
			lax := Config{ACL: settings, Datacenter: "dc1", Logger: x.log, Client: true, Node: x.node}
			lax.ACL.DefaultPolicy = "allow"
			rules := NewAnnounced(lax, NewEnforcer(lax))
			rules.Set(settings.Mode())
			who, err = rules.Resolver(rules.Mode()).Resolve(store.Snapshot().ACL(), "secret2", time.Now())
			if err != nil || who.Decide(acl.Key, "k").Level != want[i] {
				t.Errorf("%s, view %+v, at a lax client: %v, %v", downPolicy, v, who.Decide(acl.Key, "k"), err)
			}
		}
	}
}

// A server that has just started may lack valid tokens.
func TestUnknownTokenAtAServerThatIsBehind(t *testing.T) {
	settings := acl.DefaultConfig()
	settings.Enabled, settings.DefaultPolicy = true, "deny"
	for caughtUp, want := range map[bool]catalog.Code{false: catalog.Unavailable, true: catalog.Denied} {
		x := NewEnforcer(Config{
			ACL: settings, Datacenter: "dc1", Node: fakeNode{caughtUp: caughtUp},
			Logger: slog.New(slog.DiscardHandler), Metrics: metrics.New(metrics.Build{}).ACL,
		})
		if err := x.Permit(acl.WithSecret(t.Context(), "secret2"), &command.Deregister{Node: "n1"}); catalog.CodeOf(err) != want {
			t.Errorf("caught up %t: %v, want %v", caughtUp, err, want)
		}
	}
}
