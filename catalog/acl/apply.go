package acl

// Change is what one entry of the replicated log does to the tables. It has one of the rows or IDs. Requests become changes by
// [Tables.CreateToken] and its like.
type Change struct {
	SetToken     *Token  `json:",omitempty"`
	SetPolicy    *Policy `json:",omitempty"`
	SetRole      *Role   `json:",omitempty"`
	DeleteToken  string  `json:",omitempty"`
	DeletePolicy string  `json:",omitempty"`
	DeleteRole   string  `json:",omitempty"`

	Update    bool   `json:",omitempty"` // the row must exist; otherwise it must not
	Bootstrap bool   `json:",omitempty"` // the token is the first one, or the one of a reset
	Reset     uint64 `json:",omitempty"` // index of the bootstrap that this one follows; 0: none
	Initial   bool   `json:",omitempty"` // the token is that of the configuration, and may be there already
}

// Redact returns the change as client agents get it, without a secret.
func (c Change) Redact() Change {
	if c.SetToken != nil && c.SetToken.SecretID != "" {
		token := c.SetToken.Redact()
		c.SetToken = &token
	}
	return c
}

// Apply returns the tables behind a change that stands in the log at an index. With an error they are the same as before.
//
// All servers must come to the same rows, whatever their version. So this checks only what other rows decide. All else was
// checked before the change went into the log.
func (t Tables) Apply(index uint64, c Change) (Tables, error) {
	switch {
	case c.SetToken != nil && c.Bootstrap:
		return t.bootstrap(index, *c.SetToken, c.Reset)
	case c.SetToken != nil && c.Initial:
		return t.setInitial(index, *c.SetToken)
	case c.SetToken != nil:
		return t.setToken(index, *c.SetToken, c.Update)
	case c.SetPolicy != nil:
		return t.setPolicy(index, *c.SetPolicy, c.Update)
	case c.SetRole != nil:
		return t.setRole(index, *c.SetRole, c.Update)
	case c.DeleteToken != "":
		return t.deleteToken(c.DeleteToken)
	case c.DeletePolicy != "":
		return t.deletePolicy(index, c.DeletePolicy)
	case c.DeleteRole != "":
		return t.deleteRole(index, c.DeleteRole)
	}
	return t, errorf(Invalid, "the change of ACLs has neither a row nor an ID")
}

// Changed reports which tables differ from those of another version.
func (t Tables) Changed(from Tables) (tokens, policies, roles bool) {
	return t.tokens != from.tokens, t.policies != from.policies, t.roles != from.roles
}
