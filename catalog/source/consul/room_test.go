package consul

import (
	"strings"
	"testing"

	"muster/catalog"
	"muster/catalog/command"
)

func TestCopyWithoutRoomKeepsItsHealth(t *testing.T) {
	node := catalog.Node{Name: "h", Address: "10.0.0.1"}
	long := strings.Repeat("x", 20_000)
	register := func(id, tag string, checks ...*catalog.Check) *command.Register {
		return &command.Register{Node: node, Instance: &catalog.Instance{ID: id, Name: "web", Tags: []string{tag}}, Checks: checks}
	}
	check := func(id string, status catalog.Status, notes string) *catalog.Check {
		return &catalog.Check{ID: id, ServiceID: "web", Status: status, Notes: notes}
	}

	tests := []struct {
		name   string
		change *command.Register
		want   string // the status of the copy of web
	}{
		{"its tags grow while it fails", register("web", long, check("up", catalog.Critical, "")), "critical"},
		{"its tags grow, and a small check is new", register("web", long, check("new", catalog.Warning, "")), "warning"},
		{"its check grows while it fails", register("web", "", check("up", catalog.Critical, long)), "critical"},
		{"a large new check passes", register("web", "", check("new", catalog.Passing, long)), "passing"},
		{"a large new check fails", register("web", "", check("new", catalog.Critical, long)), "removed"},
		{"another instance is new", register("other", long), "passing"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			muster := newTable(t)
			muster.apply(&command.SetRoom{Bytes: 1})
			muster.apply(register("web", "", check("up", catalog.Passing, "")))

			side := &musterSide{applyTo{muster}, muster.state.Snapshot}
			if err := side.apply(t.Context(), []Change{{Register: tt.change}}); catalog.CodeOf(err) != catalog.Full {
				t.Errorf("the sync reports %v, want the lack of room", err)
			}

			got := "removed"
			if snap := muster.state.Snapshot(); snap.HasService("web") {
				got = string(catalog.Worst(snap.ChecksOfInstance("h", "web")))
			}
			if got != tt.want {
				t.Errorf("the copy is %s, want %s", got, tt.want)
			}
		})
	}
}

func TestCutOutputIsCurrent(t *testing.T) {
	want := &catalog.Check{Output: strings.Repeat("x", 4000)}
	if !sameCheck(want, &catalog.Check{Output: catalog.CutText(want.Output)}) {
		t.Error("the sync would send the whole output in every round")
	}
}
