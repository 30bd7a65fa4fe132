package acl

// CreatePolicy returns the change that makes the policy of a request. The request may bring an ID from another cluster.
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
	return t.policyOf(in, false)
}

// UpdatePolicy returns the change that a request makes to a policy. The request replaces all but the ID.
func (t Tables) UpdatePolicy(in Policy) (Change, error) {
	old, known := t.policies.Get(in.ID)
	if !isUUID(in.ID) {
		return Change{}, errorf(Invalid, "Policy ID invalid UUID")
	}
	if !known {
		return Change{}, errorf(NotFound, "cannot find policy %s", in.ID)
	}
	if in.Name != old.Name { // that of a built-in policy is refused otherwise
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
	return t.policyOf(in, true)
}

// DeletePolicy returns the change that deletes a policy.
func (t Tables) DeletePolicy(id string) (Change, error) {
	_, err := t.deletablePolicy(id)
	return Change{DeletePolicy: id}, err
}

// policyOf returns the change for a request, with what makes a row.
func (t Tables) policyOf(in Policy, update bool) (Change, error) {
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
