package catalog

import (
	"errors"

	"muster/catalog/acl"
)

// levelACL is the level of the rules from which tokens, policies and roles can be changed: older servers stop at the command, and at
// the rows in snapshots.
const levelACL = 2

// ChangeACL changes tokens, policies or roles.
type ChangeACL struct {
	acl.Change
	// Checked says that a server has applied the change. Client agents get it so. They do not know the level.
	Checked bool `json:",omitempty"`
}

func (*ChangeACL) kind() kind { return kindChangeACL }

// Resources of tokens, policies and roles. Followers that do not know ACLs do not get them; see [ForLevel].
const (
	prefixOfACL = "acl/"
	resACL      = prefixOfACL + "any"
	resPolicies = prefixOfACL + "policies"
	resRoles    = prefixOfACL + "roles"
)

func (c *ChangeACL) apply(t *tx) (Result, error) {
	if err := t.takesACL(); err != nil && !c.Checked {
		return Result{}, err
	}
	next, err := t.acl.Apply(t.index, c.Change)
	if err != nil {
		return Result{}, errorOfACL(err)
	}
	tokens, policies, roles := next.Changed(t.acl)
	if policies {
		t.touch(resPolicies)
	}
	if roles {
		t.touch(resRoles)
	}
	if tokens || policies || roles {
		t.hasher.changeACL(&t.sums, t.acl, next)
		t.acl = next
		t.touch(resACL)
		t.done = append(t.done, &ChangeACL{Change: c.Redact(), Checked: true})
	}
	return Result{OK: true}, nil
}

// size estimates what the rows of a change take beyond the least.
func (c *ChangeACL) size() int {
	const grant = 64
	of := func(g *acl.Grants) int {
		return grant * (len(g.Policies) + len(g.ServiceIdentities) + len(g.NodeIdentities) + len(g.TemplatedPolicies))
	}
	switch {
	case c.SetPolicy != nil:
		return len(c.SetPolicy.Rules) + len(c.SetPolicy.Description)
	case c.SetToken != nil:
		return len(c.SetToken.Description) + of(&c.SetToken.Grants) + grant*len(c.SetToken.Roles)
	case c.SetRole != nil:
		return len(c.SetRole.Description) + of(&c.SetRole.Grants)
	}
	return 0
}

// errorOfACL gives an error of package acl the code that this package has for it.
func errorOfACL(err error) error {
	if e, ok := errors.AsType[*acl.Error](err); ok {
		return Errorf(Code(e.Code), "%w", err)
	}
	return err
}

func (t *tables) takesACL() error {
	if t.level < levelACL {
		return Errorf(Unavailable, "ACLs need a newer version of muster on every server: they use rules of level %d, the cluster is at level %d", levelACL, t.level)
	}
	return nil
}

// TakesACL returns why a [ChangeACL] must not get into the log yet, or nil. Servers that do not know the command stop at it, so whoever
// sends one asks first.
func (s *Snapshot) TakesACL() error { return s.takesACL() }

// ACL returns tokens, policies and roles. Client agents have hashes in place of secrets.
func (s *Snapshot) ACL() acl.Tables { return s.acl }

// TokensMark is the mark of all tokens. They show the names of their policies and roles, so it moves with these too.
func (s *Snapshot) TokensMark() Mark { return s.mark(resACL, resRestored) }

// PoliciesMark is the mark of all policies.
func (s *Snapshot) PoliciesMark() Mark { return s.mark(resPolicies, resRestored) }

// RolesMark is the mark of all roles, which show the names of their policies.
func (s *Snapshot) RolesMark() Mark {
	m := s.mark(resRoles, resRestored)
	return Mark{Index: max(m.Index, s.PoliciesMark().Index), Changed: s.ACLChanged()}
}

// ACLIndex returns the index at which tokens, policies or roles last changed, 0 if they never did.
func (s *Snapshot) ACLIndex() uint64 {
	return s.versionIndex(resACL)
}

// ACLChanged returns a channel that is closed when tokens, policies or roles may have changed. Whoever waits or streams looks then whether it
// still may.
func (s *Snapshot) ACLChanged() <-chan struct{} { return s.watch(watchResource(resACL)) }
