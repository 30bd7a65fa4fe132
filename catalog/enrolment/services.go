package enrolment

import (
	"slices"

	"muster/catalog"
	"muster/catalog/acl"
)

// AnyService alone in [Host.Services] means that the host had no limit.
const AnyService = "*"

// ServicesIn is the inverse of [NewAdmission]. It returns [AnyService] for a policy without a limit, and nothing for a
// limit that no list of names gives.
func ServicesIn(policy acl.Policy) (services []string) {
	rules, err := acl.ParseRules(policy.Rules)
	if err != nil {
		return nil
	}
	may := acl.Compile(acl.Deny, rules)
	if may.DecideBelow(acl.Service, "").Allows(acl.Write) {
		return []string{AnyService}
	}
	for _, r := range rules {
		if r.Resource == acl.Service && !r.Prefix && may.Decide(acl.Service, r.Name).Allows(acl.Write) {
			services = append(services, r.Name)
		}
	}
	return services
}

// AllowsPrefix reports whether a policy lets a host register the services with some prefix, which no list of names covers.
func AllowsPrefix(policy acl.Policy) bool {
	rules, _ := acl.ParseRules(policy.Rules) // rules that do not parse allow nothing
	return slices.ContainsFunc(rules, func(r acl.Rule) bool {
		return r.Resource == acl.Service && r.Prefix && r.Level == acl.Write
	})
}

// ServicesAfter returns what the invitation lets a host register. None means any service. former is its row before a
// return, or nil. A return widens nothing, because an operator may have narrowed the host's policy.
func (i *Invitation) ServicesAfter(former *Host) ([]string, error) {
	if former == nil || slices.Equal(former.Services, []string{AnyService}) {
		return i.Services, nil
	}
	both := slices.DeleteFunc(slices.Clone(former.Services), func(name string) bool {
		return len(i.Services) > 0 && !slices.Contains(i.Services, name)
	})
	if len(both) == 0 {
		return nil, catalog.Errorf(catalog.Denied,
			"the former policy of %[1]s names no service of this invitation: admit it with `muster invite create -node %[1]s`", former.Node)
	}
	return both, nil
}
