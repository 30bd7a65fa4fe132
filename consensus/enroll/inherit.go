package enroll

import (
	"slices"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/enrolment"
	"muster/catalog/state"
)

// LastHolder returns the host that has a node name, or else the revoked host that had it last, or nil.
func LastHolder(snap *state.Snapshot, node string) *enrolment.Host {
	holder, revoked := snap.HostNamed(node)
	if !revoked {
		return holder
	}
	former := slices.DeleteFunc(snap.Hosts(), func(h *enrolment.Host) bool { return !catalog.EqualFold(h.Node, node) })
	return slices.MaxFunc(former, func(a, b *enrolment.Host) int { return a.Enrolled.Compare(b.Enrolled) })
}

// ServicesOf returns the services that the last holder of a node name may register. None means any service. A host's
// policy says so, with the changes of operators. A revocation deletes that policy, and leaves only the invitation.
func ServicesOf(snap *state.Snapshot, node string) (services []string, known bool) {
	h := LastHolder(snap, node)
	if h == nil {
		return nil, true
	}
	if policy, exists := snap.ACL().Policy(h.Policy); exists {
		return writableServices(policy)
	}
	if i := snap.Invitation(h.Invitation); i != nil {
		return i.Services, true
	}
	return nil, h.Invitation == "" // the first server has no limit
}

// writableServices is the inverse of [enrolment.NewAdmission]. known is false for a limit that no list of names gives.
func writableServices(policy acl.Policy) (services []string, known bool) {
	rules, err := acl.ParseRules(policy.Rules)
	if err != nil {
		return nil, false
	}
	may := acl.Compile(acl.Deny, rules)
	if may.DecideBelow(acl.Service, "").Allows(acl.Write) {
		return nil, true
	}
	for _, r := range rules {
		if r.Resource == acl.Service && !r.Prefix && may.Decide(acl.Service, r.Name).Allows(acl.Write) {
			services = append(services, r.Name)
		}
	}
	return services, len(services) > 0
}
