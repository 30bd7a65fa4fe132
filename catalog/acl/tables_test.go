package acl

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/catalog/internal/btree"

	"pgregory.net/rapid"
)

var noon = time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)

// id returns a UUID that is easy to read.
func id(n int) string { return fmt.Sprintf("10000000-0000-4000-8000-%012d", n) }

// secret returns the secret of the token with id(n).
func secret(n int) string { return "2" + id(n)[1:] }

func fresh(n int) Fresh { return Fresh{ID: id(n), Secret: secret(n), Now: noon} }

// fixture applies requests to tables as the state does: first drafted, then applied.
type fixture struct {
	t     testing.TB
	index uint64
	Tables
}

func newFixture(t testing.TB) *fixture { return &fixture{t: t, index: 10, Tables: New()} }

// do applies a drafted change.
func (l *fixture) do(c Change, err error) {
	l.t.Helper()
	l.index++
	if err == nil {
		l.Tables, err = l.Apply(l.index, c)
	}
	if err != nil {
		l.t.Fatal(err)
	}
}

func (l *fixture) policy(n int, name, rules string, datacenters ...string) Link {
	l.t.Helper()
	l.do(l.CreatePolicy(Policy{Name: name, Rules: rules, Datacenters: datacenters}, fresh(n)))
	return Link{ID: id(n)}
}

func (l *fixture) role(n int, name string, g Grants) Link {
	l.t.Helper()
	l.do(l.CreateRole(Role{Name: name, Grants: g}, fresh(n)))
	return Link{ID: id(n)}
}

// token creates a token and returns its secret.
func (l *fixture) token(n int, in Token) string {
	l.t.Helper()
	l.do(l.CreateToken(in, fresh(n)))
	return secret(n)
}

func TestDeletionsFollowLinks(t *testing.T) {
	l := newFixture(t)
	keep, drop := l.policy(1, "keep", ""), l.policy(2, "Drop", "")
	role := l.role(3, "role", Grants{Policies: []Link{drop, keep}})
	l.token(4, Token{Grants: Grants{Policies: []Link{{Name: "dROP"}, {Name: "keep"}, drop}}, Roles: []Link{{Name: "Role"}}})
	before := l.Tables

	l.index = 49
	l.do(l.DeletePolicy(drop.ID))
	token, _ := l.Token(id(4))
	if want := []Link{{keep.ID, "keep"}}; !reflect.DeepEqual(token.Policies, want) || token.ModifyIndex != 50 {
		t.Errorf("token has %v at %d, want %v", token.Policies, token.ModifyIndex, want)
	}
	if r, _ := l.Role(role.ID); len(r.Policies) != 1 || r.ModifyIndex != 50 {
		t.Errorf("role: %+v", r)
	}
	l.policy(2, "drop", `acl = "write"`) // the same ID again
	if token, _ := l.Token(id(4)); len(token.Policies) != 1 {
		t.Errorf("the new policy is given to the old token: %v", token.Policies)
	}
	l.index = 59
	l.do(l.DeleteRole(role.ID))
	if token, _ := l.Token(id(4)); len(token.Roles) != 0 || token.ModifyIndex != 60 {
		t.Errorf("roles: %v", token.Roles)
	}
	if token, _ := before.Token(id(4)); len(token.Policies) != 2 || len(token.Roles) != 1 {
		t.Errorf("the version before has changed: %+v", token)
	}
}

func TestLinksFollowNames(t *testing.T) {
	l := newFixture(t)
	p := l.policy(1, "old", "")
	l.token(2, Token{Grants: Grants{Policies: []Link{p}}})
	l.do(l.UpdatePolicy(Policy{ID: p.ID, Name: "new"}))
	if token, _ := l.Token(id(2)); token.Policies[0].Name != "new" {
		t.Errorf("%+v", token.Policies)
	}
	if _, ok := l.PolicyNamed("old"); ok {
		t.Error("the old name is still taken")
	}
}

