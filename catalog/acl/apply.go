package acl

// Change is one replicated change to the tables. Exactly one row or ID is set. [Tables.CreateToken] and similar methods
// turn requests into changes.
type Change struct {
	SetToken     *Token  `json:",omitempty"`
	SetPolicy    *Policy `json:",omitempty"`
	SetRole      *Role   `json:",omitempty"`
	DeleteToken  string  `json:",omitempty"`
	DeletePolicy string  `json:",omitempty"`
	DeleteRole   string  `json:",omitempty"`

	Update    bool   `json:",omitempty"` // true: the row must exist; false: it must not
	Bootstrap bool   `json:",omitempty"` // the token comes from a bootstrap or its reset
	Reset     uint64 `json:",omitempty"` // index of the previous bootstrap; 0: none
	Initial   bool   `json:",omitempty"` // the token comes from the configuration and may already exist
}

// Redact returns the change without its secret, as client agents receive it.
func (c Change) Redact() Change {
	if c.SetToken != nil && c.SetToken.SecretID != "" {
		token := c.SetToken.Redact()
		c.SetToken = &token
	}
	return c
}

// Apply returns the tables after the change at a raft index. On an error it returns them unchanged.
//
// Servers of all releases must store the same rows. So Apply checks only conditions that depend on other rows.
// Everything else was validated before the change entered the log.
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

// setToken writes a token. An update keeps the stored secret and the other immutable fields.
func (t Tables) setToken(index uint64, token Token, update bool) (Tables, error) {
	old, known := t.tokens.Get(token.AccessorID)
	switch {
	case update && !known:
		return t, errorf(NotFound, "Cannot find token %q", token.AccessorID)
	case !update && known:
		return t, errorf(Conflict, "Invalid Token: AccessorID is already in use")
	}
	token.CreateIndex, token.ModifyIndex = index, index
	if known {
		token.SecretID, token.SecretHash, token.Local = old.SecretID, old.SecretHash, old.Local
		token.AuthMethod, token.Workload = old.AuthMethod, old.Workload
		token.CreateTime, token.ExpirationTime, token.CreateIndex = old.CreateTime, old.ExpirationTime, old.CreateIndex
	} else if _, taken := t.secrets.Get(token.secretKey()); taken {
		return t, errorf(Conflict, "Invalid Token: SecretID is already in use")
	}
	if err := t.checkLinks(&token.Grants, token.Roles); err != nil {
		return t, err
	}
	t.putToken(&token)
	return t, nil
}

// checkLinks returns an error if a linked policy or role has been deleted since the request.
func (t Tables) checkLinks(g *Grants, roles []Link) error {
	for _, link := range g.Policies {
		if _, known := t.policies.Get(link.ID); !known {
			return errorf(NotFound, "No such ACL policy with ID %q", link.ID)
		}
	}
	for _, link := range roles {
		if _, known := t.roles.Get(link.ID); !known {
			return errorf(NotFound, "No such ACL role with ID %q", link.ID)
		}
	}
	return nil
}

func (t Tables) deleteToken(accessor string) (Tables, error) {
	row, known := t.tokens.Get(accessor)
	switch {
	case accessor == AnonymousID:
		return t, errorf(Invalid, "Delete operation not permitted on the anonymous token")
	case !known:
		return t, errorf(NotFound, "Cannot find token to delete")
	}
	t.replaceReferences(row.references(), nil)
	t.countLogin(row, -1)
	t.secrets = t.secrets.Without(row.secretKey())
	t.tokens = t.tokens.Without(accessor)
	return t, nil
}

func (t *Tables) changeToken(index uint64, accessor string, change func(*Token)) {
	old, _ := t.tokens.Get(accessor)
	changed := *old
	changed.ModifyIndex = index
	change(&changed)
	t.putToken(&changed)
}

// withoutLink returns links without the given ID. An empty result is nil, as in a restored row.
func withoutLink(links []Link, id string) []Link {
	var kept []Link
	for _, l := range links {
		if l.ID != id {
			kept = append(kept, l)
		}
	}
	return kept
}

func (t Tables) setPolicy(index uint64, policy Policy, update bool) (Tables, error) {
	old, err := t.replacedPolicy(policy.ID, policy.Name, update)
	if err != nil {
		return t, err
	}
	policy.CreateIndex, policy.ModifyIndex = index, index
	if old != nil {
		policy.CreateIndex = old.CreateIndex
	}
	t.putPolicy(&policy)
	return t, nil
}

// replacedPolicy returns the row that a policy replaces, or nil for a new one. It fails on a conflict.
func (t Tables) replacedPolicy(id, name string, update bool) (*Policy, error) {
	old, known := t.policies.Get(id)
	other, named := t.names.Get(nameKey(ofPolicy, name))
	switch {
	case update && !known:
		return nil, errorf(NotFound, "cannot find policy %s", id)
	case !update && known:
		return nil, errorf(Conflict, "Invalid Policy: ID %q is already in use", id)
	case named && other != id:
		return nil, errorf(Conflict, "Invalid Policy: A Policy with Name %q already exists", name)
	}
	return old, nil
}

