package leader

import (
	"slices"
	"testing"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
	"muster/consensus"
	"muster/consensus/gossip"
)

func TestLevelDuringUpgrade(t *testing.T) {
	server := func(id string, level int, status gossip.Status) gossip.Member {
		return gossip.Member{Name: id, ID: id, Server: true, Datacenter: "dc1", Level: level, Status: status}
	}
	old, current := 0, catalog.Level
	for _, tc := range []struct {
		name    string
		members []gossip.Member
		want    int
	}{
		{"all upgraded", []gossip.Member{server("a", current, gossip.Alive), server("b", current, gossip.Alive)}, current},
		{"one is old", []gossip.Member{server("a", current, gossip.Alive), server("b", old, gossip.Alive)}, old},
		{"one old and down", []gossip.Member{server("a", current, gossip.Alive), server("b", old, gossip.Failed)}, old},
		{"one upgraded and down", []gossip.Member{server("a", current, gossip.Alive), server("b", current, gossip.Failed)}, current},
		{"one not met yet", []gossip.Member{server("a", current, gossip.Alive)}, old},
		{"old client", []gossip.Member{server("a", current, gossip.Alive), server("b", current, gossip.Alive), {Name: "c", ID: "c", Datacenter: "dc1", Status: gossip.Alive}}, current},
		{"renamed, the dead name is old", []gossip.Member{server("a", current, gossip.Alive), server("b", current, gossip.Alive),
			{Name: "old-b", ID: "b", Server: true, Datacenter: "dc1", Status: gossip.Failed}}, current},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s := &clusterState{datacenter: "dc1", members: tc.members, servers: []consensus.Server{{ID: "a"}, {ID: "b"}}, catalog: state.New().Snapshot()}
			raised := slices.ContainsFunc(s.decide().commands, func(c command.Command) bool {
				set, ok := c.(*command.SetLevel)
				return ok && set.Level == tc.want
			})
			if got := s.commonLevel(); got != tc.want || raised != (tc.want > 0) {
				t.Errorf("level %d, raised %v, want %d", got, raised, tc.want)
			}
		})
	}
}

// A renamed agent's rows keep their old status, so they do not count until the agent has reported.
func TestRenamedWhileAway(t *testing.T) {
	s := (&scenario{nodes: []string{"c4 failed services"}, members: []string{"b4#c4", "c4 failed"}}).clusterState(t)
	d := s.decide()
	if got := d.words(); !slices.Contains(got, "register b4 back") {
		t.Errorf("the leader does %q", got)
	}
}
