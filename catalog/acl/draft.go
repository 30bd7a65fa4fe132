package acl

import "time"

// MinExpiration is the shortest lifetime of a token.
const MinExpiration = time.Minute

// Fresh supplies the randomness and the time for a new row.
type Fresh struct {
	ID     string // random UUID; a token's accessor
	Secret string // random UUID; only for tokens
	Now    time.Time
}

// CreateToken returns the change that creates a token. Missing IDs come from fresh.
func (t Tables) CreateToken(in Token, fresh Fresh) (Change, error) {
	if in.AuthMethod != "" || in.Workload != "" {
		return Change{}, errorf(Invalid, "Invalid Token: only a login sets AuthMethod and Workload")
	}
	if in.AccessorID == "" {
		in.AccessorID = fresh.ID
	}
	if in.SecretID == "" {
		in.SecretID = fresh.Secret
	}
	for _, id := range []struct{ field, id string }{{"AccessorID", in.AccessorID}, {"SecretID", in.SecretID}} {
		if err := checkID("Invalid Token: "+id.field, id.id); err != nil {
			return Change{}, err
		}
		// Accessors are public, so no accessor may equal any token's secret.
		_, accessor := t.tokens.Get(id.id)
		_, secret := t.secrets.Get(secretKey(id.id))
		if accessor || secret {
			return Change{}, errorf(Conflict, "Invalid Token: %s is already in use", id.field)
		}
	}
	if in.AccessorID == in.SecretID {
		return Change{}, errorf(Invalid, "Invalid Token: AccessorID and SecretID are the same, and only the latter is secret")
	}
	in.CreateTime = fresh.Now
	if err := in.setExpiration(fresh.Now); err != nil {
		return Change{}, err
	}
	return t.tokenChange(in, false)
}

// setExpiration converts a new token's TTL to a time, and validates it.
func (t *Token) setExpiration(now time.Time) error {
	if t.ExpirationTime != nil && t.ExpirationTime.IsZero() {
		t.ExpirationTime = nil // Consul's clients send the zero time for "never"
	}
	switch {
	case t.ExpirationTTL < 0:
		return errorf(Invalid, "Token Expiration TTL '%s' should be > 0", t.ExpirationTTL)
	case t.ExpirationTTL > 0 && t.ExpirationTime != nil:
		return errorf(Invalid, "Token Expiration TTL and Expiration Time cannot both be set")
	case t.ExpirationTTL > 0:
		at := now.Add(t.ExpirationTTL)
		t.ExpirationTime, t.ExpirationTTL = &at, 0
	case t.ExpirationTime == nil:
		return nil
	}
	switch left := t.ExpirationTime.Sub(now); {
	case left < 0:
		return errorf(Invalid, "ExpirationTime cannot be before CreateTime")
	case left < MinExpiration:
		return errorf(Invalid, "ExpirationTime cannot be less than %s in the future (was %s)", MinExpiration, left)
	}
	return nil
}

// UpdateToken returns the change that replaces a token's description and grants. The request may repeat or omit the
// immutable fields. [Hidden] counts as omitted, because that is how a copy reads.
func (t Tables) UpdateToken(in Token, now time.Time) (Change, error) {
	old, known := t.tokens.Get(in.AccessorID)
	switch {
	case !isUUID(in.AccessorID):
		return Change{}, errorf(Invalid, "AccessorID is not a valid UUID")
	case !known || old.Expired(now):
		return Change{}, errorf(NotFound, "Cannot find token %q", in.AccessorID)
	case in.SecretID != "" && in.SecretID != Hidden && secretKey(in.SecretID) != old.secretKey():
		return Change{}, errorf(Invalid, "Changing a token's SecretID is not permitted")
	case in.Local != old.Local:
		return Change{}, errorf(Invalid, "Cannot toggle local mode of %s", in.AccessorID)
	case in.AuthMethod != "" && in.AuthMethod != old.AuthMethod || in.Workload != "" && in.Workload != old.Workload:
		return Change{}, errorf(Invalid, "Cannot change AuthMethod or Workload of %s", in.AccessorID)
	case in.ExpirationTTL != 0 || !sameExpiry(in.ExpirationTime, old.ExpirationTime):
		return Change{}, errorf(Invalid, "Cannot change expiration time of %s", in.AccessorID)
	}
	in.SecretID, in.ExpirationTime, in.CreateTime = "", nil, time.Time{} // the stored row keeps these, and the log needs no secret
	return t.tokenChange(in, true)
}

