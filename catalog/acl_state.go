package catalog

import (
	"errors"

	"muster/catalog/acl"
)

// LevelACL is the level that adds tokens, policies and roles. Older servers stop at their command and at their snapshot
// records.
const LevelACL = 2

// ChangeACL changes tokens, policies or roles. It requires level 2.
type ChangeACL struct {
	acl.Change
	// Checked means that a server has already applied the change. Feed followers get this form, because they do not
	// know the level.
	Checked bool `json:",omitempty"`
}

func (*ChangeACL) kind() kind { return kindChangeACL }

// ACL resources. Followers without ACL support do not receive them; see [ForLevel].
const (
	aclPrefix   = "acl/"
	resACL      = aclPrefix + "any"
	resPolicies = aclPrefix + "policies"
	resRoles    = aclPrefix + "roles"
)

func applyChangeACL(t *tx, c *ChangeACL) (Result, error) {
	if err := t.requireACLLevel(); err != nil && !c.Checked {
		return Result{}, err
	}
	next, err := t.acl.Apply(t.index, c.Change)
	if err != nil {
		return Result{}, wrapACLError(err)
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
		t.feed = append(t.feed, &ChangeACL{Change: c.Redact(), Checked: true})
	}
	return Result{OK: true}, nil
}

// aclChangeSize estimates the variable part of a change's size in bytes.
func aclChangeSize(c *ChangeACL) int {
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

// wrapACLError gives an error of package acl the matching catalog code.
func wrapACLError(err error) error {
	if e, ok := errors.AsType[*acl.Error](err); ok {
		return Errorf(Code(e.Code), "%w", err)
	}
	return err
}

func (t *tables) requireACLLevel() error {
	if t.level < LevelACL {
		return Errorf(Unavailable, "ACLs need a newer version of muster on every server: they use rules of level %d, the cluster is at level %d", LevelACL, t.level)
	}
	return nil
}

// RequireACLLevel returns an error while a [command.ChangeACL] must stay out of the log. Senders call it first, because
// a server stops at a command that it does not know.
func (s *Snapshot) TakesACL() error { return s.requireACLLevel() }

// ACL returns tokens, policies and roles. Client agents hold hashes instead of secrets.
func (s *Snapshot) ACL() acl.Tables { return s.acl }

// TokensIndex returns the query index of all tokens. Tokens show the names of their policies and roles, so those move
// it too.
func (s *Snapshot) TokensMark() QueryIndex { return s.queryIndex(resACL, resRestored) }

// PoliciesIndex returns the query index of all policies.
func (s *Snapshot) PoliciesMark() QueryIndex { return s.queryIndex(resPolicies, resRestored) }

// RolesIndex returns the query index of all roles. Roles show the names of their policies, so those move it too.
func (s *Snapshot) RolesMark() QueryIndex {
	m := s.queryIndex(resRoles, resRestored)
	return QueryIndex{Index: max(m.Index, s.PoliciesMark().Index), Changed: s.ACLChanged()}
}

// ACLIndex returns the raft index of the last change to a token, policy or role, or 0.
func (s *Snapshot) ACLIndex() uint64 {
	return s.versionIndex(resACL)
}

// ACLChanged returns a channel that closes when a token, policy or role may have changed. Blocking queries and streams
// then check their permissions again.
func (s *Snapshot) ACLChanged() <-chan struct{} { return s.watch(watchResource(resACL)) }
