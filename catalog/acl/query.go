package acl

import (
	"iter"
	"slices"
	"strings"
	"time"

	"muster/catalog/internal/btree"
)

// Token returns a token with the names of its policies and roles.
func (t Tables) Token(accessor string) (Token, bool) {
	row, ok := t.tokens.Get(accessor)
	if !ok {
		return Token{}, false
	}
	return t.namedToken(row), true
}

// Policy returns the policy with an ID.
func (t Tables) Policy(id string) (Policy, bool) {
	row, ok := t.policies.Get(id)
	if !ok {
		return Policy{}, false
	}
	return *row, true
}

// PolicyNamed returns the policy with a name, ignoring case.
func (t Tables) PolicyNamed(name string) (Policy, bool) {
	id, _ := t.names.Get(nameKey(ofPolicy, name))
	return t.Policy(id)
}

// Role returns a role with the names of its policies.
func (t Tables) Role(id string) (Role, bool) {
	row, ok := t.roles.Get(id)
	if !ok {
		return Role{}, false
	}
	return t.namedRole(row), true
}

// RoleNamed returns the role with a name, ignoring case.
func (t Tables) RoleNamed(name string) (Role, bool) {
	id, _ := t.names.Get(nameKey(ofRole, name))
	return t.Role(id)
}

// TokenFilter selects tokens by its first non-empty field. The zero value selects all.
type TokenFilter struct {
	Policy  string // ID
	Role    string // ID
	Service string // name in an identity or a template
	Method  string // name of an auth method
}

// Tokens yields tokens sorted by accessor, with the names of their policies and roles.
func (t Tables) Tokens(f TokenFilter) iter.Seq[Token] {
	switch {
	case f.Policy != "":
		return t.tokensWith(ofPolicy, f.Policy)
	case f.Role != "":
		return t.tokensWith(ofRole, f.Role)
	case f.Service != "":
		return t.tokensWith(ofService, folded(f.Service))
	case f.Method != "":
		return t.tokensWith(ofMethod, folded(f.Method))
	}
	return func(yield func(Token) bool) {
		for row := range t.TokenRows() {
			if !yield(t.namedToken(row)) {
				return
			}
		}
	}
}

func (t Tables) tokensWith(what kind, id string) iter.Seq[Token] {
	return func(yield func(Token) bool) {
		for accessor := range t.referrers(what, id, ofToken) {
			if token, _ := t.Token(accessor); !yield(token) {
				return
			}
		}
	}
}

// Roles yields the roles that link a policy, or all for "", sorted by ID.
func (t Tables) Roles(policy string) iter.Seq[Role] {
	return func(yield func(Role) bool) {
		for row := range t.RoleRows() {
			if policy == "" || slices.Contains(row.Policies, Link{ID: policy}) {
				if !yield(t.namedRole(row)) {
					return
				}
			}
		}
	}
}

// Expired returns the accessors of up to limit expired tokens. The leader deletes them.
func (t Tables) Expired(now time.Time, limit int) []string {
	var accessors []string
	for key := range btree.Prefix(t.references, string(ofExpiry)+"\x00") {
		if len(accessors) == limit || key >= expiryKey(now.Add(time.Second)) {
			break
		}
		accessor := key[len(expiryKey(now)):]
		if row, _ := t.tokens.Get(accessor); row.Expired(now) {
			accessors = append(accessors, accessor)
		}
	}
	return accessors
}

// NextExpiry returns the earliest expiration time, which may be past. ok is false if no token expires.
func (t Tables) NextExpiry() (at time.Time, ok bool) {
	for key := range btree.Prefix(t.references, string(ofExpiry)+"\x00") {
		row, _ := t.tokens.Get(key[len(expiryKey(at)):])
		return *row.ExpirationTime, true
	}
	return time.Time{}, false
}

// HasHash is HasSecret by the hash of a secret. Knowing a hash does not prove that one holds the token.
func (t Tables) HasHash(hash SecretHash) bool {
	_, known := t.secrets.Get(string(hash[:]))
	return known
}

// HasSecret reports whether any token, even an expired one, has the secret.
func (t Tables) HasSecret(secret string) bool {
	_, known := t.secrets.Get(secretKey(secret))
	return known
}

// referrers yields the IDs of the tokens or roles that refer to an object.
func (t Tables) referrers(of kind, id string, by kind) iter.Seq[string] {
	prefix := referencesTo(of, id, by)
	return func(yield func(string) bool) {
		for key := range btree.Prefix(t.references, prefix) {
			if !yield(strings.TrimPrefix(key, prefix)) {
				return
			}
		}
	}
}

func (t Tables) namedToken(row *Token) Token {
	token := *row
	token.Policies = t.namedPolicies(row.Policies)
	token.Roles = slices.Clone(row.Roles)
	for i, link := range token.Roles {
		if role, ok := t.roles.Get(link.ID); ok {
			token.Roles[i].Name = role.Name
		}
	}
	return token
}

func (t Tables) namedRole(row *Role) Role {
	role := *row
	role.Policies = t.namedPolicies(row.Policies)
	return role
}

func (t Tables) namedPolicies(links []Link) []Link {
	named := slices.Clone(links)
	for i, link := range named {
		if policy, ok := t.policies.Get(link.ID); ok {
			named[i].Name = policy.Name
		}
	}
	return named
}

// effective returns all distinct policies of a token: its own, its roles', and those of its identities and templates.
func (t Tables) effective(token *Token) ([]*Policy, error) {
	grants := []*Grants{&token.Grants}
	for _, link := range token.Roles {
		if role, known := t.roles.Get(link.ID); known {
			grants = append(grants, &role.Grants)
		}
	}
	var all []*Policy
	for _, g := range grants {
		for _, link := range g.Policies {
			if policy, known := t.policies.Get(link.ID); known {
				all = append(all, policy)
			}
		}
		for _, template := range g.templates() {
			policy, err := template.Policy()
			if err != nil {
				return nil, err
			}
			all = append(all, &policy)
		}
	}
	return unique(all, func(a, b *Policy) bool { return a.ID == b.ID && slices.Equal(a.Datacenters, b.Datacenters) }), nil
}

// ExpandedToken is a token with everything that determines its permissions.
type ExpandedToken struct {
	ExpandedPolicies []Policy
	ExpandedRoles    []Role
	// These come from the answering agent.
	AgentACLDefaultPolicy string
	AgentACLDownPolicy    string
	ResolvedByAgent       string
	Token
}

// Expand returns a token with its policies and roles. The agent's fields are left empty.
func (t Tables) Expand(token Token) (ExpandedToken, error) {
	expanded := ExpandedToken{Token: token, ExpandedPolicies: []Policy{}, ExpandedRoles: []Role{}}
	policies, err := t.effective(&token)
	for _, p := range policies {
		expanded.ExpandedPolicies = append(expanded.ExpandedPolicies, *p)
	}
	for _, link := range token.Roles {
		if role, known := t.Role(link.ID); known {
			expanded.ExpandedRoles = append(expanded.ExpandedRoles, role)
		}
	}
	return expanded, err
}
