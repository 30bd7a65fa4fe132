package resolve_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/health"
	"muster/catalog/state"
	"muster/dns/dnstest"
	"muster/dns/resolve"
)

// withBrake returns a catalog with a passing instance of web on each of some nodes, and a brake at 50 %. edit changes the
// last instance.
func withBrake(t *testing.T, nodes string, edit func(*catalog.Instance)) *state.State {
	rows := state.New()
	mustApply(t, rows, &command.SetLevel{Level: catalog.Level})

	names := strings.Fields(nodes)
	for n, node := range names {
		i := &catalog.Instance{
			ID: "web", Name: "web", Port: 80, Weights: catalog.Weights{Passing: 10, Warning: 1}, Guard: &catalog.Guard{BrakePercent: 50},
		}
		if n == len(names)-1 {
			edit(i)
		}

		dnstest.Apply(t, rows, &command.Register{
			Node: catalog.Node{Name: node, Address: fmt.Sprint("10.0.0.", n+1)}, Instance: i,
			Checks: []*catalog.Check{{ID: "up", ServiceID: "web", Status: catalog.Passing}},
		})
	}
	return rows
}

// The canary has the weight 0, so it is in no answer while it counts as light.
func TestACanaryStaysWhileTheStableInstancesMayNotWork(t *testing.T) {
	late := func(node string) command.Command {
		return &command.SetStatus{Node: node, CheckID: "up", Status: catalog.Passing, Condition: health.Late}
	}
	failed := func(node string) command.Command {
		return &command.SetStatus{Node: node, CheckID: "up", Status: catalog.Critical}
	}

	for _, tc := range []struct {
		name, nodes string
		events      []command.Command
		want        string
	}{
		{"all is well", "a b canary", nil, "a b / canary"},
		{"a brake keeps them", "a b canary", []command.Command{failed("a"), failed("b")}, "a b canary"},
		{"they hang", "a b canary", []command.Command{late("a"), late("b")}, "a b canary"},
		{"they are out of reach", "far1 far2 far3 far4 canary", nil, "canary far1 far2 far3 far4"},
		{"one has failed, and is out", "a b canary", []command.Command{failed("a")}, "b / canary"},
	} {
		rows := withBrake(t, tc.nodes, func(i *catalog.Instance) { i.Weights.Passing = 0 })
		for _, event := range tc.events {
			mustApply(t, rows, event)
		}

		e := resolver(t, nil).Explain(question(t, "web.service.consul. A"), viewWithFarNodes(rows), rand.New(rand.NewPCG(1, 1)))
		if got := nodesByVerdict(e, resolve.NotDrawn); got != tc.want {
			t.Errorf("%s: got %q, want %q", tc.name, got, tc.want)
		}
	}
}

func TestFailedInstancesDoNotReplaceOneOnLoopback(t *testing.T) {
	rows := withBrake(t, "a b sidecar", func(i *catalog.Instance) { i.Address = "127.0.0.1" })
	statuses(t, rows, "a b critical")

	if got := loopbackVerdicts(t, resolve.View(dnstest.SourceOf(rows)), "web.service.consul. A"); got != "a b sidecar" {
		t.Errorf("got %q, want the healthy instance beside those that the brake keeps", got)
	}
}
