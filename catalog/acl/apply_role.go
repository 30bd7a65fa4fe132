package acl

// setRole writes a role.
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

// replacedRole returns the row that a role takes the place of, nil for a new one, or why there is no place for it.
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
	return old, t.linked(&role.Grants, nil)
}

// deleteRole deletes a role and takes it from all tokens.
func (t Tables) deleteRole(index uint64, id string) (Tables, error) {
	row, err := t.deletableRole(id)
	if err != nil {
		return t, err
	}
	before := t
	for accessor := range before.owners(ofRole, id, ofToken) {
		t.changeToken(index, accessor, func(token *Token) { token.Roles = unlinked(token.Roles, id) })
	}
	t.refer(row.references(ofRole, id), nil)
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