func TestTokenLists(t *testing.T) {
	l := newFixture(t)
	p := l.policy(1, "p", "")
	r := l.role(2, "r", Grants{})
	web := []ServiceIdentity{{ServiceName: "web"}}
	l.token(3, Token{Grants: Grants{Policies: []Link{p}}})
	l.token(4, Token{Roles: []Link{r}, Grants: Grants{ServiceIdentities: web}})
	l.token(5, Token{Grants: Grants{Policies: []Link{p}, TemplatedPolicies: []TemplatedPolicy{{TemplateName: TemplateService, TemplateVariables: &TemplateVariables{"Web"}}}}})
	for _, c := range []struct {
		filter TokenFilter
		want   []string
	}{
		{TokenFilter{}, []string{AnonymousID, id(3), id(4), id(5)}},
		{TokenFilter{Policy: p.ID}, []string{id(3), id(5)}},
		{TokenFilter{Role: r.ID}, []string{id(4)}},
		{TokenFilter{Service: "WEB"}, []string{id(4), id(5)}},
		{TokenFilter{Service: "we"}, nil},
	} {
		var got []string
		for token := range l.Tokens(c.filter) {
			got = append(got, token.AccessorID)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%+v: %v, want %v", c.filter, got, c.want)
		}
	}
}

func TestRoleLists(t *testing.T) {
	l := newFixture(t)
	p := l.policy(1, "p", "")
	l.role(2, "with", Grants{Policies: []Link{p}})
	l.role(3, "without", Grants{})
	for policy, want := range map[string][]string{"": {"with", "without"}, p.ID: {"with"}, id(9): nil} {
		var got []string
		for role := range l.Roles(policy) {
			got = append(got, role.Name)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%q: %v, want %v", policy, got, want)
		}
	}
}

func TestExpand(t *testing.T) {
	l := newFixture(t)
	p, q := l.policy(1, "p", ""), l.policy(2, "q", "")
	r := l.role(3, "r", Grants{Policies: []Link{p, q}, NodeIdentities: []NodeIdentity{{"n", "dc2"}}})
	l.token(4, Token{Roles: []Link{r}, Grants: Grants{Policies: []Link{p}, ServiceIdentities: []ServiceIdentity{{ServiceName: "web"}}}})
	token, _ := l.Token(id(4))
	expanded, err := l.Expand(token)
	var got []string
	for _, policy := range expanded.ExpandedPolicies {
		got = append(got, strings.TrimRight(policy.Name, "0123456789abcdef"))
	}
	if want := []string{"p", "synthetic-policy-", "q", "synthetic-policy-"}; err != nil || !slices.Equal(got, want) || expanded.ExpandedRoles[0].Name != "r" {
		t.Errorf("%v: %v, want %v; roles %v", err, got, want, expanded.ExpandedRoles)
	}
}

func TestExpired(t *testing.T) {
	l := newFixture(t)
	for n, ttl := range map[int]time.Duration{1: time.Hour, 2: time.Minute, 3: 0, 4: 90 * time.Second} {
		l.token(n, Token{ExpirationTTL: ttl})
	}
	for after, want := range map[time.Duration][]string{
		0: nil, time.Minute - 1: nil, time.Minute: {id(2)}, 2 * time.Minute: {id(2), id(4)}, 24 * time.Hour: {id(2), id(4)},
	} {
		if got := l.Expired(noon.Add(after), 2); !slices.Equal(got, want) {
			t.Errorf("after %v: %v, want %v", after, got, want)
		}
	}
}

func TestBootstrap(t *testing.T) {
	l := newFixture(t)
	if _, err := l.BootstrapToken("root", 0, fresh(1)); err == nil {
		t.Error("a secret that is not a UUID is accepted")
	}
	late, _ := l.BootstrapToken("", 0, fresh(2)) // drafted before the first bootstrap
	l.index = 6
	l.do(l.BootstrapToken(secret(5), 0, fresh(1)))
	if token, _ := l.Token(id(1)); l.Bootstrapped() != 7 || token.SecretID != secret(5) || token.Policies[0].Name != "global-management" {
		t.Error(l.Bootstrapped(), token)
	}
	refused := func(err error, want string) {
		t.Helper()
		if err == nil || err.Error() != want || CodeOf(err) != Denied {
			t.Errorf("got  %v\nwant %s", err, want)
		}
	}
	_, err := l.Apply(8, late)
	refused(err, "Permission denied: ACL bootstrap no longer allowed (reset index: 7)")
	_, err = l.BootstrapToken("", 0, fresh(2))
	refused(err, "Permission denied: ACL bootstrap no longer allowed (reset index: 7)")
	_, err = l.BootstrapToken("", 6, fresh(2))
	refused(err, "Permission denied: Invalid bootstrap reset index (specified 6, reset index: 7)")

	l.do(l.BootstrapToken("", 7, fresh(2)))
	if _, kept := l.Token(id(1)); l.Bootstrapped() != 8 || !kept {
		t.Error("with the reset index:", l.Bootstrapped(), kept)
	}
	_, err = l.BootstrapToken("", 7, fresh(3))
	refused(err, "Permission denied: Invalid bootstrap reset index (specified 7, reset index: 8)")
}