// sameExpiry reports whether a request leaves the expiration time unchanged.
func sameExpiry(in, old *time.Time) bool {
	return in == nil || in.IsZero() || old != nil && in.Equal(*old)
}

// CloneToken returns the change that copies a token. An empty description keeps the original's.
func (t Tables) CloneToken(accessor, description string, fresh Fresh) (Change, error) {
	old, known := t.tokens.Get(accessor)
	if !known || old.Expired(fresh.Now) {
		return Change{}, ErrNotFound
	}
	if old.AuthMethod != "" { // the copy would outlive the logout
		return Change{}, errorf(Invalid, "Cannot clone a token created from an auth method")
	}
	if description == "" {
		description = old.Description
	}
	return t.CreateToken(Token{
		Description: description, Grants: old.Grants, Roles: old.Roles, Local: old.Local, ExpirationTime: old.ExpirationTime,
	}, fresh)
}

// DeleteToken returns the change that deletes a token. by is the accessor of the request's own token.
func (t Tables) DeleteToken(accessor, by string) (Change, error) {
	if accessor == by {
		return Change{}, errorf(Invalid, "Deletion of the request's authorization token is not permitted")
	}
	_, err := t.deleteToken(accessor)
	return Change{DeleteToken: accessor}, err
}

// tokenChange validates a request and returns its change, with all links by ID.
func (t Tables) tokenChange(in Token, update bool) (Change, error) {
	if err := checkDescription(in.Description); err != nil {
		return Change{}, err
	}
	grants, err := t.normalizeGrants(in.Grants, "token", in.Local)
	if err != nil {
		return Change{}, err
	}
	roles, err := resolveLinks(in.Roles, "role", func(l Link) (Role, bool) {
		if l.ID != "" {
			return t.Role(l.ID)
		}
		return t.RoleNamed(l.Name)
	}, func(r Role) string { return r.ID })
	return Change{Update: update, SetToken: &Token{
		AccessorID: in.AccessorID, SecretID: in.SecretID, Description: in.Description, Grants: grants, Roles: roles,
		Local: in.Local, ExpirationTime: in.ExpirationTime, CreateTime: in.CreateTime,
	}}, err
}

// CreatePolicy returns the change that creates a policy. The request may carry an ID from another cluster.
func (t Tables) CreatePolicy(in Policy, fresh Fresh) (Change, error) {
	if in.ID == "" {
		in.ID = fresh.ID
	}
	if err := checkID("Invalid Policy: ID", in.ID); err != nil {
		return Change{}, err
	}
	if err := checkPolicyName(in.Name); err != nil {
		return Change{}, err
	}
	return t.policyChange(in, false)
}

// UpdatePolicy returns the change that replaces everything in a policy but its ID.
func (t Tables) UpdatePolicy(in Policy) (Change, error) {
	old, known := t.policies.Get(in.ID)
	if !isUUID(in.ID) {
		return Change{}, errorf(Invalid, "Policy ID invalid UUID")
	}
	if !known {
		return Change{}, errorf(NotFound, "cannot find policy %s", in.ID)
	}
	if in.Name != old.Name { // a built-in policy's own name would be rejected
		if err := checkPolicyName(in.Name); err != nil {
			return Change{}, err
		}
	}
	if _, builtin := builtinRules(in.ID); builtin {
		switch {
		case len(in.Datacenters) > 0:
			return Change{}, errorf(Invalid, "Changing the Datacenters of the %s policy is not permitted", old.Name)
		case in.Rules != old.Rules:
			return Change{}, errorf(Invalid, "Changing the Rules for the builtin %s policy is not permitted", old.Name)
		}
	}
	return t.policyChange(in, true)
}

