package services

import (
	"strings"
	"testing"

	"muster/catalog/api"
	"muster/catalog/health"
)

func TestWhyTellsFlakyFromSlow(t *testing.T) {
	for _, c := range []struct{ name, cause, output, want string }{
		{"a slow check", "slow", "200 OK", "but slow\n    Its latest probe takes over twice as long as usual."},
		{"a flaky check", "relapse", health.FlakyOutput("503"), "but flaky\n    Its failures keep returning."},
		{"its last failure", "relapse", health.FlakyOutput("503"), "succeed.\n    The last failure:\n      503\n"},
		{"a silent node", "silent-node", "n2 does not answer", "but its Kubernetes node may be down\n    n2 does not answer\n"},
		{"an agent of 0.4.0", "", "", "but slow or flaky\n"},
	} {
		check := api.ExplainedCheck{Late: true, LateCause: c.cause, Output: c.output}

		var out strings.Builder
		printChecks(&out, &api.ExplainedInstance{Late: true, Checks: []api.ExplainedCheck{check}}, true)
		if !strings.Contains(out.String(), c.want) {
			t.Errorf("%s: %q lacks %q", c.name, out.String(), c.want)
		}
		if strings.Contains(out.String(), "relapse") {
			t.Errorf("%s: %q shows the prefix for 0.5.0", c.name, out.String())
		}
	}
}

func TestWhyNamesUnprobedChecks(t *testing.T) {
	unprobed := &api.Unprobed{Since: noon, Why: "fork/exec /bin/check: resource temporarily unavailable"}
	check := api.ExplainedCheck{CheckID: "db", Type: "script", Status: "passing", Unprobed: unprobed}
	instance := &api.ExplainedInstance{
		ID: "db", Node: "n1", In: true,
		Checks:    []api.ExplainedCheck{check},
		TagChecks: []api.ExplainedTagCheck{{Tag: "primary", Check: check}},
	}

	var out strings.Builder
	printChecks(&out, instance, false)
	printTagChecks(&out, instance, false)

	want := `
db on n1: check "db" (script) is passing, but its agent cannot probe it
    not probed since 2026-03-01T12:00:00+01:00: fork/exec /bin/check: resource temporarily unavailable

db on n1: the check of the tag "primary" is passing
    not probed since 2026-03-01T12:00:00+01:00: fork/exec /bin/check: resource temporarily unavailable
`
	if out.String() != want {
		t.Errorf("got:%s\nwant:%s", &out, want)
	}
}

func TestWhyGivesTheMessageOfAFullDatabase(t *testing.T) {
	check := api.ExplainedCheck{
		CheckID: "db", Type: "mysql", Status: "passing", Late: true, LateCause: "slow",
		Unprobed: &api.Unprobed{Since: noon, Why: "Too many connections", TurnedAway: true},
	}

	var out strings.Builder
	printChecks(&out, &api.ExplainedInstance{ID: "db", Node: "n1", In: true, Late: true, Checks: []api.ExplainedCheck{check}}, false)

	want := `
db on n1: check "db" (mysql) is passing, and stays so while the database turns it away
    turned away since 2026-03-01T12:00:00+01:00: Too many connections
`
	if out.String() != want {
		t.Errorf("got:%s\nwant:%s", &out, want)
	}
}

// An agent on another host knows only the rows of the catalog.
func TestWhyOnAnotherHost(t *testing.T) {
	refused := api.ExplainedCheck{
		CheckID: "db", Type: "mysql", Status: "passing", Late: true, LateCause: "slow",
		Output: health.TurnedAwayOutput("Too many connections"),
	}
	dead := api.ExplainedCheck{CheckID: "db", Type: "mysql", Status: "critical", Against: true, Output: "connection refused"}

	for name, c := range map[string]struct {
		instance api.ExplainedInstance
		want     string
	}{
		"a full database": {
			api.ExplainedInstance{In: true, Late: true, Checks: []api.ExplainedCheck{refused}},
			"\ndb on n1: check \"db\" (mysql) is passing, and stays so while the database turns it away\n    Too many connections\n",
		},
		"a dead primary": {
			api.ExplainedInstance{Verdict: "lacks-tag", Status: "critical", HasTagRule: true, Checks: []api.ExplainedCheck{dead}},
			"\ndb on n1: check \"db\" (mysql) is critical\n    connection refused\n",
		},
		"a dead instance that never has the tag": {
			api.ExplainedInstance{Verdict: "lacks-tag", Status: "critical", Checks: []api.ExplainedCheck{dead}}, "",
		},
	} {
		c.instance.ID = "db"
		c.instance.Node = "n1"

		var out strings.Builder
		printChecks(&out, &c.instance, false)
		if out.String() != c.want {
			t.Errorf("%s: got:%s\nwant:%s", name, &out, c.want)
		}
	}
}

func TestWhyNamesAHostOutOfReach(t *testing.T) {
	for name, c := range map[string]api.ExplainedInstance{
		"it is left out": {OutOfReach: true, Why: "cannot reach its host"},
		"it stays":       {OutOfReach: true, Why: "cannot reach its host", In: true},
	} {
		if got := whyText(&c); got != c.Why {
			t.Errorf("%s: the column has %q, want %q", name, got, c.Why)
		}
	}
}
