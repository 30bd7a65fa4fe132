package enroll

import (
	"slices"

	"muster/catalog"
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
// policy says so, with the changes of operators. A revocation moves the limit into the host's row.
//
// known is false if no list of names expresses the limit, or if it is lost. The host's invitation is no substitute, because
// an operator may have narrowed the policy since.
func ServicesOf(snap *state.Snapshot, node string) (services []string, known bool) {
	h := LastHolder(snap, node)
	if h == nil {
		return nil, true
	}

	services = h.Services
	policy, exists := snap.ACL().Policy(h.Policy)
	if exists {
		services = enrolment.ServicesIn(policy)
	}

	if slices.Equal(services, []string{enrolment.AnyService}) {
		return nil, true
	}
	if len(services) == 0 || h.HadPrefix || enrolment.AllowsPrefix(policy) {
		return nil, false
	}
	return services, true
}