// deletePolicy deletes a policy and unlinks it from all tokens and roles. Otherwise a later policy with the same ID
// would give those tokens its permissions.
func (t Tables) deletePolicy(index uint64, id string) (Tables, error) {
	row, err := t.deletablePolicy(id)
	if err != nil {
		return t, err
	}
	before := t
	for accessor := range before.referrers(ofPolicy, id, ofToken) {
		t.changeToken(index, accessor, func(token *Token) { token.Policies = withoutLink(token.Policies, id) })
	}
	for role := range before.referrers(ofPolicy, id, ofRole) {
		old, _ := t.roles.Get(role)
		changed := *old
		changed.Policies, changed.ModifyIndex = withoutLink(old.Policies, id), index
		t.putRole(&changed)
	}
	t.policies = t.policies.Without(id)
	t.names = t.names.Without(nameKey(ofPolicy, row.Name))
	return t, nil
}

func (t Tables) deletablePolicy(id string) (*Policy, error) {
	row, known := t.policies.Get(id)
	if !known {
		return nil, errorf(NotFound, "Cannot find policy to delete")
	}
	if _, builtin := builtinRules(id); builtin {
		return nil, errorf(Invalid, "Delete operation not permitted on the builtin %s policy", row.Name)
	}
	return row, nil
}

func (t Tables) setRole(index uint64, role Role, update bool) (Tables, error) {
	old, err := t.replacedRole(&role, update)
	if err != nil {
		return t, err
	}
	role.CreateIndex, role.ModifyIndex = index, index
	if old != nil {
		role.CreateIndex = old.CreateIndex
	}
	t.putRole(&role)
	return t, nil
}

// replacedRole returns the row that a role replaces, or nil for a new one. It fails on a conflict.
func (t Tables) replacedRole(role *Role, update bool) (*Role, error) {
	old, known := t.roles.Get(role.ID)
	other, named := t.names.Get(nameKey(ofRole, role.Name))
	switch {
	case update && !known:
		return nil, errorf(NotFound, "cannot find role %s", role.ID)
	case !update && known:
		return nil, errorf(Conflict, "Invalid Role: ID %q is already in use", role.ID)
	case named && other != role.ID:
		return nil, errorf(Conflict, "Invalid Role: A Role with Name %q already exists", role.Name)
	}
	return old, t.checkLinks(&role.Grants, nil)
}

// deleteRole deletes a role and unlinks it from all tokens.
func (t Tables) deleteRole(index uint64, id string) (Tables, error) {
	row, err := t.deletableRole(id)
	if err != nil {
		return t, err
	}
	before := t
	for accessor := range before.referrers(ofRole, id, ofToken) {
		t.changeToken(index, accessor, func(token *Token) { token.Roles = withoutLink(token.Roles, id) })
	}
	t.replaceReferences(row.references(ofRole, id), nil)
	t.roles = t.roles.Without(id)
	t.names = t.names.Without(nameKey(ofRole, row.Name))
	return t, nil
}

func (t Tables) deletableRole(id string) (*Role, error) {
	row, known := t.roles.Get(id)
	if !known {
		return nil, errorf(NotFound, "Cannot find role to delete")
	}
	return row, nil
}

// BootstrapToken returns the change that creates the first management token. reset is the index in the file
// acl-bootstrap-reset, or 0. An empty secret is replaced by a random one.
func (t Tables) BootstrapToken(secret string, reset uint64, fresh Fresh) (Change, error) {
	if err := t.CanBootstrap(reset); err != nil {
		return Change{}, err
	}
	c, err := t.CreateToken(management("Bootstrap Token (Global Management)", secret), fresh)
	if err != nil {
		return Change{}, err
	}
	c.Bootstrap, c.Reset = true, reset
	return c, nil
}

// InitialToken returns the change that creates the configured management token. Its secret need not be a UUID.
func InitialToken(secret string, fresh Fresh) Change {
	token := management("Initial Management Token", secret)
	token.AccessorID, token.CreateTime = fresh.ID, fresh.Now
	return Change{SetToken: &token, Initial: true}
}

func management(description, secret string) Token {
	return Token{Description: description, SecretID: secret, Grants: Grants{Policies: []Link{{ID: GlobalManagementID}}}}
}

// bootstrap writes the first management token. It works once, and again for each reset. A reset is the index of the
// last bootstrap, which the operator copies from the error message.
func (t Tables) bootstrap(index uint64, token Token, reset uint64) (Tables, error) {
	if err := t.CanBootstrap(reset); err != nil {
		return t, err
	}
	t, err := t.setToken(index, token, false)
	if err == nil {
		t.bootstrapped = index
	}
	return t, err
}

// CanBootstrap returns an error if a bootstrap is not allowed.
func (t Tables) CanBootstrap(reset uint64) error {
	switch {
	case t.bootstrapped == 0 || reset == t.bootstrapped:
		return nil
	case reset == 0:
		return errorf(Denied, "Permission denied: ACL bootstrap no longer allowed (reset index: %d)", t.bootstrapped)
	}
	return errorf(Denied, "Permission denied: Invalid bootstrap reset index (specified %d, reset index: %d)", reset, t.bootstrapped)
}

// setInitial writes the configured management token, unless a token has its secret. It counts as a bootstrap.
func (t Tables) setInitial(index uint64, token Token) (Tables, error) {
	if _, known := t.secrets.Get(token.secretKey()); known {
		return t, nil
	}
	t, err := t.setToken(index, token, false)
	if err == nil && t.bootstrapped == 0 {
		t.bootstrapped = index
	}
	return t, err
}
