package acl

// setPolicy writes a policy.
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

// replacedPolicy returns the row that a policy takes the place of, nil for a new one, or why there is no place for it.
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

// deletePolicy deletes a policy and takes it from all tokens and roles. Links to it must not stay: a later policy with the same ID
// would give the old tokens its rights.
func (t Tables) deletePolicy(index uint64, id string) (Tables, error) {
	row, err := t.deletablePolicy(id)
	if err != nil {
		return t, err
	}
	before := t
	for accessor := range before.owners(ofPolicy, id, ofToken) {
		t.changeToken(index, accessor, func(token *Token) { token.Policies = unlinked(token.Policies, id) })
	}
	for role := range before.owners(ofPolicy, id, ofRole) {
		old, _ := t.roles.Get(role)
		changed := *old
		changed.Policies, changed.ModifyIndex = unlinked(old.Policies, id), index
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
