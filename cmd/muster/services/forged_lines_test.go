package services

import (
	"strings"
	"testing"

	"muster/cmd/muster/console/consoletest"
)

// Each @ in a response stands for a text with a line break, which another user may have registered.
func TestTextFromOtherUsersStartsNoLine(t *testing.T) {
	const (
		explain = "GET /v1/dns/explain?name=web"
		check   = `"CheckID": "@", "Type": "@", "Status": "critical", "Against": true`
	)
	instance := func(fields string) map[string]string {
		return map[string]string{explain: `200 {"Names": [{"Considered": [{"ID": "@", "Node": "@", ` + fields + `}]}]}`}
	}

	for _, c := range []struct {
		name      string
		args      string
		responses map[string]string
	}{
		{"the summary of an answer", "why web", map[string]string{explain: `200 {"Reason": "@", "Answer": ["@"]}`}},
		{"a failing check", "why web", instance(`"Verdict": "critical", "Checks": [{` + check + `, "ListenerWhy": "@"}]`)},
		{"an uncommitted change", "why web", instance(`"Checks": [{"Uncommitted": true, "Output": "@"}]`)},
		{"a check that is not probed", "why web", instance(`"Checks": [{` + check + `, "Unprobed": {"Why": "@"}}]`)},
		{"a check without observers", "why web", instance(`"Checks": [{` + check + `, "Unobserved": {"Why": "@"}}]`)},
		{"an observer", "why web", instance(`"In": true, "Checks": [{` + check + `, "Observers": [{"Node": "@"}]}]`)},
		{"a slow check", "why web", instance(`"Late": true, "Checks": [{` + check + `, "Late": true}]`)},
		{"the check of a tag", "why web", instance(`"TagChecks": [{"Tag": "@", "Asked": true}]`)},
		{
			"a reason for maintenance in why", "why web",
			instance(`"Verdict": "maintenance", "Status": "maintenance", "Checks": [{"Against": true, "Notes": "@"}]`),
		},
		{
			"a reason for maintenance in maint", "maint",
			map[string]string{"GET /v1/agent/checks": `200 {
				"_node_maintenance": {"Node": "@", "CheckID": "_node_maintenance", "Notes": "@"},
				"_service_maintenance:@": {"CheckID": "_service_maintenance:@", "ServiceID": "@", "Notes": "@"}}`},
		},
		{
			"an instance that is still out", "maint -disable",
			map[string]string{
				"PUT /v1/agent/maintenance?enable=false": "200 ",
				"GET /v1/agent/checks/standing":          `200 [{"CheckID": "c", "ServiceID": "@", "Awaited": true}]`,
			},
		},
	} {
		for request, response := range c.responses {
			c.responses[request] = strings.ReplaceAll(response, "@", `real\nforged`)
		}
		env := map[string]string{"MUSTER_HTTP_ADDR": consoletest.NewAgent(t, c.responses).Addr}
		stdout, stderr, _ := consoletest.Run(t, program, "", env, strings.Fields(c.args)...)

		output := stdout + stderr
		if !strings.Contains(output, "real forged") {
			t.Errorf("%s: the text is missing from the output:\n%s", c.name, output)
		}
		for line := range strings.Lines(output) {
			if strings.HasPrefix(strings.TrimSpace(line), "forged") {
				t.Errorf("%s: the text has started the line %q", c.name, line)
			}
		}
	}
}
