package acl

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"
)

func TestResolve(t *testing.T) {
	l := newFixture(t)
	read := l.policy(1, "read", `key_prefix "" { policy = "read" }`)
	far := l.policy(2, "far", `key_prefix "" { policy = "write" }`, "dc2")
	role := l.role(3, "web", Grants{Policies: []Link{read}, ServiceIdentities: []ServiceIdentity{{"web", []string{"DC1"}}, {"db", []string{"dc2"}}}})
	byRole := l.token(4, Token{Roles: []Link{role}})
	everywhere := l.token(5, Token{Grants: Grants{Policies: []Link{far, read}, NodeIdentities: []NodeIdentity{{"n1", "dc1"}, {"n2", "dc2"}}}})
	root := l.token(6, Token{Grants: Grants{Policies: []Link{{ID: GlobalManagementID}}}})
	reader := l.token(7, Token{Grants: Grants{Policies: []Link{{ID: GlobalReadOnlyID}}}})
	r := NewResolver("dc1", Deny)
	for _, c := range []struct {
		secret   string
		resource Resource
		name     string
		want     string
	}{
		{byRole, Key, "a", `key_prefix "" = read in policy "read"`},
		{byRole, Service, "web", `service "web" = write in policy "builtin/service for web"`},
		{byRole, Service, "web-sidecar-proxy", `service "web-sidecar-proxy" = write in policy "builtin/service for web"`},
		{byRole, Service, "db", `service_prefix "" = read in policy "builtin/service for web"`},
		{byRole, Node, "n1", `node_prefix "" = read in policy "builtin/service for web"`},
		{everywhere, Key, "a", `key_prefix "" = read in policy "read"`},
		{everywhere, Node, "n1", `node "n1" = write in policy "builtin/node for n1"`},
		{everywhere, Node, "n2", `default policy = deny`},
		{everywhere, Service, "x", `service_prefix "" = read in policy "builtin/node for n1"`},
		{root, ACL, "", `acl = write in policy "global-management"`},
		{root, Session, "n", `session_prefix "" = write in policy "global-management"`},
		{reader, Keyring, "", `keyring = read in policy "builtin/global-read-only"`},
		{"", Key, "a", `default policy = deny`},
		{"anonymous", Key, "a", `default policy = deny`},
	} {
		caller, err := r.Resolve(l.Tables, c.secret, noon)
		if err != nil {
			t.Fatal(err)
		}
		if got := caller.Decide(c.resource, c.name).String(); got != c.want {
			t.Errorf("%v %q: got %s, want %s", c.resource, c.name, got, c.want)
		}
	}
}

func TestDeletedTokensStopImmediately(t *testing.T) {
	l := newFixture(t)
	r := NewResolver("dc1", Deny)
	if _, err := r.Resolve(l.Tables, id(1), noon); err != ErrNotBootstrapped {
		t.Error("before the bootstrap:", err)
	}
	l.do(InitialToken("root", fresh(9)), nil)
	p := l.policy(1, "p", `acl = "write"`)
	short, long := l.token(2, Token{ExpirationTTL: time.Minute}), l.token(3, Token{Grants: Grants{Policies: []Link{p}}})
	resolve := func(secret string, after time.Duration) (Caller, error) {
		return r.Resolve(l.Tables, secret, noon.Add(after))
	}
	if _, err := resolve(short, time.Minute-1); err != nil {
		t.Error("before its end:", err)
	}
	if _, err := resolve(short, time.Minute); err != ErrNotFound {
		t.Error("expired:", err)
	}
	if _, err := resolve(strings.ToUpper(id(0xa)), 0); err != ErrNotFound {
		t.Error("unknown:", err)
	}
	if c, err := resolve(long, 0); err != nil || c.Require(ACL, Write, "") != nil {
		t.Error("with the policy:", err)
	}
	l.do(l.DeletePolicy(p.ID))
	if c, err := resolve(long, 0); err != nil || c.Require(ACL, Write, "") == nil {
		t.Error("without the policy:", err)
	}
	l.do(l.DeleteToken(id(3), ""))
	if _, err := resolve(long, 0); err != ErrNotFound {
		t.Error("deleted:", err)
	}
}

