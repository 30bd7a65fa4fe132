package acl

// BootstrapToken returns the change that makes the first management token. Reset is what the operator has written into the file
// acl-bootstrap-reset, 0 without one. An empty secret is replaced by a random one.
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

// InitialToken returns the change that makes the management token of the configuration. Its secret need not be a UUID.
func InitialToken(secret string, fresh Fresh) Change {
	token := management("Initial Management Token", secret)
	token.AccessorID, token.CreateTime = fresh.ID, fresh.Now
	return Change{SetToken: &token, Initial: true}
}

func management(description, secret string) Token {
	return Token{Description: description, SecretID: secret, Grants: Grants{Policies: []Link{{ID: GlobalManagementID}}}}
}

// bootstrap writes the first management token. It does so once, and once more for each reset: that is the index of the last
// bootstrap, which the operator has copied from the refusal.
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

// CanBootstrap returns why there can be no bootstrap.
func (t Tables) CanBootstrap(reset uint64) error {
	switch {
	case t.bootstrapped == 0 || reset == t.bootstrapped:
		return nil
	case reset == 0:
		return errorf(Denied, "Permission denied: ACL bootstrap no longer allowed (reset index: %d)", t.bootstrapped)
	}
	return errorf(Denied, "Permission denied: Invalid bootstrap reset index (specified %d, reset index: %d)", reset, t.bootstrapped)
}

// setInitial writes the management token of the configuration, unless there is one with its secret. There is no bootstrap after it.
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
