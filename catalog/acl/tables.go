package acl

import (
	"encoding/binary"
	"iter"
	"slices"
	"time"

	"muster/catalog/internal/btree"
)

// Tables is a version of all tokens, policies and roles. It never changes: what changes something returns another one, which
// shares the rest. Rows must not be written to. The zero value lacks what is built in; see [New].
type Tables struct {
	tokens       btree.Map[*Token]   // by accessor
	secrets      btree.Map[*Token]   // by the hash of the secret
	policies     btree.Map[*Policy]  // by ID
	roles        btree.Map[*Role]    // by ID
	names        btree.Map[string]   // IDs by kind and name
	references   btree.Map[struct{}] // see reference
	bootstrapped uint64
}

// Bootstrapped returns the index of the last bootstrap, which is the reset index. 0: there was none.
func (t Tables) Bootstrapped() uint64 { return t.bootstrapped }

// TokenRows yields the rows of tokens, for snapshots.
func (t Tables) TokenRows() iter.Seq[*Token] { return t.tokens.Values() }

// PolicyRows yields the rows of policies, for snapshots.
func (t Tables) PolicyRows() iter.Seq[*Policy] { return t.policies.Values() }

// RoleRows yields the rows of roles, for snapshots.
func (t Tables) RoleRows() iter.Seq[*Role] { return t.roles.Values() }

// Redact returns the tables that client agents have: with hashes in place of secrets.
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

// kind is what a name or a reference belongs to.
type kind string

const (
	ofPolicy  kind = "policy"
	ofRole    kind = "role"
	ofService kind = "service"
	ofExpiry  kind = "expiry"
	ofToken   kind = "token"
)

func nameKey(of kind, name string) string { return string(of) + "\x00" + folded(name) }

// reference is the key by which a token or role is found through what it refers to.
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
	if t.ExpirationTime != nil {
		all = append(all, expiryKey(*t.ExpirationTime)+t.AccessorID)
	}
	return all
}

// expiryKey orders tokens by the second in which they expire.
func expiryKey(at time.Time) string {
	return string(binary.BigEndian.AppendUint64([]byte(ofExpiry+"\x00"), uint64(max(at.Unix(), 0))))
}

// putToken writes a row into all indexes, in place of the one with its accessor.
func (t *Tables) putToken(row *Token) {
	row.complete()
	var old []string
	if before, known := t.tokens.Get(row.AccessorID); known {
		t.secrets = t.secrets.Without(before.secretKey())
		old = before.references()
	}
	t.tokens = t.tokens.With(row.AccessorID, row)
	t.secrets = t.secrets.With(row.secretKey(), row)
	t.refer(old, row.references())
}

func (t *Tables) putPolicy(row *Policy) {
	row.complete()
	if before, known := t.policies.Get(row.ID); known {
		t.names = t.names.Without(nameKey(ofPolicy, before.Name))
	}
	t.policies = t.policies.With(row.ID, row)
	t.names = t.names.With(nameKey(ofPolicy, row.Name), row.ID)
}

func (t *Tables) putRole(row *Role) {
	row.complete()
	var old []string
	if before, known := t.roles.Get(row.ID); known {
		t.names = t.names.Without(nameKey(ofRole, before.Name))
		old = before.references(ofRole, before.ID)
	}
	t.roles = t.roles.With(row.ID, row)
	t.names = t.names.With(nameKey(ofRole, row.Name), row.ID)
	t.refer(old, row.references(ofRole, row.ID))
}

// refer replaces references.
func (t *Tables) refer(old, now []string) {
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
