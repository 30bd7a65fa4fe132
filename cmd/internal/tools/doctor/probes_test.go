package doctor

import (
	"strings"
	"testing"
	"time"

	"muster/catalog/api"
)

func TestProbesThatOvertaxTheirTargets(t *testing.T) {
	cheap := api.CheckStanding{CheckID: "cheap"}
	if found := evaluateStrain([]api.CheckStanding{cheap}); found != nil {
		t.Errorf("a cheap probe has the findings %v", found)
	}

	for strain, want := range map[string]string{
		"rate-limited": `for web. Exempt the path from the rate limit, or set an "interval"`,
		"slow":         `for web. Probe a cheaper path, or set an "interval"`,
	} {
		found := evaluateStrain([]api.CheckStanding{cheap, {CheckID: "web", Strain: strain}})
		if len(found) != 1 || found[0].Level != Warn || !strings.Contains(found[0].String(), want) {
			t.Errorf("%s: %v, want one warning with %q", strain, found, want)
		}
	}
}

func TestLateChecks(t *testing.T) {
	found := evaluateLateness([]api.CheckStanding{{CheckID: "db"}, {CheckID: "web", Late: true, LateCause: "relapse"}})
	if len(found) != 1 || found[0].Level != Warn || !strings.HasSuffix(found[0].Text, "checks: web is flaky") {
		t.Errorf("%v, want one warning about web", found)
	}
}

func TestUnprobedChecks(t *testing.T) {
	noon := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	web := api.CheckStanding{CheckID: "web"}
	cache := api.CheckStanding{CheckID: "cache", Unprobed: &api.Unprobed{Since: noon.Add(time.Minute), Why: "no files"}}
	db := api.CheckStanding{CheckID: "db", Unprobed: &api.Unprobed{Since: noon, Why: "no processes"}}

	for _, v := range []findingsCase{
		{"all are probed", evaluateUnprobed([]api.CheckStanding{web}), ""},
		{"two are not", evaluateUnprobed([]api.CheckStanding{cache, db, web}),
			"warn the agent cannot probe cache, db since 2026-03-01T12:00:00Z, so a dead instance would stay in DNS: no processes"},
	} {
		v.check(t)
	}
}

func TestChecksThatLearnNothingOfTheirInstance(t *testing.T) {
	noon := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	full := []api.CheckStanding{{CheckID: "db", Late: true, Unprobed: &api.Unprobed{Since: noon, Why: "full", TurnedAway: true}}}

	for _, v := range []findingsCase{
		{"a full database", evaluateTurnedAway(full),
			"warn a database turns away db since 2026-03-01T12:00:00Z, so the agent knows only that it runs: full"},
		{"it gets no advice on the agent's limits", evaluateUnprobed(full), ""},
		{"nor on slowness", evaluateLateness(full), ""},
		{"no stray check", evaluateStray(""), ""},
		{"a copied file", evaluateStray("db probes 10.0.0.2:6379"),
			"warn checks probe another instance of their service, so their own stays in DNS when it dies: db probes 10.0.0.2:6379"},
	} {
		v.check(t)
	}
}
