package state

import (
	"bytes"
	"testing"

	"muster/catalog"
	"muster/catalog/command"
)

// TestNodeRename: from level 1 on, a renamed node keeps what is on it. Before that its agent registers it again.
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
