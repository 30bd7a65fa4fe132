package state

import "muster/catalog/command"

// ReplacedIndex returns the ModifyIndex of the row that a [command.ChangeACL] or a [command.ChangeLogins] would replace,
// or 0 if there is none. It ignores ACLs.
func (s *Snapshot) ReplacedIndex(c command.Command) uint64 { return tablesOf(s).replacedIndex(c) }

// isOutdated reports whether a change expects another version of its row than the stored one. expected may be nil.
func (t *tables) isOutdated(c command.Command, expected *uint64) bool {
	return expected != nil && *expected != t.replacedIndex(c)
}

func (t *tables) replacedIndex(c command.Command) uint64 {
	switch c := c.(type) {
	case *command.ChangeACL:
		return t.replacedACLIndex(c)
	case *command.ChangeLogins:
		return t.replacedLoginIndex(c)
	}
	return 0
}

func (t *tables) replacedACLIndex(c *command.ChangeACL) uint64 {
	switch {
	case c.SetToken != nil:
		token, _ := t.acl.Token(c.SetToken.AccessorID)
		return token.ModifyIndex
	case c.SetPolicy != nil:
		policy, _ := t.acl.Policy(c.SetPolicy.ID)
		return policy.ModifyIndex
	case c.SetRole != nil:
		role, _ := t.acl.Role(c.SetRole.ID)
		return role.ModifyIndex
	}
	return 0
}

func (t *tables) replacedLoginIndex(c *command.ChangeLogins) uint64 {
	if c.SetMethod != nil {
		if row := t.method(c.SetMethod.Method.Name); row != nil {
			return row.Method.ModifyIndex
		}
	}
	if c.SetRule != nil {
		if rule := t.bindingRule(c.SetRule.ID); rule != nil {
			return rule.ModifyIndex
		}
	}
	return 0
}