func TestInitialToken(t *testing.T) {
	l := newFixture(t)
	l.do(InitialToken("root", fresh(1)), nil)
	if l.Bootstrapped() != l.index || l.CanBootstrap(0) == nil {
		t.Error("a bootstrap is still allowed")
	}
	before := l.Tables
	l.do(InitialToken("root", fresh(2)), nil)
	if d := difference(l.Tables, before); d != "" {
		t.Errorf("the next leader changes something: %s", d)
	}
	l.do(InitialToken("other", fresh(3)), nil)
	if _, ok := l.Token(id(3)); !ok || l.Bootstrapped() != before.Bootstrapped() {
		t.Error("a new secret in the configuration makes no token, or counts as a bootstrap")
	}
}

// These changes were valid when drafted, and no longer are when the log applies them.
func TestApplyRefuses(t *testing.T) {
	l := newFixture(t)
	p := l.policy(1, "p", "")
	l.token(2, Token{})
	l.role(3, "r", Grants{})
	free := Token{AccessorID: id(9), SecretID: secret(9)}
	token := func(change func(*Token)) *Token { t := free; change(&t); return &t }
	for _, c := range []struct {
		change Change
		code   Code
		want   string
	}{
		{Change{}, Invalid, "the change of ACLs has neither a row nor an ID"},
		{Change{SetToken: token(func(t *Token) { t.AccessorID = id(2) })}, Conflict, "Invalid Token: AccessorID is already in use"},
		{Change{SetToken: token(func(t *Token) { t.SecretID = secret(2) })}, Conflict, "Invalid Token: SecretID is already in use"},
		{Change{SetToken: &free, Update: true}, NotFound, `Cannot find token "` + id(9) + `"`},
		{Change{SetToken: token(func(t *Token) { t.Policies = []Link{{ID: id(7)}} })}, NotFound, `No such ACL policy with ID "` + id(7) + `"`},
		{Change{SetToken: token(func(t *Token) { t.Roles = []Link{{ID: id(7)}} })}, NotFound, `No such ACL role with ID "` + id(7) + `"`},
		{Change{SetPolicy: &Policy{ID: id(9), Name: "P"}}, Conflict, `Invalid Policy: A Policy with Name "P" already exists`},
		{Change{SetPolicy: &Policy{ID: p.ID, Name: "other"}}, Conflict, `Invalid Policy: ID "` + p.ID + `" is already in use`},
		{Change{SetPolicy: &Policy{ID: id(9), Name: "q"}, Update: true}, NotFound, "cannot find policy " + id(9)},
		{Change{SetRole: &Role{ID: id(9), Name: "R"}}, Conflict, `Invalid Role: A Role with Name "R" already exists`},
		{Change{SetRole: &Role{ID: id(3), Name: "s"}}, Conflict, `Invalid Role: ID "` + id(3) + `" is already in use`},
		{Change{SetRole: &Role{ID: id(9), Name: "q"}, Update: true}, NotFound, "cannot find role " + id(9)},
		{Change{DeleteToken: id(9)}, NotFound, "Cannot find token to delete"},
		{Change{DeleteToken: AnonymousID}, Invalid, "Delete operation not permitted on the anonymous token"},
		{Change{DeletePolicy: id(9)}, NotFound, "Cannot find policy to delete"},
		{Change{DeletePolicy: GlobalManagementID}, Invalid, "Delete operation not permitted on the builtin global-management policy"},
		{Change{DeletePolicy: GlobalReadOnlyID}, Invalid, "Delete operation not permitted on the builtin builtin/global-read-only policy"},
		{Change{DeleteRole: id(9)}, NotFound, "Cannot find role to delete"},
	} {
		if _, err := l.Apply(99, c.change); err == nil || err.Error() != c.want || CodeOf(err) != c.code {
			t.Errorf("got  %v (%s)\nwant %s (%s)", err, CodeOf(err), c.want, c.code)
		}
	}
}

