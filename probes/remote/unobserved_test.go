package remote

import (
	"strings"
	"testing"

	"muster/catalog"
	"muster/catalog/command"
)

// registers returns a step that registers the check "up" of the node "ext", after a change.
func registers(change func(*catalog.Check)) func(*testCluster) {
	return func(b *testCluster) {
		row := externalRow("ext", catalog.CheckDefinition{})
		row.Node.Meta = map[string]string{catalog.MetaExternalNode: "true"}
		change(row.Checks[0])
		b.do(b.t, row)
	}
}

func applies(c func() command.Command) func(*testCluster) {
	return func(b *testCluster) { b.do(b.t, c()) }
}

func withCapacity(limit string) command.Command {
	row := agentRow("a", catalog.Passing)
	row.Node.Meta[catalog.MetaObserves] = limit
	return row
}

func esmRow(health catalog.Status) command.Command {
	row := agentRow("monitor", health)
	row.Node.Meta = nil
	row.Instance = &catalog.Instance{ID: esmService, Name: esmService}
	return row
}

// coverageSteps are the words of the stories below. The agent "a" is the only one that probes. The agent
// "b" only has a row, so it can be assigned a check, and never reports.
var coverageSteps = map[string]func(*testCluster){
	"register":      registers(func(*catalog.Check) {}),
	"write":         registers(func(c *catalog.Check) { c.Output = "from a program" }),
	"no-definition": registers(func(c *catalog.Check) { c.Definition = nil }),
	"want-two":      registers(func(c *catalog.Check) { c.Definition.Observers = 2 }),
	"script":        registers(func(c *catalog.Check) { c.Definition.Foreign = &catalog.ForeignCheck{Why: "a script"} }),

	"enable":    applies(func() command.Command { return withCapacity("1") }),
	"enable-b":  applies(func() command.Command { return agentRow("b", catalog.Passing) }),
	"disable":   applies(func() command.Command { return withCapacity("0") }),
	"fail":      applies(func() command.Command { return agentRow("a", catalog.Critical) }),
	"leave":     applies(func() command.Command { return &command.Deregister{Node: "a"} }),
	"another":   applies(func() command.Command { return externalRow("earlier", catalog.CheckDefinition{}) }),
	"own-agent": applies(func() command.Command { return agentRow("ext", catalog.Passing) }),
	"esm":       applies(func() command.Command { return esmRow(catalog.Passing) }),
	"dead-esm":  applies(func() command.Command { return esmRow(catalog.Critical) }),

	"probe":   func(b *testCluster) { b.report("a", "ext", catalog.Passing) },
	"abstain": func(b *testCluster) { b.by["a"].ReportInconclusive(b.probers["a"].watched()[0], "not allowed") },
	"restart": func(b *testCluster) {
		b.stop["judge"]()
		b.start("judge")
	},
}

func TestUnobserved(t *testing.T) {
	const off = "no living agent has external_probes.enabled"

	for _, row := range []struct {
		name, story string
		why         string // empty: nothing is said
		certain     bool
	}{
		{"no agent is enabled", "register", off, true},
		{"the last observer fails", "enable register probe fail", off, true},
		{"it leaves", "enable register probe leave", off, true},
		{"it is turned off", "enable register probe disable", off, true},
		{"a later assignment remembers that", "enable register probe leave another", off, true},
		{"it is full", "enable another register", "all probing agents have reached external_probes.max_targets", true},
		{"it abstains", "enable register abstain", "each of its observers abstains: not allowed", true},
		{"no agent can run it", "enable script", "agents cannot run its definition: a script", true},
		{"consul-esm is dead", "dead-esm register", off, true},

		{"the output came with the registration", "write", off, false},
		{"the output is older than this agent", "enable register probe leave restart", off, false},

		{"an agent probes", "enable register probe", "", false},
		{"its first probe is due", "register enable", "", false},
		{"one abstains, and the other's first probe is due", "enable enable-b want-two abstain", "", false},
		{"it returns", "enable register probe fail enable", "", false},
		{"there is no definition", "no-definition", "", false},
		{"the node has an agent", "register own-agent", "", false},
		{"a program writes the output", "register write another", "", false},
		{"a program takes over", "enable register probe leave write", "", false},
		{"consul-esm has not written yet", "esm register", "", false},
	} {
		t.Run(row.name, func(t *testing.T) {
			inBubble(t, nil, func(b *testCluster) {
				b.start("a")
				b.start("judge")
				for step := range strings.FieldsSeq(row.story) {
					coverageSteps[step](b)
					b.wait()
				}

				snap := b.state.Snapshot()
				got, is := b.by["judge"].Unobserved(snap, snap.Check("ext", "up"))
				if is != (row.why != "") || got.Why != row.why || got.Certain != row.certain {
					b.t.Errorf("the reason is %q, certain: %t; want %q, %t", got.Why, got.Certain, row.why, row.certain)
				}

				listed := false
				for _, found := range b.by["judge"].AllUnobserved(snap) {
					listed = listed || found.Check.Node == "ext"
				}
				if listed != row.certain {
					b.t.Errorf("it counts for the alert: %t, want %t", listed, row.certain)
				}
			})
		})
	}
}
