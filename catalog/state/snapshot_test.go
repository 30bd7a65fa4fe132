package state

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"testing"

	"muster/catalog"
	"muster/catalog/command"
)

func TestServiceNames(t *testing.T) {
	s := New()
	register := func(node, id, name string) {
		t.Helper()
		if _, err := s.Apply(s.Applied()+1, &command.Register{Node: catalog.Node{Name: node, Address: "10.0.0.1"}, Instance: &catalog.Instance{ID: id, Name: name}}); err != nil {
			t.Fatal(err)
		}
	}
	if names, _ := s.Snapshot().ServiceNames(9); len(names) != 0 {
		t.Errorf("an empty catalog has %q", names)
	}
	for _, name := range []string{"web", "Web", "web-1", "web1", "we", "web_x", "A", "zz"} {
		register("n1", name, name)
		register("n2", name, name)
	}
	want := []string{"A", "we", "Web", "web-1", "web1", "web_x", "zz"}
	names, queryIndex := s.Snapshot().ServiceNames(100)
	if !slices.Equal(names, want) {
		t.Errorf("names are %q, want %q", names, want)
	}
	if names, _ := s.Snapshot().ServiceNames(3); !slices.Equal(names, want[:3]) {
		t.Errorf("the first three are %q", names)
	}
	register("n1", "late", "late")
	select {
	case <-queryIndex.Changed:
	default:
		t.Error("a new service did not move the mark")
	}
}

func TestEntryOf(t *testing.T) {
	s := New()
	for i, c := range []command.Command{
		&command.Register{Node: catalog.Node{Name: "n", Address: "10.0.0.1"}, Checks: []*catalog.Check{{ID: "alive", Status: catalog.Passing}}},
		&command.Register{Node: catalog.Node{Name: "n"}, SkipNodeUpdate: true, Instance: &catalog.Instance{ID: "a", Name: "web"}, Checks: []*catalog.Check{{ID: "up", ServiceID: "a", Status: catalog.Warning}}},
		&command.Register{Node: catalog.Node{Name: "n"}, SkipNodeUpdate: true, Instance: &catalog.Instance{ID: "b", Name: "web"}, Checks: []*catalog.Check{{ID: "down", ServiceID: "b", Status: catalog.Critical}}},
	} {
		if _, err := s.Apply(uint64(i+1), c); err != nil {
			t.Fatal(err)
		}
	}
	snap := s.Snapshot()
	for i, want := range snap.Entries("web") {
		got := snap.EntryOf(want.Instance)
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%d: %+v, want %+v", i, got, want)
		}
	}
}

// From level 1 on, a renamed node keeps its rows. Before that, its agent registers them again.
func TestNodeRename(t *testing.T) {
	for level, keeps := range []bool{false, true} {
		s := newScript(t, &command.Register{Node: catalog.Node{Name: "old", ID: "a", Address: "10.0.0.1"}, Checks: []*catalog.Check{{ID: catalog.SerfHealth, Status: catalog.Passing}},
			Instance: &catalog.Instance{ID: "w", Name: "web"}})
		if level > 0 {
			s.do(&command.SetLevel{Level: level})
		}
		s.do(&command.Register{Node: catalog.Node{Name: "old"}, SkipNodeUpdate: true, Checks: []*catalog.Check{{ID: "c", ServiceID: "w", Status: catalog.Warning}}})
		s.do(session("s", func(s *catalog.Session) {
			s.Node, s.NodeChecks, s.ServiceChecks = "old", []string{catalog.SerfHealth}, []string{"c"}
		}))
		s.do(lock("k", "s"))
		follows := &follower{source: s.state, follower: New(), changes: s.state.Changes()}
		follows.catchUp(t)
		s.do(&command.Register{Node: catalog.Node{Name: "new", ID: "A", Address: "10.0.0.1"}})

		snap := s.state.Snapshot()
		if n := snap.NodeByID("a"); snap.Node("old") != nil || n == nil || n.Name != "new" {
			t.Errorf("level %d: node id a is %v, and the old name is %v", level, n, snap.Node("old"))
		}
		c := snap.Check("new", "c")
		if got := snap.HasService("web") && c != nil && c.Status == catalog.Warning && c.ServiceName == "web" && snap.Check("new", catalog.SerfHealth) != nil; got != keeps {
			t.Errorf("level %d: keeps its service: %v, want %v", level, got, keeps)
		}
		held := s.pair("k").Session == "s"
		if on, _ := snap.SessionsOn("new"); held != keeps || (len(on) == 1) != keeps {
			t.Errorf("level %d: keeps its lock: %v, want %v; sessions %v", level, held, keeps, on)
		}
		if on, _ := snap.SessionsOn("old"); len(on) > 0 || len(snap.InstancesOn("old")) > 0 {
			t.Errorf("level %d: the old name still has rows", level)
		}
		follows.catchUp(t)
		if got, want := discovery(t, follows.follower.Snapshot()), discovery(t, snap); !bytes.Equal(got, want) {
			t.Errorf("level %d: a copy that followed is\n%q, want\n%q", level, got, want)
		}
	}
}

// After the first call, every write that may change a service's entry is named, until too many others follow.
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
		t.Error("changes were tracked without a request")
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
		{instance("n3", "e", "db"), []string{"n3/e"}}, // no longer part of the service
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