func TestTokensShareAuthorizers(t *testing.T) {
	l := newFixture(t)
	p, q := l.policy(1, "p", `acl = "read"`), l.policy(2, "q", `key "a" { policy = "read" }`)
	role := l.role(3, "r", Grants{Policies: []Link{q, p}})
	secrets := []string{
		l.token(4, Token{Grants: Grants{Policies: []Link{p, q}}}),
		l.token(5, Token{Grants: Grants{Policies: []Link{q, p}}}),
		l.token(6, Token{Roles: []Link{role}}),
	}
	r := NewResolver("dc1", Deny)
	first, _ := r.Resolve(l.Tables, secrets[0], noon)
	same := func(when string) {
		t.Helper()
		for _, secret := range secrets {
			if c, _ := r.Resolve(l.Tables, secret, noon); c.Authorizer != first.Authorizer {
				t.Errorf("%s, %s has one of its own", when, c.AccessorID)
			}
		}
	}
	same("at first")
	l.policy(7, "other", "")
	same("after a change of other policies")
	l.do(l.UpdateRole(Role{ID: role.ID, Name: "other", Grants: Grants{Policies: []Link{p, q}}}))
	same("after a new name for the role")
	l.Tables = reload(t, l.Tables)
	same("after a restored snapshot")
	l.do(l.UpdatePolicy(Policy{ID: q.ID, Name: "q"}))
	if c, _ := r.Resolve(l.Tables, secrets[2], noon); c.Authorizer == first.Authorizer {
		t.Error("a changed policy changes nothing")
	}
}

func TestResolveDNS(t *testing.T) {
	l := newFixture(t)
	r := NewResolver("dc1", Deny)
	may := func(secret string, want bool) {
		t.Helper()
		c, err := r.ResolveDNS(l.Tables, secret, noon)
		if err != nil || (c.Require(Service, Read, "web") == nil) != want || (c.Require(Node, Read, "n") == nil) != want || c.Require(Service, Write, "web") == nil {
			t.Errorf("secret %q: %v, want %v", secret, err, want)
		}
	}
	may("", true)
	none := l.token(1, Token{})
	may(none, false)
	p := l.policy(2, "p", `key "a" { policy = "read" }`)
	l.do(l.UpdateToken(Token{AccessorID: AnonymousID, Grants: Grants{Policies: []Link{p}}}, noon))
	may("", false)
}

// A policy that only a newer server can parse may deny something.
func TestUnreadablePolicy(t *testing.T) {
	l := newFixture(t)
	l.do(Change{SetPolicy: &Policy{ID: id(1), Name: "new", Rules: `galaxy = "read"`}}, nil)
	l.token(2, Token{Grants: Grants{Policies: []Link{{ID: id(1)}, {ID: GlobalManagementID}}}})
	_, err := NewResolver("dc1", Write).Resolve(l.Tables, secret(2), noon)
	if CodeOf(err) != Internal || !strings.HasPrefix(err.Error(), `policy "new" cannot be read by this version of muster: Failed to parse`) {
		t.Error(err)
	}
	l.do(Change{SetToken: &Token{AccessorID: id(3), SecretID: secret(3), Grants: Grants{TemplatedPolicies: []TemplatedPolicy{{TemplateName: "builtin/new"}}}}}, nil)
	_, err = NewResolver("dc1", Write).Resolve(l.Tables, secret(3), noon)
	if CodeOf(err) != Internal || !strings.HasPrefix(err.Error(), "token "+id(3)+" cannot be read by this version of muster: no such") {
		t.Error(err)
	}
}

func TestPermissionTexts(t *testing.T) {
	nobody := Caller{id(1), Compile(Deny)}
	anonymous := Caller{AnonymousID, Compile(Deny)}
	for _, c := range []struct {
		err  error
		want string
	}{
		{nobody.Require(Key, Read, "app/a"), "Permission denied: token with AccessorID '" + id(1) + "' lacks permission 'key:read' on \"app/a\""},
		{nobody.Require(ACL, Write, ""), "Permission denied: token with AccessorID '" + id(1) + "' lacks permission 'acl:write'"},
		{nobody.RequireBelow(Key, Write, "app/"), "Permission denied: token with AccessorID '" + id(1) + "' lacks permission 'key:write' on \"app/\""},
		{anonymous.Require(Key, Read, "app/a"), "Permission denied: anonymous token lacks permission 'key:read' on \"app/a\". The anonymous token is used implicitly when a request does not specify a token."},
	} {
		if c.err == nil || c.err.Error() != c.want || CodeOf(fmt.Errorf("get: %w", c.err)) != Denied {
			t.Errorf("got  %v\nwant %s", c.err, c.want)
		}
	}
}

