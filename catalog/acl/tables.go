package acl

import (
	"encoding/binary"
	"iter"
	"slices"
	"sync"
	"time"

	"muster/catalog/internal/btree"
)

// Tables is an immutable version of all tokens, policies and roles. A change returns a new version that shares the
// rest. Rows must not be modified. The zero value lacks the built-in objects; see [New].
type Tables struct {
	tokens       btree.Map[*Token]   // by accessor
	secrets      btree.Map[*Token]   // by the hash of the secret
	policies     btree.Map[*Policy]  // by ID
	roles        btree.Map[*Role]    // by ID
	names        btree.Map[string]   // IDs by kind and name
	references   btree.Map[struct{}] // see reference
	logins       btree.Map[int]      // how many tokens each auth method and workload has; see loginKeys
	bootstrapped uint64
}

// Bootstrapped returns the index of the last bootstrap, which is also the reset index, or 0.
func (t Tables) Bootstrapped() uint64 { return t.bootstrapped }

// TokenRows yields the rows of tokens, for snapshots.
func (t Tables) TokenRows() iter.Seq[*Token] { return t.tokens.Values() }

// PolicyRows yields the rows of policies, for snapshots.
func (t Tables) PolicyRows() iter.Seq[*Policy] { return t.policies.Values() }

// RoleRows yields the rows of roles, for snapshots.
func (t Tables) RoleRows() iter.Seq[*Role] { return t.roles.Values() }

// Redact returns the tables with hashes instead of secrets, as client agents hold them.
func (t Tables) Redact() Tables {
	var byAccessor, bySecret btree.MapBuilder[*Token]
	for row := range t.tokens.Values() {
		redacted := row.Redact()
		byAccessor.Add(row.AccessorID, &redacted)
		bySecret.Add(redacted.secretKey(), &redacted)
	}
	t.tokens, t.secrets = byAccessor.Map(), bySecret.Map()
	return t
}

// kind is the type of object that a name or reference belongs to.
type kind string

const (
	ofPolicy  kind = "policy"
	ofRole    kind = "role"
	ofService kind = "service"
	ofExpiry  kind = "expiry"
	ofToken   kind = "token"
	ofMethod  kind = "method"
)

func nameKey(of kind, name string) string { return string(of) + "\x00" + folded(name) }

// reference returns the index key that finds a token or role by something it refers to.
func reference(to kind, id string, by kind, owner string) string {
	return referencesTo(to, id, by) + owner
}

func referencesTo(to kind, id string, by kind) string {
	return string(to) + "\x00" + id + "\x00" + string(by) + "\x00"
}

func (g *Grants) references(by kind, owner string) []string {
	var all []string
	for _, p := range g.Policies {
		all = append(all, reference(ofPolicy, p.ID, by, owner))
	}
	for _, p := range g.templates() {
		if p.TemplateName == TemplateService {
			all = append(all, reference(ofService, folded(p.name()), by, owner))
		}
	}
	return all
}

func (t *Token) references() []string {
	all := t.Grants.references(ofToken, t.AccessorID)
	for _, r := range t.Roles {
		all = append(all, reference(ofRole, r.ID, ofToken, t.AccessorID))
	}
	if t.fromOwnMethod() {
		all = append(all, reference(ofMethod, folded(t.AuthMethod), ofToken, t.AccessorID))
	}
	if t.ExpirationTime != nil {
		all = append(all, expiryKey(*t.ExpirationTime)+t.AccessorID)
	}
	return all
}

// expiryKey orders tokens by the second in which they expire.
func expiryKey(at time.Time) string {
	return string(binary.BigEndian.AppendUint64([]byte(ofExpiry+"\x00"), uint64(max(at.Unix(), 0))))
}

// putToken writes a token to all indexes, replacing the one with its accessor.
func (t *Tables) putToken(row *Token) {
	row.derive()
	var old []string
	if before, known := t.tokens.Get(row.AccessorID); known {
		t.secrets = t.secrets.Without(before.secretKey())
		old = before.references()
		t.countLogin(before, -1)
	}
	t.countLogin(row, 1)
	t.tokens = t.tokens.With(row.AccessorID, row)
	t.secrets = t.secrets.With(row.secretKey(), row)
	t.replaceReferences(old, row.references())
}

func (t *Tables) putPolicy(row *Policy) {
	row.derive()
	if before, known := t.policies.Get(row.ID); known {
		t.names = t.names.Without(nameKey(ofPolicy, before.Name))
	}
	t.policies = t.policies.With(row.ID, row)
	t.names = t.names.With(nameKey(ofPolicy, row.Name), row.ID)
}

