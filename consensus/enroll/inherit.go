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
// policy says so, with the changes of operators. A revocation moves the limit into the host's row. One below
// [catalog.LevelHosts] did not, and has left only the invitation.
//
// known is false if no list of names expresses the limit.
func ServicesOf(snap *state.Snapshot, node string) (services []string, known bool) {
	h := LastHolder(snap, node)
	if h == nil {
		return nil, true
	}

	services = h.Services
	policy, exists := snap.ACL().Policy(h.Policy)
	if exists {
		services = enrolment.ServicesIn(policy)
	} else if len(services) == 0 {
		if i := snap.Invitation(h.Invitation); i != nil {
			return i.Services, true
		}
		return nil, h.Invitation == "" // the first server has no limit
	}

	if slices.Equal(services, []string{enrolment.AnyService}) {
		return nil, true
	}
	if len(services) == 0 || enrolment.AllowsPrefix(policy) {
		return nil, false
	}
	return services, true
}
