package catalog

import (
	"bytes"
	"testing"
)

// TestNodeRename: from level 1 on, a renamed node keeps what is on it. Before that its agent registers it again.
func TestNodeRename(t *testing.T) {
	for level, keeps := range []bool{false, true} {
		s := newScript(t, &Register{Node: Node{Name: "old", ID: "a", Address: "10.0.0.1"}, Checks: []*Check{{ID: SerfHealth, Status: Passing}},
			Instance: &Instance{ID: "w", Name: "web"}})
		if level > 0 {
			s.do(&SetLevel{Level: level})
		}
		s.do(&Register{Node: Node{Name: "old"}, SkipNodeUpdate: true, Checks: []*Check{{ID: "c", ServiceID: "w", Status: Warning}}})
		s.do(session("s", func(s *Session) { s.Node, s.NodeChecks, s.ServiceChecks = "old", []string{SerfHealth}, []string{"c"} }))
		s.do(lock("k", "s"))
		follows := &follower{source: s.state, follower: New(), changes: s.state.Changes()}
		follows.catchUp(t)
		s.do(&Register{Node: Node{Name: "new", ID: "A", Address: "10.0.0.1"}})

		snap := s.state.Snapshot()
		if n := snap.NodeByID("a"); snap.Node("old") != nil || n == nil || n.Name != "new" {
			t.Errorf("level %d: node id a is %v, and the old name is %v", level, n, snap.Node("old"))
		}
		c := snap.Check("new", "c")
		if got := snap.HasService("web") && c != nil && c.Status == Warning && c.ServiceName == "web" && snap.Check("new", SerfHealth) != nil; got != keeps {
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