func (t *Tables) putRole(row *Role) {
	row.derive()
	var old []string
	if before, known := t.roles.Get(row.ID); known {
		t.names = t.names.Without(nameKey(ofRole, before.Name))
		old = before.references(ofRole, before.ID)
	}
	t.roles = t.roles.With(row.ID, row)
	t.names = t.names.With(nameKey(ofRole, row.Name), row.ID)
	t.replaceReferences(old, row.references(ofRole, row.ID))
}

// replaceReferences updates the reference index.
func (t *Tables) replaceReferences(old, now []string) {
	for _, key := range old {
		if !slices.Contains(now, key) {
			t.references = t.references.Without(key)
		}
	}
	for _, key := range now {
		if _, known := t.references.Get(key); !known {
			t.references = t.references.With(key, struct{}{})
		}
	}
}

// New returns tables that hold only the built-in objects.
func New() Tables { return onlyBuiltins() }

// onlyBuiltins parses the built-in policies once. Tables are immutable, so all callers can share the result.
var onlyBuiltins = sync.OnceValue(func() Tables { return Load(0, nil, nil, nil) })

// Load builds tables from existing rows, such as a snapshot's. It modifies the rows.
func Load(bootstrapped uint64, tokens []*Token, policies []*Policy, roles []*Role) Tables {
	var (
		t           = Tables{bootstrapped: bootstrapped}
		byAccessor  btree.MapBuilder[*Token]
		bySecret    btree.MapBuilder[*Token]
		policyRows  btree.MapBuilder[*Policy]
		roleRows    btree.MapBuilder[*Role]
		names       btree.MapBuilder[string]
		references  btree.MapBuilder[struct{}]
		allTokens   = append([]*Token{anonymousToken()}, tokens...)
		allPolicies = append(builtinPolicies(), policies...)
	)
	for _, row := range allTokens {
		byAccessor.Add(row.AccessorID, row)
	}
	for _, row := range allPolicies {
		policyRows.Add(row.ID, row)
	}
	for _, row := range roles {
		roleRows.Add(row.ID, row)
	}
	t.tokens, t.policies, t.roles = byAccessor.Map(), policyRows.Map(), roleRows.Map()
	refer := func(keys []string) {
		for _, key := range keys {
			references.Add(key, struct{}{})
		}
	}
	for row := range t.tokens.Values() {
		row.derive()
		bySecret.Add(row.secretKey(), row)
		refer(row.references())
		t.countLogin(row, 1)
	}
	for row := range t.policies.Values() {
		row.derive()
		names.Add(nameKey(ofPolicy, row.Name), row.ID)
	}
	for row := range t.roles.Values() {
		row.derive()
		names.Add(nameKey(ofRole, row.Name), row.ID)
		refer(row.references(ofRole, row.ID))
	}
	t.secrets, t.names, t.references = bySecret.Map(), names.Map(), references.Map()
	return t
}

// derive sets a row's derived fields before it is stored.
func (t *Token) derive() { t.Hash = t.contentHash() }

func (r *Role) derive() { r.Hash = r.contentHash() }

func (p *Policy) derive() {
	if rules, builtin := builtinRules(p.ID); builtin {
		p.Rules = rules // an older release may have stored different rules
	}
	p.Hash = p.contentHash()
	p.compile(p.Name)
}

// Row is a *Token, a *Policy or a *Role.
type Row interface {
	// written reports whether a change wrote the row. Unwritten built-in rows may differ between releases.
	written() bool
}

func (t *Token) written() bool  { return t.ModifyIndex > 0 }
func (p *Policy) written() bool { return p.ModifyIndex > 0 }
func (r *Role) written() bool   { return r.ModifyIndex > 0 }

// Diff calls removed with the written rows that only earlier has, and added with those that only t has. It may call
// both for an unchanged row. Its cost depends on the number of changes, not on the number of rows.
func (t Tables) Diff(earlier Tables, removed, added func(Row)) {
	diff(earlier.tokens, t.tokens, removed, added)
	diff(earlier.policies, t.policies, removed, added)
	diff(earlier.roles, t.roles, removed, added)
}
func diff[V Row](was, now btree.Map[V], removed, added func(Row)) {
	ifWritten := func(visit func(Row)) func(V) {
		return func(row V) {
			if row.written() {
				visit(row)
			}
		}
	}
	btree.Diff(was, now, ifWritten(removed), ifWritten(added))
}

// Canonical returns the token without its secret and derived fields. That form is the same on servers and clients.
func (t Token) Canonical() Token {
	t.Hash, t.Copied = nil, false // older client agents drop the mark
	return t.Redact()
}

// Canonical returns the policy without derived fields and built-in rules.
func (p Policy) Canonical() Policy {
	if _, builtin := builtinRules(p.ID); builtin {
		p.Rules = ""
	}
	p.Hash, p.Copied, p.PrimaryName = nil, false, ""
	return p
}

// Canonical returns the role without derived fields.
func (r Role) Canonical() Role {
	r.Hash, r.Copied, r.PrimaryName = nil, false, ""
	return r
}
