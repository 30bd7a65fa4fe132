package state

import (
	"fmt"
	"testing"

	"muster/catalog"
	"muster/catalog/command"
)

func TestNewNodeID(t *testing.T) {
	agent := func(s catalog.Status) []*catalog.Check { return []*catalog.Check{{ID: catalog.SerfHealth, Status: s}} }
	copied := map[string]string{catalog.MetaCopy: "consul"}
	const unchanged = "id a, 1 instances, lock s"
	for _, c := range []struct {
		name     string
		level    int
		old, now command.Register
		code     catalog.Code
		want     string
	}{
		{name: "external", level: 4, want: "id b, 1 instances, lock s"},
		{name: "dead agent", level: 4, old: command.Register{Checks: agent(catalog.Critical)}, want: "id b, 0 instances, lock "},
		{name: "live agent", level: 4, old: command.Register{Checks: agent(catalog.Passing)}, code: catalog.Conflict, want: unchanged},
		{name: "during an upgrade", level: 3, code: catalog.Conflict, want: unchanged},
		{name: "over a copy", level: 4, old: command.Register{Node: catalog.Node{Meta: copied}}, code: catalog.Conflict, want: unchanged},
		{name: "as a copy", level: 4, now: command.Register{Node: catalog.Node{Meta: copied}}, code: catalog.Conflict, want: unchanged},
		{name: "with a bad check", level: 4, now: command.Register{Checks: agent("fine")}, code: catalog.Invalid, want: unchanged},
	} {
		t.Run(c.name, func(t *testing.T) {
			c.old.Node.Name, c.old.Node.Address, c.old.Node.ID, c.old.Instance = "n1", "10.0.0.1", "a", &catalog.Instance{ID: "db", Name: "db"}
			c.now.Node.Name, c.now.Node.Address, c.now.Node.ID = "n1", "10.0.0.2", "b"
			s := newScript(t, &command.SetLevel{Level: c.level}, &c.old,
				&command.CreateSession{Session: catalog.Session{ID: "s", Node: "n1", Behavior: catalog.ReleaseKeys}}, lock("k", "s"))
			_, err := s.try(&c.now)
			snap := s.state.Snapshot()
			if got := fmt.Sprintf("id %s, %d instances, lock %s", snap.Node("n1").ID, len(snap.InstancesOn("n1")), s.pair("k").Session); got != c.want || catalog.CodeOf(err) != c.code {
				t.Errorf("%s, error %v; want %s, code %q", got, err, c.want, c.code)
			}
			if session, _ := snap.Session("s"); (session != nil) != (s.pair("k").Session != "") {
				t.Errorf("the session is %v, unlike its lock", session)
			}
		})
	}
}