func TestPresented(t *testing.T) {
	for _, c := range []struct{ parameter, header, authorization, want string }{
		{"", "", "", ""},
		{"p", "h", "Bearer b", "p"},
		{" ", "h", "Bearer b", "h"},
		{"", "", "bEARER  b ", "b"},
		{"", " h\t", "", "h"},
		{"", "", "Bearer", ""},
		{"", "", "Basic dXNlcg==", ""},
	} {
		if got := Presented(c.parameter, c.header, c.authorization); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestRecovery(t *testing.T) {
	c := Recovery("N1")
	for _, q := range []struct {
		resource Resource
		name     string
		want     Level
	}{{Agent, "n1", Write}, {Agent, "n2", Deny}, {Node, "n2", Read}, {Key, "a", Deny}, {ACL, "", Deny}} {
		if got := c.Decide(q.resource, q.name).Level; got != q.want {
			t.Errorf("%v %q: %v, want %v", q.resource, q.name, got, q.want)
		}
	}
}

// The cache stays bounded while tokens come and go and a policy keeps changing.
func TestCacheIsBounded(t *testing.T) {
	l := newFixture(t)
	p := l.policy(1, "p", "")
	kept := l.token(2, Token{Grants: Grants{Policies: []Link{p}}})
	r := NewResolver("dc1", Deny)
	for n := range 3 * cacheSlack {
		one := l.token(3, Token{Grants: Grants{Policies: []Link{p}}})
		l.do(l.UpdatePolicy(Policy{ID: p.ID, Name: "p", Description: fmt.Sprint(n)}))
		for _, secret := range []string{kept, one} {
			if _, err := r.Resolve(l.Tables, secret, noon); err != nil {
				t.Fatal(err)
			}
		}
		l.do(l.DeleteToken(id(3), ""))
	}
	if a, b := len(r.cache.byToken), len(r.cache.byContent); a > cacheSlack+10 || b > cacheSlack+10 {
		t.Errorf("%d tokens and %d contents are remembered", a, b)
	}
}

// Readers of old and new versions share one resolver.
func TestResolveConcurrently(t *testing.T) {
	l := newFixture(t)
	p := l.policy(1, "p", `acl = "read"`)
	secret := l.token(2, Token{Grants: Grants{Policies: []Link{p}}})
	versions := []Tables{l.Tables}
	for n := range 10 {
		l.policy(10+n, fmt.Sprint("p", n), "")
		versions = append(versions, l.Tables)
	}
	r := NewResolver("dc1", Deny)
	var readers sync.WaitGroup
	for i := range 4 {
		readers.Go(func() {
			for n := range 200 {
				c, err := r.Resolve(versions[(n*(i+1))%len(versions)], secret, noon)
				if err != nil || c.Require(ACL, Read, "") != nil {
					t.Error(err)
				}
			}
		})
	}
	readers.Wait()
}

func BenchmarkResolve(b *testing.B) {
	l := newFixture(b)
	p := l.policy(1, "p", `service_prefix "" { policy = "read" }`)
	var secrets []string
	for n := range 10000 {
		secrets = append(secrets, l.token(10000+n, Token{Grants: Grants{Policies: []Link{p}}}))
	}
	r := NewResolver("dc1", Deny)
	for _, secret := range secrets {
		_, _ = r.Resolve(l.Tables, secret, noon)
	}
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		if _, err := r.Resolve(l.Tables, secrets[i%len(secrets)], noon); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkLoad(b *testing.B) {
	l := newFixture(b)
	p := l.policy(1, "p", `service_prefix "" { policy = "read" }`)
	var tokens []*Token
	for n := range 10000 {
		tokens = append(tokens, &Token{AccessorID: id(10000 + n), SecretID: secret(10000 + n), Grants: Grants{Policies: []Link{p}}})
	}
	for b.Loop() {
		Load(1, tokens, nil, nil)
	}
}

func BenchmarkApply(b *testing.B) {
	l := newFixture(b)
	for n := range 10000 {
		l.token(10000+n, Token{})
	}
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		if _, err := l.Apply(5, Change{SetToken: &Token{AccessorID: id(10000 + i%10000)}, Update: true}); err != nil {
			b.Fatal(err)
		}
	}
}

func TestRedactedTablesHaveNoSecrets(t *testing.T) {
	l := newFixture(t)
	secret := l.token(1, Token{})
	var text bytes.Buffer
	for row := range l.Redact().TokenRows() {
		if err := json.NewEncoder(&text).Encode(row); err != nil {
			t.Fatal(err)
		}
	}
	if strings.Contains(text.String(), secret) || strings.Contains(text.String(), `"anonymous"`) {
		t.Errorf("%s", &text)
	}
	got, err := NewResolver("dc1", Deny).Resolve(reload(t, l.Redact()), secret, noon)
	if err != nil || got.AccessorID != id(1) {
		t.Errorf("a client does not know the token: %v, %v", got, err)
	}
	if _, err := NewResolver("dc1", Deny).Resolve(l.Redact(), "", noon); errors.Is(err, ErrNotFound) {
		t.Error("nor the anonymous one")
	}
}
