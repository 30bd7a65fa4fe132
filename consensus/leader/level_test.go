package leader

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/health"
	"muster/catalog/state"
	"muster/consensus/gossip"
	"muster/consensus/liveness"
)

func TestRowsOfAMemberThatGoesBack(t *testing.T) {
	const whole = "db [v1 primary] rules=1 limit=2"
	for _, c := range []struct {
		member string
		level  int
		want   string
	}{
		{"c4", catalog.Level, whole},
		{"c4", 5, whole},
		{"c4", 4, "db [v1] rules=0 limit=0"},
		{"c4 failed", 4, whole},
		{"s4 server", catalog.Level, "consul [] rules=0 limit=0, " + whole},
		{"s4 server", 5, whole},
	} {
		m, rows := member(t, c.member, time.Now()), state.New()
		m.Level = c.level
		commit := func(commands ...command.Command) {
			rows.ApplyAll([]state.LogEntry{{Index: rows.Applied() + 1, Command: &command.Batch{Commands: commands}}})
		}
		decide := func() []command.Command {
			s := &clusterState{
				datacenter: "dc1", catalog: rows.Snapshot(), members: []gossip.Member{m},
				verdicts: map[string]liveness.Verdict{m.Name: {State: liveness.Alive}},
			}
			return s.decide().commands
		}
		db := &catalog.Instance{
			ID: "db", Name: "db", Tags: []string{"v1"}, DNS: &catalog.InstanceDNS{AddressLimit: 2},
			TagRules: []catalog.TagRule{{Tag: "primary", Exclusive: true}},
		}
		commit(&command.SetLevel{Level: catalog.Level, Lineage: catalog.Lineage{1}},
			registration(&m, "dc1", "", health.Alive, nil),
			&command.Register{Node: memberNode(&m, "dc1"), Instance: db})
		commit(decide()...)
		var lines []string
		for _, i := range rows.Snapshot().InstancesOn(m.Name) {
			lines = append(lines, fmt.Sprintf("%s %v rules=%d limit=%d", i.ID, i.Tags, len(i.TagRules), i.AddressLimit()))
		}
		if got, more := strings.Join(lines, ", "), decide(); got != c.want || len(more) > 0 {
			t.Errorf("%s at level %d has %q, want %q; %d commands follow", c.member, c.level, got, c.want, len(more))
		}
	}
}
