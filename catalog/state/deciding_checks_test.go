package state

import (
	"testing"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/health"
)

// A node's checks are removed one by one. When serfHealth goes, the node's own observations go too, and that rewrites the
// checks which are still to be removed. None of them may stay in an index, where it would count again once the node is back.
func TestARemovedNodeLeavesNoDecidingCheck(t *testing.T) {
	observed := &catalog.Check{ID: "tcp", Status: catalog.Critical, Definition: &catalog.CheckDefinition{TCP: "10.0.0.1:80", Observers: 2}}
	host := catalog.Node{Name: "host", Address: "10.0.0.1"}
	observer := catalog.Node{Name: "observer", Address: "10.0.0.2", Meta: map[string]string{catalog.MetaObserves: "10"}}

	s := newAtLevel(t, 10)
	apply(t, s,
		&command.Register{Node: observer, Checks: []*catalog.Check{health.NodeCheck("observer", health.Alive)}},
		&command.Register{Node: host, Own: true, Checks: []*catalog.Check{health.NodeCheck("host", health.Alive), observed}})
	apply(t, s,
		&command.Observe{Node: "host", CheckID: "tcp", Observer: "observer", Defined: s.Applied(), Status: catalog.Critical, Output: "refused"},
		&command.Deregister{Node: "host"},
		&command.Register{Node: host, Instance: &catalog.Instance{ID: "db", Name: "db", TagRules: []catalog.TagRule{{Tag: "primary", Exclusive: true}}}})

	if !s.Snapshot().Instance("host", "db").HasTag("primary") {
		t.Error("an instance without checks does not get a vacant tag, because a removed check of its node still counts")
	}
}
