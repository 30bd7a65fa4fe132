package acl

// setToken writes a token. An update keeps the secret and all else that cannot change, so it needs none of that.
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
		token.CreateTime, token.ExpirationTime, token.CreateIndex = old.CreateTime, old.ExpirationTime, old.CreateIndex
	} else if _, taken := t.secrets.Get(token.secretKey()); taken {
		return t, errorf(Conflict, "Invalid Token: SecretID is already in use")
	}
	if err := t.linked(&token.Grants, token.Roles); err != nil {
		return t, err
	}
	t.putToken(&token)
	return t, nil
}

// linked reports a policy or role that was deleted in the meantime.
func (t Tables) linked(g *Grants, roles []Link) error {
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

// deleteToken deletes a token.
func (t Tables) deleteToken(accessor string) (Tables, error) {
	row, known := t.tokens.Get(accessor)
	switch {
	case accessor == AnonymousID:
		return t, errorf(Invalid, "Delete operation not permitted on the anonymous token")
	case !known:
		return t, errorf(NotFound, "Cannot find token to delete")
	}
	t.refer(row.references(), nil)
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

// unlinked returns links without one. None is nil, as in a row that a snapshot had.
func unlinked(links []Link, id string) []Link {
	var kept []Link
	for _, l := range links {
		if l.ID != id {
			kept = append(kept, l)
		}
	}
	return kept
}
