package acl

import (
	"reflect"
	"strings"
	"testing"
	"time"
)

func TestCreateToken(t *testing.T) {
	l := newFixture(t)
	p := l.policy(1, "Web", "")
	hour := noon.Add(time.Hour)
	got, err := l.CreateToken(Token{
		Description: "d", ExpirationTTL: time.Hour, Local: true, Hash: []byte("x"), CreateIndex: 5, SecretHash: &SecretHash{},
		Grants: Grants{
			Policies:          []Link{{Name: "web"}, {ID: p.ID, Name: "ignored"}},
			ServiceIdentities: []ServiceIdentity{{ServiceName: "a"}, {ServiceName: "a"}},
			NodeIdentities:    []NodeIdentity{{"n", "dc1"}, {"n", "dc2"}, {"n", "dc1"}},
		},
	}, fresh(2))
	want := Token{
		AccessorID: id(2), SecretID: secret(2), Description: "d", Local: true, ExpirationTime: &hour, CreateTime: noon,
		Grants: Grants{Policies: []Link{p}, ServiceIdentities: []ServiceIdentity{{ServiceName: "a"}}, NodeIdentities: []NodeIdentity{{"n", "dc1"}, {"n", "dc2"}}},
	}
	if err != nil || !reflect.DeepEqual(got, Change{SetToken: &want}) {
		t.Errorf("%v\ngot  %#v\nwant %#v", err, *got.SetToken, want)
	}
}

func TestRefusedTokens(t *testing.T) {
	l := newFixture(t)
	l.token(1, Token{})
	soon, past := noon.Add(time.Second), noon.Add(-time.Second)
	template := func(name, value string) Token {
		return Token{Grants: Grants{TemplatedPolicies: []TemplatedPolicy{{TemplateName: name, TemplateVariables: &TemplateVariables{value}}}}}
	}
	for _, c := range []struct {
		in   Token
		want string
	}{
		{Token{AccessorID: "x"}, "Invalid Token: AccessorID - not a valid UUID"},
		{Token{AccessorID: AnonymousID}, `Invalid Token: AccessorID - UUIDs with the prefix "00000000-0000-0000-0000-0000000000" are reserved`},
		{Token{SecretID: Hidden}, "Invalid Token: SecretID - not a valid UUID"},
		{Token{AccessorID: id(1)}, "Invalid Token: AccessorID is already in use"},
		{Token{AccessorID: secret(1)}, "Invalid Token: AccessorID is already in use"},
		{Token{SecretID: secret(1)}, "Invalid Token: SecretID is already in use"},
		{Token{SecretID: id(1)}, "Invalid Token: SecretID is already in use"},
		{Token{AccessorID: id(5), SecretID: id(5)}, "Invalid Token: AccessorID and SecretID are the same"},
		{Token{ExpirationTTL: -1}, "Token Expiration TTL '-1ns' should be > 0"},
		{Token{ExpirationTTL: time.Second}, "ExpirationTime cannot be less than 1m0s in the future (was 1s)"},
		{Token{ExpirationTTL: time.Hour, ExpirationTime: &soon}, "Token Expiration TTL and Expiration Time cannot both be set"},
		{Token{ExpirationTime: &past}, "ExpirationTime cannot be before CreateTime"},
		{Token{Grants: Grants{Policies: []Link{{Name: "no"}}}}, `No such ACL policy with name "no"`},
		{Token{Grants: Grants{Policies: []Link{{}}}}, `No such ACL policy with name ""`},
		{Token{Roles: []Link{{ID: id(9)}}}, `No such ACL role with ID "` + id(9) + `"`},
		{Token{Grants: Grants{ServiceIdentities: []ServiceIdentity{{}}}}, "Service identity is missing the service name field on this token"},
		{Token{Grants: Grants{ServiceIdentities: []ServiceIdentity{{ServiceName: "A"}}}}, `Service identity "A" has an invalid name. Only lowercase`},
		{Token{Local: true, Grants: Grants{ServiceIdentities: []ServiceIdentity{{"a", []string{"dc1"}}}}}, `Service identity "a" cannot specify a list of datacenters on a local token`},
		{Token{Grants: Grants{ServiceIdentities: []ServiceIdentity{{"a", []string{"*"}}}}}, `Service identity's datacenter "*" can only contain letters`},
		{Token{Grants: Grants{NodeIdentities: []NodeIdentity{{"n", ""}}}}, "Node identity is missing the datacenter field on this token"},
		{Token{Grants: Grants{NodeIdentities: []NodeIdentity{{"", "dc1"}}}}, "Node identity is missing the node name field on this token"},
		{Token{Grants: Grants{NodeIdentities: []NodeIdentity{{"-n", "dc1"}}}}, "Node identity has an invalid name."},
		{template("", "x"), "templated policy is missing the template name field on this token"},
		{template("builtin/no", "x"), `no such ACL templated policy with Name "builtin/no"`},
		{template(TemplateService, ""), `validation error for templated policy "builtin/service": name is required`},
		{template(TemplateService, `a" { policy = "write" } service_prefix "`), `validation error for templated policy "builtin/service": name "a\" { policy = \"write\" } service_prefix \"" has a character`},
		{Token{Grants: Grants{Policies: make([]Link, maxGrants+1)}}, "the list of ACL policy links has 1025 entries, the limit is 1024"},
		{Token{Roles: make([]Link, maxGrants+1)}, "the list of ACL role links has 1025 entries, the limit is 1024"},
		{Token{Grants: Grants{NodeIdentities: make([]NodeIdentity, maxGrants+1)}}, "NodeIdentities has 1025 entries, the limit is 1024"},
		{Token{Description: strings.Repeat("x", maxDescription+1)}, "Description has 4097 bytes, the limit is 4096"},
	} {
		if _, err := l.CreateToken(c.in, fresh(2)); err == nil || !strings.HasPrefix(err.Error(), c.want) {
			t.Errorf("got  %v\nwant %s", err, c.want)
		}
	}
}

