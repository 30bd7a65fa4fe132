package services

import (
	"strings"
	"testing"

	"muster/catalog/api"
	"muster/cmd/muster/console/consoletest"
)

func TestMaintNamesWhatIsStillOut(t *testing.T) {
	const (
		waiting = `200 [
			{"CheckID": "deep", "ServiceID": "web", "Awaited": true},
			{"CheckID": "port", "ServiceID": "web"},
			{"CheckID": "ping", "ServiceID": "db", "Awaited": true},
			{"CheckID": "_service_tag:db:primary", "ServiceID": "db", "Awaited": true},
			{"CheckID": "http", "ServiceID": "cache"}]`

		drained = `200 [
			{"CheckID": "_service_maintenance:my db", "ServiceID": "my db"},
			{"CheckID": "_service_maintenance:cache", "ServiceID": "cache", "DrainOver": true}]`

		web = `web is still out: after its drain, it waits for check "deep" to pass` + "\n"
		db  = `db is still out: after its drain, it waits for checks "ping", "_service_tag:db:primary" to pass` + "\n"
	)

	for _, row := range []struct{ name, service, checks, want string }{
		{"an instance that waits", "web", waiting, web},
		{"an instance that is back", "cache", waiting, ""},
		{"a node", "", waiting, db + web},
		{"a node with a drained instance", "", drained,
			"my db is still out: it has its own maintenance or drain. To end that: muster maint -disable -service 'my db'\n"},
		{"an instance beside a drained one", "web", drained, ""},
		{"an instance of a drained node", "web", `200 [{"CheckID": "_node_maintenance"}]`,
			"web is still out: its node is in maintenance or drained. To end that: muster maint -disable\n"},
		{"a failed lookup", "web", "500 broken", ""},
	} {
		agent := consoletest.NewAgent(t, map[string]string{
			"PUT /v1/agent/maintenance?enable=false":                             "200 ",
			"PUT /v1/agent/service/maintenance/" + row.service + "?enable=false": "200 ",

			"GET /v1/agent/checks/standing": row.checks,
			"GET /v1/agent/self":            "403 Permission denied",
		})

		args := []string{"maint", "-disable"}
		if row.service != "" {
			args = append(args, "-service", row.service)
		}

		_, stderr, code := consoletest.Run(t, program, "", map[string]string{"MUSTER_HTTP_ADDR": agent.Addr}, args...)
		if code != 0 || stderr != row.want {
			t.Errorf("%s: exit code %d and %q, want 0 and %q", row.name, code, stderr, row.want)
		}
	}
}

func TestEndingADrainKeepsMaintenance(t *testing.T) {
	for _, row := range []struct{ args, checks, want string }{
		{"-service web", "[]", ""},
		{"-service web", `[{"CheckID": "_service_maintenance:web", "ServiceID": "web"}]`,
			"web is still out: it has its own maintenance or drain. To end that: muster maint -disable -service web\n"},
		{"", `[{"CheckID": "_node_maintenance"}]`, "The node is still out: it is in maintenance. To end that: muster maint -disable\n"},
	} {
		agent := consoletest.NewAgent(t, map[string]string{
			"PUT /v1/agent/maintenance?enable=false&only-drain=true":             "200 ",
			"PUT /v1/agent/service/maintenance/web?enable=false&only-drain=true": "200 ",

			"GET /v1/agent/checks/standing": "200 " + row.checks,
			"GET /v1/agent/self":            "403 Permission denied",
		})

		env := map[string]string{"MUSTER_HTTP_ADDR": agent.Addr}
		_, stderr, code := consoletest.Run(t, program, "", env, strings.Fields("drain -end "+row.args)...)
		if code != 0 || stderr != row.want {
			t.Errorf("drain -end %s: exit code %d and %q, want 0 and %q", row.args, code, stderr, row.want)
		}
	}
}

func TestWhyNamesTheAwaitedChecks(t *testing.T) {
	for _, row := range []struct {
		name        string
		health, tag bool // which check is awaited
		want        string
	}{
		{name: "a health check", health: true, want: `after its drain, it waits for check "deep" to pass`},
		{name: "the check of a tag", tag: true, want: `after its drain, it waits for check "role" to pass`},
		{name: "an instance of another agent", want: "the notes"},
	} {
		instance := api.ExplainedInstance{
			Verdict:   "maintenance",
			Checks:    []api.ExplainedCheck{{Against: true, Notes: "the notes"}, {CheckID: "deep", Awaited: row.health}},
			TagChecks: []api.ExplainedTagCheck{{Check: api.ExplainedCheck{CheckID: "role", Awaited: row.tag}}},
		}
		if got := whyText(&instance); got != row.want {
			t.Errorf("%s: the reason is %q, want %q", row.name, got, row.want)
		}
	}
}

func TestOtherMaintenanceComesBeforeTheAwaitedChecks(t *testing.T) {
	instance := api.ExplainedInstance{Verdict: "maintenance", Checks: []api.ExplainedCheck{
		{Type: "maintenance", Against: true, OfNode: true, Notes: "disk swap"},
		{Type: "maintenance", Against: true, DrainOver: true},
		{CheckID: "deep", Awaited: true},
	}}
	if got := whyText(&instance); got != "disk swap" {
		t.Errorf("the reason is %q, want that of the node", got)
	}
}
