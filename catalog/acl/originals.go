package acl

import "muster/catalog/internal/btree"

// Delta is what a primary datacenter sends to a secondary: the global rows that differ between two versions of its
// tables. Tokens have hashes instead of secrets. Field names are JSON keys between datacenters.
type Delta struct {
	// The IDs of the removed rows apply first. A changed row is both removed and added.
	RemovedTokens, RemovedPolicies, RemovedRoles []string `json:",omitempty"`

	Tokens   []Token  `json:",omitempty"`
	Policies []Policy `json:",omitempty"`
	Roles    []Role   `json:",omitempty"`
}

// DeltaFrom returns the global rows that differ from an earlier version, or all for the zero value. It leaves out the
// built-in policies, and the tokens and policies for whose ID private is true.
func (t Tables) DeltaFrom(earlier Tables, private func(id string) bool) (d Delta) {
	removed := func(row Row) {
		switch row := row.(type) {
		case *Token:
			if !row.Local {
				d.RemovedTokens = append(d.RemovedTokens, row.AccessorID)
			}
		case *Policy:
			d.RemovedPolicies = append(d.RemovedPolicies, row.ID)
		case *Role:
			d.RemovedRoles = append(d.RemovedRoles, row.ID)
		}
	}
	added := func(row Row) {
		switch row := row.(type) {
		case *Token:
			if !row.Local && !private(row.AccessorID) {
				d.Tokens = append(d.Tokens, row.Redact())
			}
		case *Policy:
			if !IsBuiltinPolicy(row.ID) && !private(row.ID) {
				d.Policies = append(d.Policies, row.Canonical())
			}
		case *Role:
			d.Roles = append(d.Roles, row.Canonical())
		}
	}
	t.Diff(earlier, removed, added)
	return d
}

// IsBuiltinPolicy reports whether an ID is that of a policy which every datacenter has.
func IsBuiltinPolicy(id string) bool { return id == GlobalManagementID || id == GlobalReadOnlyID }

// Originals is an immutable version of a primary datacenter's global rows. The zero value is empty. Two versions are ==
// if no row has changed between them.
type Originals struct {
	tokens   btree.Map[*Token]
	policies btree.Map[*Policy]
	roles    btree.Map[*Role]
}

// With returns the rows after a delta. It fails for a row that no primary sends.
func (o Originals) With(d Delta) (Originals, error) {
	for _, id := range d.RemovedTokens {
		o.tokens = o.tokens.Without(id)
	}
	for _, id := range d.RemovedPolicies {
		o.policies = o.policies.Without(id)
	}
	for _, id := range d.RemovedRoles {
		o.roles = o.roles.Without(id)
	}
	for _, t := range d.Tokens {
		if !isUUID(t.AccessorID) || t.Local || t.SecretHash == nil || t.SecretID != "" {
			return o, errorf(Invalid, "the token %.40q is no global token with a hash for its secret", t.AccessorID)
		}
		t.Copied, t.CreateIndex, t.ModifyIndex = true, 0, 0
		t.derive()
		o.tokens = o.tokens.With(t.AccessorID, &t)
	}
	for _, p := range d.Policies {
		if !isUUID(p.ID) || IsBuiltinPolicy(p.ID) || p.Name == "" {
			return o, errorf(Invalid, "the policy %.40q is built in, or lacks its ID or name", p.ID)
		}
		p.Copied, p.PrimaryName, p.CreateIndex, p.ModifyIndex = true, "", 0, 0
		o.policies = o.policies.With(p.ID, &p)
	}
	for _, r := range d.Roles {
		if !isUUID(r.ID) || r.Name == "" {
			return o, errorf(Invalid, "the role %.40q lacks its ID or name", r.ID)
		}
		r.Copied, r.PrimaryName, r.CreateIndex, r.ModifyIndex = true, "", 0, 0
		o.roles = o.roles.With(r.ID, &r)
	}
	return o, nil
}
