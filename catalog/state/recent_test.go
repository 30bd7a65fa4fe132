package state

import (
	"fmt"
	"slices"
	"testing"

	"muster/catalog"
	"muster/catalog/command"
)

// TestChangedInstances: after the first question, every write that may change an entry of a service is named, until too many others followed.
func TestChangedInstances(t *testing.T) {
	s := New()
	instance := func(node, id, service string) *command.Register {
		return &command.Register{
			Node: catalog.Node{Name: node, Address: "10.0.0.1"}, Instance: &catalog.Instance{ID: id, Name: service, Weights: catalog.DefaultWeights},
			Checks: []*catalog.Check{{ID: "c-" + id, ServiceID: id, Status: catalog.Passing}},
		}
	}
	apply(t, s, instance("n1", "a", "web"), instance("n1", "b", "web"), instance("n2", "c", "web"), instance("n2", "d", "db"))
	if _, ok := s.Snapshot().ChangedInstances("web", s.Snapshot().Version(), 100); ok {
		t.Error("changes are known that nobody wanted to know")
	}
	apply(t, s, &command.SetStatus{Node: "n1", CheckID: "c-a", Status: catalog.Warning})
	for _, tt := range []struct {
		change command.Command
		want   []string
	}{
		{&command.SetKey{Key: []byte("k")}, nil},
		{&command.SetStatus{Node: "n1", CheckID: "c-a", Status: catalog.Critical}, []string{"n1/a"}},
		{&command.Deregister{Node: "n1", CheckID: "c-a"}, []string{"n1/a"}},
		{&command.Deregister{Node: "n2", ServiceID: "c"}, []string{"n2/c"}},
		{instance("n3", "e", "web"), []string{"n3/e"}},
		{instance("n3", "e", "db"), []string{"n3/e"}}, // no longer one of the service
		{&command.Register{Node: catalog.Node{Name: "n1", Address: "10.0.0.9"}}, []string{"n1/a", "n1/b"}},
		{&command.Register{Node: catalog.Node{Name: "n1"}, SkipNodeUpdate: true, Checks: []*catalog.Check{{ID: "node", Status: catalog.Critical}}}, []string{"n1/a", "n1/b"}},
		{&command.Deregister{Node: "n1"}, []string{"n1/a", "n1/b"}},
	} {
		before := s.Snapshot().Version()
		apply(t, s, tt.change)
		names, ok := s.Snapshot().ChangedInstances("web", before, 100)
		var got []string
		for _, n := range names {
			got = append(got, n.Node+"/"+n.ServiceID)
		}
		slices.Sort(got)
		if !ok || !slices.Equal(got, tt.want) {
			t.Errorf("%+v: %v, %t, want %v", tt.change, got, ok, tt.want)
		}
	}
	before := s.Snapshot().Version()
	for i := range 2*minRecentRows + 1 {
		apply(t, s, &command.Register{Node: catalog.Node{Name: fmt.Sprint("m", i), Address: "10.0.0.1"}})
	}
	if _, ok := s.Snapshot().ChangedInstances("web", before, 1<<20); ok {
		t.Error("nothing is missing after more changes than are kept")
	}
}
