package state

import (
	"strings"
	"testing"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/health"
)

// selectionState has rows whose order in the secondary indexes differs from their order by name.
func selectionState(t *testing.T) *State {
	web := &catalog.Instance{ID: "web", Name: "web"}
	withAgent := func(node string, is catalog.Condition) *command.Register {
		return &command.Register{Node: catalog.Node{Name: node, Address: "10.0.0.3"}, Checks: []*catalog.Check{health.NodeCheck(node, is)}}
	}

	s := newAtLevel(t, 10)
	apply(t, s,
		&command.Register{Node: catalog.Node{Name: "K8s-b", Address: "10.0.0.1"}, Instance: web, Checks: []*catalog.Check{
			{ID: "a", ServiceID: "web", Status: catalog.Critical},
			{ID: "b", Status: catalog.Critical},
			{ID: "c", Status: catalog.Warning},
			{ID: "d", Status: catalog.Passing},
		}},
		&command.Register{Node: catalog.Node{Name: "k8s-a", Address: "10.0.0.2"}},
		withAgent("k8s", health.Dead),
		withAgent("left", health.Alive),
		withAgent("up", health.Alive),
		&command.Deregister{Node: "left", CheckID: catalog.SerfHealth},
	)
	return s
}

func TestChecksInAStatusAreSortedByNodeAndID(t *testing.T) {
	snap := selectionState(t).Snapshot()
	for status, want := range map[catalog.Status]string{
		catalog.Critical: "k8s/serfHealth K8s-b/a K8s-b/b",
		catalog.Warning:  "K8s-b/c",
		catalog.Passing:  "K8s-b/d up/serfHealth",
		"any":            "k8s/serfHealth K8s-b/a K8s-b/b K8s-b/c K8s-b/d up/serfHealth",
		"unknown":        "",
	} {
		checks, _ := snap.ChecksIn(status)

		var names []string
		for _, c := range checks {
			names = append(names, c.Node+"/"+c.ID)
		}
		if got := strings.Join(names, " "); got != want {
			t.Errorf("%s: got %q, want %q", status, got, want)
		}
	}
}

func TestSelectionsOfNodes(t *testing.T) {
	snap := selectionState(t).Snapshot()
	for name, c := range map[string]struct {
		nodes []*catalog.Node
		want  string
	}{
		"with an agent, also a dead one": {snap.NodesWithAgent(), "k8s up"},
		"with a prefix in any case":      {snap.NodesWithPrefix("k8s-"), "k8s-a K8s-b"},
		"with a prefix that none has":    {snap.NodesWithPrefix("db"), ""},
	} {
		var names []string
		for _, n := range c.nodes {
			names = append(names, n.Name)
		}
		if got := strings.Join(names, " "); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
