//go:build linux

package main

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"muster/contrib/cluster/fleet"
)

func TestMean(t *testing.T) {
	a, b, c := &fleet.Agent{}, &fleet.Agent{}, &fleet.Agent{}
	costs := map[*fleet.Agent]cost{a: {1, 10, 5}, b: {3, 30, 7}, c: {100, 100, 100}}
	if got, want := mean(costs, []*fleet.Agent{a, b, c}, c), (cost{2, 20, 6}); got != want {
		t.Errorf("%v, want %v", got, want)
	}
}

func TestReport(t *testing.T) {
	one := &subject{label: "this tree", results: results{Client: cost{CPU: 0.08, Anon: 9.5}, Leader: cost{CPU: 0.4}}}
	other := &subject{label: "released", results: results{Client: cost{CPU: 1.05, Anon: 22}, Leader: cost{CPU: 2.5}}}
	var out strings.Builder
	if err := report(&out, options{json: filepath.Join(t.TempDir(), "figures")}, []*subject{one, other}); err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(out.String(), "\n")
	for _, want := range []string{"this tree released", "idle client, CPU % of a core <= 0.4 0.08 1.05", "idle client, RssAnon MiB <= 16 9.5 22", "idle leader, CPU % of a core <= 1.5 0.4 2.5"} {
		found := false
		for _, line := range lines {
			found = found || strings.HasSuffix(strings.Join(strings.Fields(line), " "), want)
		}
		if !found {
			t.Errorf("no line %q in\n%s", want, out.String())
		}
	}
	if strings.Contains(out.String(), "write keys") || strings.Contains(out.String(), "followers") {
		t.Error("the report shows a figure that was not measured")
	}
}

// A program that collapses keeps its column.
func TestFigures(t *testing.T) {
	f := figures{labels: []string{"a", "b"}}
	f.set("start", "", 0, "9 s")
	f.set("start", "", 1, "22 s")
	f.set("series", "3", 1, fmt.Sprint(countSeries("# HELP x\nx 1\n\ny{a=\"b\"} 2\n")))
	var out strings.Builder
	if err := f.print(&out); err != nil {
		t.Fatal(err)
	}
	if got, want := strings.Join(strings.Fields(out.String()), " "), "wanted a b start 9 s 22 s series 3 - 2"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}
