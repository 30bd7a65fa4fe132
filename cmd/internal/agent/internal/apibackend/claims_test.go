package apibackend

import (
	"fmt"
	"slices"
	"testing"

	"muster/catalog"
	"muster/catalog/command"
)

func TestContestedClaims(t *testing.T) {
	exclusive := func() *catalog.Instance {
		return &catalog.Instance{ID: "db", Name: "db", TagRules: []catalog.TagRule{{Tag: "primary", Exclusive: true}}}
	}
	fail := func(node string) command.Command {
		check := &catalog.Check{Node: node, ID: "up", Name: "up", Status: catalog.Critical}
		return &command.Register{Node: catalog.Node{Name: node, Address: "10.0.0.1"}, Checks: []*catalog.Check{check}}
	}

	for name, c := range map[string]struct {
		commands []command.Command
		want     []string
	}{
		"a holder alone is no exception": {
			commands: []command.Command{registerOn("a", exclusive())},
		},
		"each rival follows the holder": {
			commands: []command.Command{registerOn("b", exclusive()), registerOn("a", exclusive()), registerOn("c", exclusive())},
			want:     []string{"b holder", "a rival", "c rival"},
		},
		"a failed instance is no rival": {
			commands: []command.Command{registerOn("a", exclusive()), registerOn("b", exclusive()), fail("b")},
		},
		"single_primary keeps out a rival that was never a replica": {
			commands: []command.Command{registerOn("a", singlePrimary()), registerOn("b", singlePrimary())},
			want:     []string{"a holder", "b kept-out"},
		},
		"it stays out when the holder is gone": {
			commands: []command.Command{
				registerOn("a", singlePrimary()), registerOn("b", singlePrimary()), &command.Deregister{Node: "a"},
			},
			want: []string{"b kept-out"},
		},
		"a failed instance is not reported as kept out": {
			commands: []command.Command{registerOn("a", singlePrimary()), registerOn("b", singlePrimary()), fail("b")},
		},
	} {
		snap := applyAll(t, slices.Insert(c.commands, 0, command.Command(&command.SetLevel{Level: catalog.Level}))...)

		var got []string
		for _, claim := range contestedClaims(snap) {
			got = append(got, fmt.Sprint(claim.Node, " ", claim.Standing))
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