// DeletePolicy returns the change that deletes a policy.
func (t Tables) DeletePolicy(id string) (Change, error) {
	_, err := t.deletablePolicy(id)
	return Change{DeletePolicy: id}, err
}

// policyChange validates a request and returns its change.
func (t Tables) policyChange(in Policy, update bool) (Change, error) {
	policy := Policy{ID: in.ID, Name: in.Name, Description: in.Description, Rules: in.Rules, Datacenters: in.Datacenters}
	if err := checkDescription(in.Description); err != nil {
		return Change{}, err
	}
	if err := checkDatacenters("Policy's", in.Datacenters); err != nil {
		return Change{}, err
	}
	if err := checkLabels(in.Rules); err != nil {
		return Change{}, err
	}
	if _, err := ParseRules(in.Rules); err != nil {
		return Change{}, err
	}
	_, err := t.replacedPolicy(in.ID, in.Name, update)
	return Change{SetPolicy: &policy, Update: update}, err
}

// CreateRole returns the change that creates a role. The request may carry an ID from another cluster.
func (t Tables) CreateRole(in Role, fresh Fresh) (Change, error) {
	if in.ID == "" {
		in.ID = fresh.ID
	}
	if err := checkID("Invalid Role: ID", in.ID); err != nil {
		return Change{}, err
	}
	return t.roleChange(in, false)
}

// UpdateRole returns the change that replaces everything in a role but its ID.
func (t Tables) UpdateRole(in Role) (Change, error) {
	if !isUUID(in.ID) {
		return Change{}, errorf(Invalid, "Role ID invalid UUID")
	}
	return t.roleChange(in, true)
}

// DeleteRole returns the change that deletes a role.
func (t Tables) DeleteRole(id string) (Change, error) {
	_, err := t.deletableRole(id)
	return Change{DeleteRole: id}, err
}

func (t Tables) roleChange(in Role, update bool) (Change, error) {
	if err := checkRoleName(in.Name); err != nil {
		return Change{}, err
	}
	if err := checkDescription(in.Description); err != nil {
		return Change{}, err
	}
	grants, err := t.normalizeGrants(in.Grants, "role", false)
	if err != nil {
		return Change{}, err
	}
	role := Role{ID: in.ID, Name: in.Name, Description: in.Description, Grants: grants}
	_, err = t.replacedRole(&role, update)
	return Change{SetRole: &role, Update: update}, err
}

// normalizeGrants validates a request's grants, removes duplicates and resolves all links to IDs.
func (t Tables) normalizeGrants(in Grants, owner string, local bool) (Grants, error) {
	if err := in.check(owner, local); err != nil {
		return Grants{}, err
	}
	var err error
	in.Policies, err = resolveLinks(in.Policies, "policy", func(l Link) (Policy, bool) {
		if l.ID != "" {
			return t.Policy(l.ID)
		}
		return t.PolicyNamed(l.Name)
	}, func(p Policy) string { return p.ID })
	return in.deduplicated(), err
}

// resolveLinks turns links by ID or name into links by ID.
func resolveLinks[T any](links []Link, what string, find func(Link) (T, bool), id func(T) string) ([]Link, error) {
	if err := checkLength("the list of ACL "+what+" links", len(links)); err != nil {
		return nil, err
	}
	var found []Link
	for _, link := range links {
		row, known := find(link)
		switch {
		case !known && link.ID != "":
			return nil, errorf(Invalid, "No such ACL %s with ID %q", what, link.ID)
		case !known:
			return nil, errorf(Invalid, "No such ACL %s with name %q", what, link.Name)
		}
		found = append(found, Link{ID: id(row)})
	}
	return unique(found, func(a, b Link) bool { return a == b }), nil
}
