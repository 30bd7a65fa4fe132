package local

import (
	"maps"

	"muster/catalog"
)

// The comparisons below ignore what the catalog sets itself: the case of the node name, which the first registration
// fixes, and the service name and tags of checks.

func sameNode(want, have *catalog.Node) bool {
	return have != nil && catalog.EqualFold(want.Name, have.Name) && (want.ID == "" || catalog.EqualFold(want.ID, have.ID)) &&
		want.Address == have.Address && want.Datacenter == have.Datacenter &&
		maps.Equal(want.TaggedAddresses, have.TaggedAddresses) && maps.Equal(want.Meta, have.Meta) &&
		want.Locality.Equal(have.Locality)
}

func sameInstance(want, have *catalog.Instance) bool {
	w := *want
	w.Node = have.Node
	return w.SameAs(have)
}

// sameDefinition compares everything except status and output.
func sameDefinition(want, have *catalog.Check) bool {
	w := *want
	w.Node, w.ServiceName, w.ServiceTags = have.Node, have.ServiceName, have.ServiceTags
	w.Status, w.Definition = have.Status, have.Definition
	return w.SameButOutput(have) && sameProbe(want, have)
}

// sameProbe compares what observers probe. It ignores the initial status, which [planner.checkToRegister] replaces.
func sameProbe(want, have *catalog.Check) bool {
	if want.Definition == nil || have.Definition == nil {
		return want.SameProbe(have)
	}
	def := *want.Definition
	def.Status = have.Definition.Status
	return have.SameProbe(&catalog.Check{Definition: &def})
}

// worse reports whether a status change is a degradation.
func worse(now, before catalog.Status) bool {
	return now != before && (now == catalog.Critical || before == catalog.Passing)
}

// contains reports whether r has an equal row, or the same removal, for every entry of some.
func (r rows) contains(some rows) bool {
	for id, i := range some.instances {
		own, ok := r.instances[id]
		if !ok || (own == nil) != (i == nil) || i != nil && !sameInstance(i, own) {
			return false
		}
	}
	for id, c := range some.checks {
		own, ok := r.checks[id]
		if !ok || (own == nil) != (c == nil) || c != nil && !sameCheck(c, own) {
			return false
		}
	}
	return true
}

func sameCheck(want, have *catalog.Check) bool {
	return want.Status == have.Status && want.Output == have.Output && sameDefinition(want, have)
}
