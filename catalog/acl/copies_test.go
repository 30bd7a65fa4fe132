package acl

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// copier is a secondary datacenter that receives the deltas of a primary, as JSON.
type copier struct {
	*fixture
	primary   *fixture
	sent      Tables
	originals Originals
}

func newCopier(t testing.TB) *copier { return &copier{fixture: newFixture(t), primary: newFixture(t)} }

// copy applies plans until none is left, and returns the first.
func (c *copier) copy(adopt bool) CopyPlan {
	c.t.Helper()
	text, err := json.Marshal(c.primary.DeltaFrom(c.sent, func(of string) bool { return of == id(99) }))
	var delta Delta
	if err == nil {
		err = json.Unmarshal(text, &delta)
	}
	if err == nil {
		c.originals, err = c.originals.With(delta)
	}
	if err != nil || strings.Contains(string(text), secret(0)[:20]) {
		c.t.Fatalf("%v: %s", err, text)
	}
	c.sent = c.primary.Tables
	first := c.PlanCopies(c.originals, "fra", adopt, noon)
	for plan, round := first, 0; len(plan.Changes) > 0; plan, round = c.PlanCopies(c.originals, "fra", false, noon), round+1 {
		for _, change := range plan.Changes {
			if exists, copied := c.Target(change); exists && !copied && !adopt || round == 2 {
				c.t.Fatalf("round %d changes %+v, which exists: %v, as a copy: %v", round, change, exists, copied)
			}
			c.do(change, nil)
		}
	}
	return first
}

// writable returns which of the keys a, b and c a secret may write, or "unknown".
func writable(t Tables, secret string) (keys string) {
	who, err := NewResolver("ams", Deny).Resolve(t, secret, noon)
	if err != nil {
		return "unknown"
	}
	for _, key := range []string{"a", "b", "c"} {
		if who.Require(Key, Write, key) == nil {
			keys += key
		}
	}
	return keys
}

func keyRule(key, level string) string { return fmt.Sprintf("key %q { policy = %q }\n", key, level) }

func with(policies ...Link) Token { return Token{Grants: Grants{Policies: policies}} }

func TestCopies(t *testing.T) {
	setAnonymous := func(l *fixture, policy Link) {
		l.do(l.UpdateToken(Token{AccessorID: AnonymousID, Grants: Grants{Policies: []Link{policy}}}, noon))
	}
	twins := func(c *copier) {
		c.token(2, with(c.policy(1, "p", keyRule("b", "write"))))
		policy := c.primary.policy(1, "p", keyRule("a", "write"))
		c.primary.token(2, with(policy))
		c.primary.token(4, Token{Roles: []Link{c.primary.role(3, "r", Grants{Policies: []Link{policy}})}})
	}
	for _, tt := range []struct {
		name       string
		prepare    func(c *copier)
		adopt      bool
		collisions []string
		writes     map[string]string // by secret
	}{
		{
			name: "local tokens and those of hosts stay",
			prepare: func(c *copier) {
				policy := c.primary.policy(1, "p", keyRule("a", "write"))
				c.primary.token(2, with(policy))
				c.primary.token(3, Token{Grants: with(policy).Grants, Local: true})
				c.primary.token(99, with(policy))
				c.primary.token(4, with(c.primary.policy(5, "there", keyRule("a", "write"), "fra")))
			},
			writes: map[string]string{secret(2): "a", secret(3): "unknown", secret(99): "unknown", secret(4): ""},
		},
		{
			name: "one name for two policies",
			prepare: func(c *copier) {
				c.token(2, with(c.policy(1, "UI", keyRule("b", "write"))))
				c.primary.token(4, with(c.primary.policy(3, "ui", keyRule("a", "write"))))
				c.primary.policy(5, "ui-fra", "")
			},
			collisions: []string{"policy 3 as ui-fra-10000000"},
			writes:     map[string]string{secret(2): "b", secret(4): "a"},
		},
		{
			name: "one ID for two rows", prepare: twins,
			collisions: []string{"policy 1 as ", "role 3 as ", "token 2 as ", "token 4 as "},
			writes:     map[string]string{secret(2): "b", secret(4): "unknown"},
		},
		{name: "adopted rows", prepare: twins, adopt: true, writes: map[string]string{secret(2): "a", secret(4): "a"}},
		{
			name: "one secret for two tokens",
			prepare: func(c *copier) {
				c.token(1, Token{SecretID: secret(7)})
				c.primary.token(2, Token{SecretID: secret(7), Grants: with(Link{ID: GlobalManagementID}).Grants})
			},
			collisions: []string{"token 2 as "},
			writes:     map[string]string{secret(7): ""},
		},
		{
			name: "a policy that denies is missing",
			prepare: func(c *copier) {
				c.primary.token(2, with(Link{ID: GlobalManagementID}, c.primary.policy(99, "host", keyRule("a", "deny"))))
			},
			collisions: []string{"token 2 as "},
			writes:     map[string]string{secret(2): "unknown"},
		},
		{
			name:       "the anonymous token of an existing datacenter",
			prepare:    func(c *copier) { setAnonymous(c.primary, c.primary.policy(1, "p", keyRule("a", "write"))) },
			collisions: []string{"token 2 as "},
			writes:     map[string]string{"": ""},
		},
		{
			name: "the anonymous token of a new datacenter",
			prepare: func(c *copier) {
				c.do(AdoptAnonymous(), nil)
				setAnonymous(c.primary, c.primary.policy(1, "p", keyRule("a", "write")))
			},
			writes: map[string]string{"": "a"},
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := newCopier(t)
			tt.prepare(c)
			var collisions []string
			for _, k := range c.copy(tt.adopt).Collisions {
				collisions = append(collisions, fmt.Sprintf("%s %s as %s", k.Kind, strings.TrimLeft(k.ID[24:], "0"), k.CopiedAs))
			}
			if !slices.Equal(collisions, tt.collisions) {
				t.Errorf("collisions: %q, want %q", collisions, tt.collisions)
			}
			for secret, want := range tt.writes {
				if got := writable(c.Tables, secret); got != want {
					t.Errorf("%q may write %q, want %q", secret, got, want)
				}
			}
		})
	}
}

