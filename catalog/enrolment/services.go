package enrolment

import "muster/catalog/acl"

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