func TestUpdateToken(t *testing.T) {
	l := newFixture(t)
	p := l.policy(1, "p", "")
	secret := l.token(2, Token{ExpirationTTL: time.Hour})
	hour, other := noon.Add(time.Hour), noon.Add(2*time.Hour)
	for _, c := range []struct {
		in   Token
		want string // empty: accepted
	}{
		{Token{AccessorID: id(2)}, ""},
		{Token{AccessorID: id(2), SecretID: secret, ExpirationTime: &hour, CreateTime: noon, Hash: []byte("x")}, ""},
		{Token{AccessorID: id(2), ExpirationTime: new(time.Time)}, ""},
		{Token{AccessorID: AnonymousID, Grants: Grants{Policies: []Link{p}}}, ""},
		{Token{AccessorID: ""}, "AccessorID is not a valid UUID"},
		{Token{AccessorID: id(9)}, `Cannot find token "` + id(9) + `"`},
		{Token{AccessorID: id(2), SecretID: Hidden}, ""},
		{Token{AccessorID: id(2), Local: true}, "Cannot toggle local mode of " + id(2)},
		{Token{AccessorID: id(2), ExpirationTTL: time.Hour}, "Cannot change expiration time of " + id(2)},
		{Token{AccessorID: id(2), ExpirationTime: &other}, "Cannot change expiration time of " + id(2)},
	} {
		got, err := l.UpdateToken(c.in, noon)
		if c.want != "" {
			if err == nil || err.Error() != c.want {
				t.Errorf("got  %v\nwant %s", err, c.want)
			}
			continue
		}
		if err != nil || got.SetToken.SecretID != "" {
			t.Errorf("%+v: %+v, %v", c.in, got.SetToken, err)
			continue
		}
		old, _ := l.Token(c.in.AccessorID)
		l.do(got, nil)
		now, _ := l.Token(c.in.AccessorID)
		if now.SecretID != old.SecretID || now.ExpirationTime != old.ExpirationTime || now.CreateTime != old.CreateTime || now.CreateIndex != old.CreateIndex || now.ModifyIndex != l.index {
			t.Errorf("had  %#v\nhas  %#v", old, now)
		}
	}
	if _, err := l.UpdateToken(Token{AccessorID: id(2)}, hour); err == nil {
		t.Error("an expired token can be changed")
	}
}

func TestCloneToken(t *testing.T) {
	l := newFixture(t)
	p := l.policy(1, "p", "")
	l.token(2, Token{Description: "first", Grants: Grants{Policies: []Link{p}}})
	l.do(l.CloneToken(id(2), "", fresh(3)))
	clone, _ := l.Token(id(3))
	if clone.SecretID != secret(3) || clone.Description != "first" || len(clone.Policies) != 1 {
		t.Errorf("%+v", clone)
	}
	if _, err := l.CloneToken(id(9), "", fresh(3)); err != ErrNotFound {
		t.Error(err)
	}
	if _, err := l.DeleteToken(id(2), id(2)); err == nil || err.Error() != "Deletion of the request's authorization token is not permitted" {
		t.Error(err)
	}
	l.do(l.DeleteToken(id(2), id(3)))
}

