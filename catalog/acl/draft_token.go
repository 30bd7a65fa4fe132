package acl

import "time"

// MinExpiration is how long a token lasts at least.
const MinExpiration = time.Minute

// Fresh is what a new row needs from outside.
type Fresh struct {
	ID     string // random UUID: the accessor of a token
	Secret string // random UUID; for tokens
	Now    time.Time
}

// CreateToken returns the change that makes the token of a request. What the request leaves out is taken from fresh.
func (t Tables) CreateToken(in Token, fresh Fresh) (Change, error) {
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
		// An accessor is no secret, so it must not be the secret of another token, nor the other way round.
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
	if err := in.expire(fresh.Now); err != nil {
		return Change{}, err
	}
	return t.tokenOf(in, false)
}

// expire turns the lifetime of a new token into a time.
func (t *Token) expire(now time.Time) error {
	if t.ExpirationTime != nil && t.ExpirationTime.IsZero() {
		t.ExpirationTime = nil // Consul's clients write the zero time where they mean none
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

// UpdateToken returns the change that a request makes to a token. The request replaces the description and all that the token grants.
// What cannot change may be repeated, and left out.
func (t Tables) UpdateToken(in Token, now time.Time) (Change, error) {
	old, known := t.tokens.Get(in.AccessorID)
	switch {
	case !isUUID(in.AccessorID):
		return Change{}, errorf(Invalid, "AccessorID is not a valid UUID")
	case !known || old.Expired(now):
		return Change{}, errorf(NotFound, "Cannot find token %q", in.AccessorID)
	case in.SecretID != "" && secretKey(in.SecretID) != old.secretKey():
		return Change{}, errorf(Invalid, "Changing a token's SecretID is not permitted")
	case in.Local != old.Local:
		return Change{}, errorf(Invalid, "Cannot toggle local mode of %s", in.AccessorID)
	case in.ExpirationTTL != 0 || !sameExpiry(in.ExpirationTime, old.ExpirationTime):
		return Change{}, errorf(Invalid, "Cannot change expiration time of %s", in.AccessorID)
	}
	in.SecretID, in.ExpirationTime, in.CreateTime = "", nil, time.Time{} // the row keeps them, and the log needs no secret
	return t.tokenOf(in, true)
}

// sameExpiry reports whether a request leaves the time of expiry as it is.
func sameExpiry(in, old *time.Time) bool {
	return in == nil || in.IsZero() || old != nil && in.Equal(*old)
}

// CloneToken returns the change that makes a token like another one. An empty description is that of the other one.
func (t Tables) CloneToken(accessor, description string, fresh Fresh) (Change, error) {
	old, known := t.tokens.Get(accessor)
	if !known || old.Expired(fresh.Now) {
		return Change{}, ErrNotFound
	}
	if description == "" {
		description = old.Description
	}
	return t.CreateToken(Token{
		Description: description, Grants: old.Grants, Roles: old.Roles, Local: old.Local, ExpirationTime: old.ExpirationTime,
	}, fresh)
}

// DeleteToken returns the change that deletes a token. By is the accessor of the token that the request uses.
func (t Tables) DeleteToken(accessor, by string) (Change, error) {
	if accessor == by {
		return Change{}, errorf(Invalid, "Deletion of the request's authorization token is not permitted")
	}
	_, err := t.deleteToken(accessor)
	return Change{DeleteToken: accessor}, err
}

// tokenOf returns the change for a request, with what makes a row and with all links by ID.
func (t Tables) tokenOf(in Token, update bool) (Change, error) {
	if err := checkDescription(in.Description); err != nil {
		return Change{}, err
	}
	grants, err := t.grantsOf(in.Grants, "token", in.Local)
	if err != nil {
		return Change{}, err
	}
	roles, err := resolved(in.Roles, "role", func(l Link) (Role, bool) {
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