// indexes returns everything that a version holds, by key.
func (t Tables) indexes() map[string]any {
	all := map[string]any{"bootstrapped": t.bootstrapped}
	for k, v := range btree.Prefix(t.tokens, "") {
		all["token "+k] = *v
	}
	for k, v := range btree.Prefix(t.secrets, "") {
		all["secret "+k] = v.AccessorID
	}
	for k, v := range btree.Prefix(t.policies, "") {
		all["policy "+k] = *v
	}
	for k, v := range btree.Prefix(t.roles, "") {
		all["role "+k] = *v
	}
	for k, v := range btree.Prefix(t.names, "") {
		all["name "+k] = v
	}
	for k := range btree.Prefix(t.references, "") {
		all["reference "+k] = true
	}
	return all
}

// difference describes how two versions differ.
func difference(a, b Tables) string {
	var text strings.Builder
	one, other := a.indexes(), b.indexes()
	for key := range one {
		if !reflect.DeepEqual(one[key], other[key]) {
			fmt.Fprintf(&text, "%q: %#v, not %#v\n", key, one[key], other[key])
		}
	}
	for key := range other {
		if _, both := one[key]; !both {
			fmt.Fprintf(&text, "%q is missing\n", key)
		}
	}
	return text.String()
}

// reload sends the rows through JSON, as a snapshot does.
func reload(t interface{ Fatal(...any) }, from Tables) Tables {
	var tokens []*Token
	var policies []*Policy
	var roles []*Role
	again := func(row, to any) {
		text, err := json.Marshal(row)
		if err == nil {
			err = json.Unmarshal(text, to)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	for row := range from.TokenRows() {
		tokens = append(tokens, new(Token))
		again(row, tokens[len(tokens)-1])
	}
	for row := range from.PolicyRows() {
		policies = append(policies, new(Policy))
		again(row, policies[len(policies)-1])
	}
	for row := range from.RoleRows() {
		roles = append(roles, new(Role))
		again(row, roles[len(roles)-1])
	}
	return Load(from.Bootstrapped(), tokens, policies, roles)
}

// After random changes, the tables equal those loaded from the same rows. A client's copy that followed the changes
// equals one made at once.
func TestAnyChanges(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		some := rapid.IntRange(1, 5)
		links := func(from int) []Link {
			var all []Link
			for _, n := range rapid.SliceOfNDistinct(some, 0, 3, rapid.ID).Draw(t, "links") {
				all = append(all, Link{ID: id(from + n)})
			}
			return all
		}
		server := New()
		client := server.Redact()
		for index := range uint64(rapid.IntRange(1, 40).Draw(t, "steps")) {
			n := some.Draw(t, "n")
			update := rapid.Bool().Draw(t, "update")
			name := rapid.SampledFrom([]string{"a", "B", "b", "c"}).Draw(t, "name")
			grants := Grants{Policies: links(10)}
			if rapid.Bool().Draw(t, "identity") {
				grants.ServiceIdentities = []ServiceIdentity{{ServiceName: name}}
			}
			token := Token{AccessorID: id(n), SecretID: secret(n), Grants: grants, Roles: links(20), CreateTime: noon}
			if rapid.Bool().Draw(t, "expires") {
				token.ExpirationTime = &noon
			}
			change := rapid.SampledFrom([]Change{
				{SetToken: &token, Update: update},
				{SetPolicy: &Policy{ID: id(10 + n), Name: name, Rules: `acl = "read"`}, Update: update},
				{SetRole: &Role{ID: id(20 + n), Name: name, Grants: grants}, Update: update},
				{DeleteToken: id(n)},
				{DeletePolicy: id(10 + n)},
				{DeleteRole: id(20 + n)},
			}).Draw(t, "change")
			before, had := server, server.indexes()
			next, err := server.Apply(index, change)
			followed, clientErr := client.Apply(index, change.Redact())
			if fmt.Sprint(err) != fmt.Sprint(clientErr) {
				t.Fatalf("a server says %v, a client %v", err, clientErr)
			}
			if !reflect.DeepEqual(before.indexes(), had) {
				t.Fatal("a version has changed")
			}
			if server, client = next, followed; err != nil && !reflect.DeepEqual(server.indexes(), had) {
				t.Fatalf("a refused change changes something: %v", err)
			}
		}
		if d := difference(reload(t, server), server); d != "" {
			t.Fatalf("restored: %s", d)
		}
		if d := difference(client, server.Redact()); d != "" {
			t.Fatalf("followed: %s", d)
		}
	})
}