func TestOwnTokenKeepsASkippedRole(t *testing.T) {
	c := newCopier(t)
	policy, private := c.primary.policy(1, "p", keyRule("a", "write")), c.primary.policy(99, "host", keyRule("b", "deny"))
	role := c.primary.role(2, "r", Grants{Policies: []Link{policy}})
	c.primary.token(3, Token{Roles: []Link{role}})
	c.copy(false)
	c.token(4, Token{Roles: []Link{role}, Local: true})
	for _, step := range []struct {
		policies    []Link
		copied, own string
	}{
		{[]Link{policy, private}, "unknown", ""},
		{[]Link{policy}, "a", "a"},
	} {
		c.primary.do(Change{SetRole: &Role{ID: role.ID, Name: "r", Grants: Grants{Policies: step.policies}}, Update: true}, nil)
		c.copy(false)
		if copied, own := writable(c.Tables, secret(3)), writable(c.Tables, secret(4)); copied != step.copied || own != step.own {
			t.Errorf("%+v: the copy may write %q, and the own token %q", step, copied, own)
		}
	}
}

func TestFirstCopiedTokenEndsTheBootstrap(t *testing.T) {
	c := newCopier(t)
	if !c.Unused() {
		t.Error("new tables are in use")
	}
	c.primary.token(1, Token{})
	if c.copy(false); c.CanBootstrap(0) == nil || c.Unused() {
		t.Error("anybody may bootstrap")
	}
}

func TestBadOriginals(t *testing.T) {
	for _, d := range []Delta{
		{Tokens: []Token{{AccessorID: id(1)}}},
		{Tokens: []Token{Token{AccessorID: id(1), Local: true}.Redact()}},
		{Policies: []Policy{{ID: GlobalManagementID, Name: "p"}}},
		{Roles: []Role{{ID: "r", Name: "r"}}},
	} {
		if _, err := (Originals{}).With(d); CodeOf(err) != Invalid {
			t.Errorf("%+v: %v", d, err)
		}
	}
}

// Whatever the primary does, own rows stay, and a copied token has the rights of its original. Only collisions keep a
// token from being copied.
func TestCopiesFollowThePrimary(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		c := newCopier(t)
		number, name := rapid.IntRange(1, 5), rapid.SampledFrom([]string{"x", "y", "x-fra", "z"})
		change := func(l *fixture) {
			n, link := number.Draw(r, "n"), []Link{{ID: id(number.Draw(r, "link"))}}
			rules := keyRule(rapid.SampledFrom([]string{"a", "b", "c"}).Draw(r, "key"), rapid.SampledFrom([]string{"write", "deny"}).Draw(r, "level"))
			policy, role := Policy{ID: id(n), Name: name.Draw(r, "name"), Rules: rules}, Role{ID: id(n), Name: name.Draw(r, "role"), Grants: Grants{Policies: link}}
			token := Token{AccessorID: id(n), SecretID: secret(number.Draw(r, "secret")), Roles: link}
			if rapid.Bool().Draw(r, "direct") {
				token.Roles, token.Policies = nil, link
			}
			if rapid.Bool().Draw(r, "expires") {
				token.ExpirationTime = new(noon.Add(time.Hour))
			}
			all := []Change{{SetPolicy: &policy}, {SetRole: &role}, {SetToken: &token}}
			all = append(all, append(all, Change{DeleteToken: id(n)}, Change{DeletePolicy: id(n)}, Change{DeleteRole: id(n)})...)
			change := rapid.SampledFrom(all).Draw(r, "change")
			change.Update, _ = l.Target(change)
			if next, err := l.Apply(l.index+1, change); err == nil {
				l.Tables, l.index = next, l.index+1
			}
		}
		for range rapid.IntRange(0, 6).Draw(r, "own") {
			change(c.fixture)
		}
		own := c.Tables
		for range 12 {
			for range rapid.IntRange(1, 8).Draw(r, "changes") {
				change(c.primary)
			}
			plan := c.copy(false)
			c.Diff(own, func(row Row) { r.Fatalf("the own row %+v has changed", row) }, func(Row) {})
			for token := range c.TokenRows() {
				if original, known := c.primary.tokens.Get(token.AccessorID); token.Copied && (!known || !reflect.DeepEqual(token.ExpirationTime, original.ExpirationTime)) {
					r.Fatalf("%v has no such original", token)
				}
			}
			for token := range c.primary.TokenRows() {
				skipped := slices.ContainsFunc(plan.Collisions, func(k Collision) bool { return k.Kind == "token" && k.ID == token.AccessorID })
				if got, want := writable(c.Tables, token.SecretID), writable(c.primary.Tables, token.SecretID); !skipped && got != want {
					r.Fatalf("%v may write %q, and its original %q", token, got, want)
				}
			}
		}
	})
}

// Each change in the primary costs two such comparisons.
func BenchmarkPlanCopies(b *testing.B) {
	c := newCopier(b)
	policy := c.primary.policy(1, "p", "")
	for n := range 20_000 {
		c.primary.token(100+n, with(policy))
	}
	c.copy(false)
	for b.Loop() {
		c.PlanCopies(c.originals, "fra", false, noon)
	}
}
