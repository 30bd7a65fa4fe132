package doctor

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"muster/catalog/api"
)

func TestUncommitted(t *testing.T) {
	if got := evaluateUncommitted("", ""); len(got) > 0 {
		t.Errorf("findings without a reason: %v", got)
	}
	got := fmt.Sprint(evaluateUncommitted("3", "12s"))
	if !strings.Contains(got, "lists them as healthy: 3") || !strings.Contains(got, "failed no node for 12s") {
		t.Errorf("findings: %s", got)
	}
}

func TestEvaluateCatalog(t *testing.T) {
	for _, v := range []findingsCase{
		{"server", catalogFacts{ready: true, index: "9", age: "12ms"}.evaluate(), "ok index 9, current 12ms ago"},
		{"client", catalogFacts{ready: true, index: "9", age: "12ms", server: "10.0.0.1:8300"}.evaluate(), "ok index 9, current 12ms ago, updated by 10.0.0.1:8300"},
		{"empty", catalogFacts{age: "0s"}.evaluate(), "FAIL not loaded yet: DNS answers SERVFAIL"},
		{"kept", catalogFacts{ready: true, index: "9", age: "1h0m0s", fromDisk: true}.evaluate(),
			"warn answers come from the copy on disk, index 9: no server has updated this client since it started"},
		{"cut off", catalogFacts{ready: true, index: "9", age: "31.2s"}.evaluate(), "warn index 9, last current 31s ago: answers are stale"},
	} {
		v.check(t)
	}
}

func TestEvaluateChecks(t *testing.T) {
	for _, v := range []findingsCase{
		{"none", evaluateHealthChecks(0, 0, ""), "ok the agent runs none"},
		{"only of tags", evaluateHealthChecks(0, 0, "1"), "ok the agent runs only checks of tags: 1"},
		{"well", evaluateHealthChecks(0, 3, ""), "ok 0 of 3 are critical"},
		{"some", evaluateHealthChecks(2, 3, ""), "warn 2 of 3 are critical"},
		{"the only one", evaluateHealthChecks(1, 1, ""), "warn 1 of 1 are critical"},
		{"all", evaluateHealthChecks(3, 3, ""), "FAIL 3 of 3 are critical: DNS returns none of this agent's instances"},
	} {
		v.check(t)
	}
}

func TestEvaluateServices(t *testing.T) {
	for _, v := range []findingsCase{
		{"mistyped", evaluateServices(map[string]api.AgentService{"web": {Address: "10.0.0.256"}, "db": {Address: "010.0.0.1"}, "ok": {Address: "10.0.0.1"}, "name": {Address: "db7"}}),
			"FAIL DNS leaves out services with a mistyped address: db (010.0.0.1), web (10.0.0.256)"},
	} {
		v.check(t)
	}
	if found := evaluateServices(map[string]api.AgentService{"a": {}, "ok": {Address: "10.0.0.1"}}); found != nil {
		t.Errorf("found %v", found)
	}
}

func TestEvaluateHoldsAndConflicts(t *testing.T) {
	const conflict = `b/db has "primary" of db, and a/db claims it too`
	for _, v := range []findingsCase{
		{"reachable", evaluateLoopbackOnly(""), ""},
		{"on loopback", evaluateLoopbackOnly("10.0.0.5:80"), "warn DNS gives out addresses whose port is open only on loopback: 10.0.0.5:80"},
		{"neither", evaluateHoldsAndConflicts("", ""), ""},
		{"both", evaluateHoldsAndConflicts("2", conflict),
			"warn instances of this host that a hold keeps out of all answers: 2\nwarn several healthy instances claim an exclusive tag: " + conflict},
	} {
		v.check(t)
	}
}

func TestEvaluateSources(t *testing.T) {
	since := time.Date(2026, 11, 23, 10, 0, 0, 0, time.UTC)
	registered := []api.AgentSource{{Name: "file", Kind: "file", Current: true, Services: 1}, {Name: "http", Kind: "http", Current: true}}
	with := func(s api.AgentSource) []Finding { return evaluateSources(append(registered[:2:2], s)) }
	for _, v := range []findingsCase{
		{"consul-k8s", evaluateLeftovers([]api.Node{{Node: "db"}, {Node: "k8s-sync"}}, "http://127.0.0.1:8510"),
			`warn nobody updates the node "k8s-sync" of consul-k8s in muster, so DNS keeps its pods after they are gone`},
		{"registered", evaluateSources(registered), "ok 1 service from files, 0 services from the HTTP API"},
		{"current", with(api.AgentSource{Name: "podman", Kind: "containers", Current: true, Services: 3, Error: "reset"}),
			"ok 1 service from files, 0 services from the HTTP API, 3 services from containers (podman)\n" +
				"ok the agent watches Podman, by default only root's containers. Rootless containers and Docker's are not registered"},
		{"behind", with(api.AgentSource{Name: "consul", Kind: "consul", Since: since, Services: 3, Error: "connection refused"}),
			"ok 1 service from files, 0 services from the HTTP API, 3 services from consul\n" +
				"warn not in sync with consul since 2026-11-23T10:00:00Z, so its copies may be out of date: connection refused"},
		{"silent", with(api.AgentSource{Kind: "containers", Since: since}),
			"ok 1 service from files, 0 services from the HTTP API, 0 services from containers\n" +
				"warn not in sync with containers since 2026-11-23T10:00:00Z, so its copies may be out of date: it has not answered yet"},
	} {
		v.check(t)
	}
}
