package state

import (
	"testing"

	"muster/catalog"
	"muster/catalog/command"
)

func TestOnlyTheCopyOfAnAgentYieldsItsName(t *testing.T) {
	copied := map[string]string{catalog.MetaCopy: "consul"}
	agent := []*catalog.Check{{ID: catalog.CopiedSerfHealth, Status: catalog.Passing}}
	for name, c := range map[string]struct {
		level    int
		meta     map[string]string
		checks   []*catalog.Check
		reserved bool
	}{
		"the copy of an agent":         {catalog.Level, copied, agent, false},
		"while older servers remain":   {catalog.LevelHosts - 1, copied, agent, true},
		"the copy of an external node": {catalog.Level, copied, nil, true},
		"a node of muster":             {catalog.Level, nil, agent, true},
	} {
		s := New()
		for i, change := range []command.Command{
			&command.SetLevel{Level: c.level, Lineage: catalog.Lineage{1}},
			&command.Register{Node: catalog.Node{ID: catalog.CopyID("h1"), Name: "h1", Address: "10.0.0.1", Meta: c.meta}, Checks: c.checks},
		} {
			if _, err := s.Apply(uint64(i+1), change); err != nil {
				t.Fatal(err)
			}
		}
		if got := tablesOf(s.Snapshot()).reservesName("H1"); got != c.reserved {
			t.Errorf("%s: reserved is %t", name, got)
		}
	}
}
