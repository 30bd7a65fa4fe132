package local

import (
	"slices"
	"testing"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/state"
)

// consulServes gives the copy of this node the instance "a", with the tag "primary" and the port 81.
func (b *fixture) consulServes(t *testing.T) {
	t.Helper()
	marks := map[string]string{catalog.MetaCopy: "consul", catalog.MetaSource: "consul"}
	_, err := b.replica.Apply(t.Context(), &command.Register{
		Node:     catalog.Node{ID: catalog.CopyID(self.Name), Name: self.Name + "-consul", Address: self.Address, Meta: marks},
		Instance: &catalog.Instance{ID: "a", Name: "web", Port: 81, Tags: []string{"primary"}, EnableTagOverride: true, Meta: marks, Weights: catalog.DefaultWeights},
		Checks:   []*catalog.Check{{ID: catalog.CopiedSerfHealth, Status: catalog.Critical}},
	})
	must(t, err)
}

func TestFirstRegistrationKeepsConsulsAnswer(t *testing.T) {
	for name, c := range map[string]struct {
		id, token, checkToken string
		port                  int // 0: it is not registered
	}{
		"valid tokens":                   {"a", "web", "web", 80},
		"the token is gone":              {"a", "gone", "gone", 81},
		"that of the check is gone":      {"a", "web", "gone", 80},
		"Consul does not have it either": {"b", "gone", "gone", 0},
	} {
		t.Run(name, func(t *testing.T) {
			g := &aclReplica{rules: map[string]string{"node": `node "n1" { policy = "write" }`, "web": writesWeb}}
			inBubble(t, func(_ *Config, sc *SyncConfig, b *fixture) {
				g.replica, sc.Applier = b.replica, g
				sc.ACLs = onlyToken("web")
			}, func(b *fixture) {
				b.consulServes(t)
				def := svc(c.id, ttl("c"))
				def.Token, def.Checks[0].Token, def.Tags, def.EnableTagOverride = acl.Secret(c.token), acl.Secret(c.checkToken), []string{"replica"}, true
				must(t, b.store.Register(def, false))
				pause(2 * driftDelay)
				got := b.state.Snapshot().Instance(self.Name, c.id)
				if c.port == 0 {
					if got != nil {
						t.Errorf("the catalog has %+v", got)
					}
					return
				}
				if got == nil || got.Port != c.port || !slices.Equal(got.Tags, []string{"primary"}) || got.Copied() {
					t.Fatalf("the catalog has %+v, want the tag primary and the port %d", got, c.port)
				}
				for _, status := range []catalog.Status{catalog.Passing, catalog.Critical} {
					b.report(t, "c", status)
					b.want(t, "c", status)
				}
				must(t, b.store.Deregister(c.id))
				if pause(2 * deniedPause); b.state.Snapshot().Instance(self.Name, c.id) != nil {
					t.Error("the instance outlasts its deregistration")
				}
			})
		})
	}
}

func TestNodeTokenInheritsNothingElse(t *testing.T) {
	b := &fixture{replica: newReplica()}
	b.consulServes(t)
	other := catalog.Node{Name: "n2", Address: "10.0.0.2"}
	for _, n := range []catalog.Node{self, other} {
		_, err := b.Apply(t.Context(), &command.Register{Node: n, Checks: []*catalog.Check{{ID: "disk", Status: catalog.Critical}}})
		must(t, err)
	}
	rules, err := acl.ParseRules(`node "n1" { policy = "write" } node "n2" { policy = "write" }`)
	must(t, err)
	allowed := func(rules []acl.Rule, change func(*command.Register)) bool {
		c := &command.Register{Node: self, SkipNodeUpdate: true, Instance: b.state.Snapshot().Inherited(self.Name, "a"), Checks: []*catalog.Check{{ID: "c", ServiceID: "a"}}}
		change(c)
		return state.Authorize(c, b.state.Snapshot(), acl.Caller{Authorizer: acl.Compile(acl.Deny, rules)}) == nil
	}
	if same := func(*command.Register) {}; !allowed(rules, same) || allowed(nil, same) {
		t.Error("the node's token, and only that, must register Consul's instance")
	}
	for name, change := range map[string]func(*command.Register){
		"another name":             func(c *command.Register) { c.Instance.Name = "db" },
		"another address":          func(c *command.Register) { c.Instance.Address = "192.0.2.1" },
		"other tags":               func(c *command.Register) { c.Instance.Tags = nil },
		"a guard":                  func(c *command.Register) { c.Instance.Guard = &catalog.Guard{} },
		"another node":             func(c *command.Register) { c.Node = other },
		"a check that exists":      func(c *command.Register) { c.Checks[0].ID = "disk" },
		"another instance's check": func(c *command.Register) { c.Checks[0].ServiceID = "b" },
		"a probe for observers":    func(c *command.Register) { c.Checks[0].Definition = &catalog.CheckDefinition{TCP: "192.0.2.1:1"} },
	} {
		if allowed(rules, change) {
			t.Errorf("the node's token registers %s", name)
		}
	}
}
