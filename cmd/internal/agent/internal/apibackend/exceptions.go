package apibackend

import (
	"fmt"
	"slices"

	"muster/catalog/api"
	"muster/catalog/state"
	"muster/catalog/tags"
	"muster/probes/remote"
)

// Exceptions implements httpapi.Explainer.
func (x *Explainer) Exceptions() api.DNSExceptions {
	instances, failure := x.DNS.Exceptions()
	snap := x.Node.Overlay.Snapshot()
	out := api.DNSExceptions{
		Instances: make([]api.InstanceException, len(instances)),
		Tags:      tagExceptions(snap),
		Claims:    contestedClaims(snap),
	}
	if failure != nil {
		out.Failure = failure.String()
	}

	for n, e := range instances {
		i := e.Instance
		out.Instances[n] = api.InstanceException{
			Service: i.Name, Node: i.Node, ID: i.ID, InDNS: e.In, Why: e.Why,
			Late: e.Late, LateCause: string(e.LateCause), OnLoopback: e.OnLoopback,
		}
	}

	for _, found := range x.Observer.AllUnobserved(x.Node.State.Snapshot()) {
		out.Unobserved = append(out.Unobserved, unobservedCheck(found))
	}
	return out
}

func unobservedCheck(found remote.Unobserved) api.UnobservedCheck {
	c := found.Check
	return api.UnobservedCheck{
		Node: c.Node, CheckID: c.ID, Service: c.ServiceName, ServiceID: c.ServiceID, Why: found.Why, Certain: found.Certain,
	}
}

// tagExceptions names no node, because the caller needs permission only for the service.
func tagExceptions(snap *state.Snapshot) []api.TagException {
	out := []api.TagException{}
	for _, role := range snap.RoleCensus() {
		if role.Occupancy == tags.Vacant {
			why := fmt.Sprintf("no healthy instance has the tag %q", role.Tag)
			if slices.ContainsFunc(standingsIn(snap, role.Role), tags.Standing.CanForce) {
				why += ", and single_primary keeps out an instance that may lack writes. " +
					"If the primary is gone for good, run muster services force-primary on that instance's host"
			}
			out = append(out, api.TagException{Service: role.Service, Tag: role.Tag, Vacant: true, Why: why})
		}
	}

	for _, c := range tagConflicts(snap) {
		why := fmt.Sprintf("several instances claim the tag %q", c.Tag)
		out = append(out, api.TagException{Service: c.Service, Tag: c.Tag, Why: why})
	}
	return slices.Compact(out) // each rival is a conflict of its own
}
