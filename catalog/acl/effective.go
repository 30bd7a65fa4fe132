package acl

import "slices"

// effective returns all policies of a token: its own, those of its roles, and what its identities and templates stand for. Each
// comes once.
func (t Tables) effective(token *Token) ([]*Policy, error) {
	grants := []*Grants{&token.Grants}
	for _, link := range token.Roles {
		if role, known := t.roles.Get(link.ID); known {
			grants = append(grants, &role.Grants)
		}
	}
	var all []*Policy
	for _, g := range grants {
		for _, link := range g.Policies {
			if policy, known := t.policies.Get(link.ID); known {
				all = append(all, policy)
			}
		}
		for _, template := range g.templates() {
			policy, err := template.Policy()
			if err != nil {
				return nil, err
			}
			all = append(all, &policy)
		}
	}
	return unique(all, func(a, b *Policy) bool { return a.ID == b.ID && slices.Equal(a.Datacenters, b.Datacenters) }), nil
}

// ExpandedToken is a token with all that decides what it may do.
type ExpandedToken struct {
	ExpandedPolicies []Policy
	ExpandedRoles    []Role
	// Of the agent that answers.
	AgentACLDefaultPolicy string
	AgentACLDownPolicy    string
	ResolvedByAgent       string
	Token
}

// Expand returns a token with its policies and roles. What the agent adds is empty.
func (t Tables) Expand(token Token) (ExpandedToken, error) {
	expanded := ExpandedToken{Token: token, ExpandedPolicies: []Policy{}, ExpandedRoles: []Role{}}
	policies, err := t.effective(&token)
	for _, p := range policies {
		expanded.ExpandedPolicies = append(expanded.ExpandedPolicies, *p)
	}
	for _, link := range token.Roles {
		if role, known := t.Role(link.ID); known {
			expanded.ExpandedRoles = append(expanded.ExpandedRoles, role)
		}
	}
	return expanded, err
}