func TestPolicyRequests(t *testing.T) {
	l := newFixture(t)
	taken := l.policy(1, "taken", "")
	everything, _ := l.Policy(GlobalManagementID)
	create := func(p Policy) error { _, err := l.CreatePolicy(p, fresh(2)); return err }
	change := func(p Policy) error { _, err := l.UpdatePolicy(p); return err }
	for _, c := range []struct {
		err  error
		want string
	}{
		{create(Policy{Name: "team/a-b_c", Datacenters: []string{"dc1"}}), ""},
		{create(Policy{Name: "from-consul", ID: id(5)}), ""},
		{create(Policy{}), "Invalid Policy: no Name is set"},
		{create(Policy{Name: "a b"}), "Invalid Policy: invalid Name. Only alphanumeric characters, a single '/', '-' and '_' are allowed"},
		{create(Policy{Name: "a/b/c"}), "Invalid Policy: invalid Name. Only alphanumeric characters, a single '/', '-' and '_' are allowed"},
		{create(Policy{Name: "Builtin/x"}), "Invalid Policy: invalid Name. Names cannot be prefixed with '/' or 'builtin/'"},
		{create(Policy{Name: strings.Repeat("a", 129)}), "Invalid Policy: invalid Name. It has 129 characters, the limit is 128"},
		{create(Policy{Name: "TAKEN"}), `Invalid Policy: A Policy with Name "TAKEN" already exists`},
		{create(Policy{Name: "x", ID: taken.ID}), `Invalid Policy: ID "` + taken.ID + `" is already in use`},
		{create(Policy{Name: "x", ID: "7"}), "Invalid Policy: ID - not a valid UUID"},
		{create(Policy{Name: "x", Rules: `kee "a" {}`}), `Failed to parse ACL rules: 1:1: kee: unknown key, did you mean "key"?`},
		{create(Policy{Name: "x", Datacenters: []string{"a b"}}), `Policy's datacenter "a b" can only contain letters, digits, '-' and '_'`},
		{change(Policy{ID: taken.ID, Name: "Taken", Rules: `acl = "read"`}), ""},
		{change(Policy{ID: "7", Name: "x"}), "Policy ID invalid UUID"},
		{change(Policy{ID: id(9), Name: "x"}), "cannot find policy " + id(9)},
		{change(Policy{ID: taken.ID, Name: "global-management"}), `Invalid Policy: A Policy with Name "global-management" already exists`},
		{change(Policy{ID: GlobalManagementID, Name: "root", Rules: everything.Rules}), ""},
		{change(Policy{ID: GlobalManagementID, Name: "global-management"}), "Changing the Rules for the builtin global-management policy is not permitted"},
		{change(Policy{ID: GlobalManagementID, Name: "global-management", Rules: everything.Rules, Datacenters: []string{"dc1"}}), "Changing the Datacenters of the global-management policy is not permitted"},
	} {
		if got := ""; c.err != nil {
			if got = c.err.Error(); got != c.want {
				t.Errorf("got  %s\nwant %s", got, c.want)
			}
		} else if c.want != "" {
			t.Errorf("accepted; want %s", c.want)
		}
	}
}

func TestRoleRequests(t *testing.T) {
	l := newFixture(t)
	taken := l.role(1, "taken", Grants{})
	create := func(r Role) error { _, err := l.CreateRole(r, fresh(2)); return err }
	change := func(r Role) error { _, err := l.UpdateRole(r); return err }
	for _, c := range []struct {
		err  error
		want string
	}{
		{create(Role{Name: "a-b_C"}), ""},
		{create(Role{}), "Invalid Role: no Name is set"},
		{create(Role{Name: "a/b"}), "Invalid Role: invalid Name. Only alphanumeric characters, '-' and '_' are allowed, and at most 256 of them"},
		{create(Role{Name: "Taken"}), `Invalid Role: A Role with Name "Taken" already exists`},
		{create(Role{Name: "x", Grants: Grants{Policies: []Link{{Name: "no"}}}}), `No such ACL policy with name "no"`},
		{create(Role{Name: "x", Grants: Grants{ServiceIdentities: []ServiceIdentity{{}}}}), "Service identity is missing the service name field on this role"},
		{change(Role{ID: taken.ID, Name: "free"}), ""},
		{change(Role{ID: "7", Name: "x"}), "Role ID invalid UUID"},
		{change(Role{ID: id(9), Name: "x"}), "cannot find role " + id(9)},
	} {
		if got := ""; c.err != nil {
			if got = c.err.Error(); got != c.want {
				t.Errorf("got  %s\nwant %s", got, c.want)
			}
		} else if c.want != "" {
			t.Errorf("accepted; want %s", c.want)
		}
	}
}
