package state

import (
	"encoding/json"
	"errors"
	"fmt"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
)

// ACL resources. Followers without ACL support do not receive them; see [ForLevel].
const (
	aclPrefix   = "acl/"
	resACL      = aclPrefix + "any"
	resPolicies = aclPrefix + "policies"
	resRoles    = aclPrefix + "roles"
)

func applyChangeACL(t *tx, c *command.ChangeACL) (command.Result, error) {
	if err := t.requireACLLevel(); err != nil && !c.Checked {
		return command.Result{}, err
	}
	next, err := t.acl.Apply(t.index, c.Change)
	if err != nil {
		return command.Result{}, wrapACLError(err)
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
		t.feed = append(t.feed, &command.ChangeACL{Change: c.Redact(), Checked: true})
	}
	return command.Result{OK: true}, nil
}

// aclChangeSize estimates the variable part of a change's size in bytes.
func aclChangeSize(c *command.ChangeACL) int {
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
		return catalog.Errorf(catalog.Code(e.Code), "%w", err)
	}
	return err
}

func (t *tables) requireACLLevel() error {
	if t.level < catalog.LevelACL {
		return catalog.Errorf(catalog.Unavailable, "ACLs need a newer version of muster on every server: they use rules of level %d, the cluster is at level %d", catalog.LevelACL, t.level)
	}
	return nil
}

// RequireACLLevel returns an error while a [command.ChangeACL] must stay out of the log. Senders call it first, because
// a server stops at a command that it does not know.
func (s *Snapshot) RequireACLLevel() error { return s.requireACLLevel() }

// ACL returns tokens, policies and roles. Client agents hold hashes instead of secrets.
func (s *Snapshot) ACL() acl.Tables { return s.acl }

// TokensIndex returns the query index of all tokens. Tokens show the names of their policies and roles, so those move
// it too.
func (s *Snapshot) TokensIndex() QueryIndex { return s.queryIndex(resACL, resRestored) }

// PoliciesIndex returns the query index of all policies.
func (s *Snapshot) PoliciesIndex() QueryIndex { return s.queryIndex(resPolicies, resRestored) }

// RolesIndex returns the query index of all roles. Roles show the names of their policies, so those move it too.
func (s *Snapshot) RolesIndex() QueryIndex {
	m := s.queryIndex(resRoles, resRestored)
	return QueryIndex{Index: max(m.Index, s.PoliciesIndex().Index), Changed: s.ACLChanged()}
}

// ACLIndex returns the raft index of the last change to a token, policy or role, or 0.
func (s *Snapshot) ACLIndex() uint64 {
	return s.versionIndex(resACL)
}

// ACLChanged returns a channel that closes when a token, policy or role may have changed. Blocking queries and streams
// then check their permissions again.
func (s *Snapshot) ACLChanged() <-chan struct{} { return s.watch(watchResource(resACL)) }

// Record kinds for ACLs.
const (
	recordToken     recordKind = 61
	recordPolicy    recordKind = 62
	recordRole      recordKind = 63
	recordBootstrap recordKind = 64
)

// persistACL writes tokens, policies and roles, with secrets or with their hashes. Older releases cannot read these
// records, so none is written before the first ACL change, which requires [catalog.LevelACL].
func (s *Snapshot) persistACL(p *persister, secrets bool) {
	if s.ACLIndex() == 0 {
		return
	}
	for row := range s.acl.TokenRows() {
		if !secrets {
			redacted := row.Redact()
			row = &redacted
		}
		p.record(recordToken, row)
	}
	for row := range s.acl.PolicyRows() {
		p.record(recordPolicy, row)
	}
	for row := range s.acl.RoleRows() {
		p.record(recordRole, row)
	}
	p.record(recordBootstrap, s.acl.Bootstrapped())
}

// aclRows holds decoded ACL records.
type aclRows struct {
	tokens       []*acl.Token
	policies     []*acl.Policy
	roles        []*acl.Role
	bootstrapped uint64
}

// add decodes an ACL record. Any other kind is an error.
func (p *aclRows) add(k recordKind, body []byte) error {
	switch k {
	case recordToken:
		return addJSON(&p.tokens, body)
	case recordPolicy:
		return addJSON(&p.policies, body)
	case recordRole:
		return addJSON(&p.roles, body)
	case recordBootstrap:
		return json.Unmarshal(body, &p.bootstrapped)
	}
	return fmt.Errorf("unknown kind %d", k)
}

// loadACL builds the ACL tables from decoded chunks.
func loadACL(chunks []*decodeChunk) acl.Tables {
	var all aclRows
	for _, p := range chunks {
		all.tokens = append(all.tokens, p.rows.acl.tokens...)
		all.policies = append(all.policies, p.rows.acl.policies...)
		all.roles = append(all.roles, p.rows.acl.roles...)
		all.bootstrapped = max(all.bootstrapped, p.rows.acl.bootstrapped)
	}
	return acl.Load(all.bootstrapped, all.tokens, all.policies, all.roles)
}

// aclRecordName returns the display name of an ACL record kind, or "" for other kinds.
func aclRecordName(k recordKind) string {
	switch k {
	case recordToken:
		return "ACL tokens"
	case recordPolicy:
		return "ACL policies"
	case recordRole:
		return "ACL roles"
	case recordBootstrap:
		return "ACL bootstrap"
	}
	return ""
}
