package services

import (
	"slices"
	"strings"
	"testing"

	"muster/catalog/client"
	"muster/cmd/muster/console/consoletest"
)

// containers is an agent with two instances of web, one that has "api" as its ID and one as its name, and a stopped
// container of db in maintenance.
func containers() map[string]string {
	routes := map[string]string{
		"GET /v1/agent/services": `200 {
			"h:web-1:80": {"ID": "h:web-1:80", "Service": "web"}, "h:web-2:80": {"ID": "h:web-2:80", "Service": "Web"},
			"api": {"ID": "api", "Service": "backend"}, "h:api:80": {"ID": "h:api:80", "Service": "api"}}`,
		"GET /v1/agent/checks":      `200 {"_service_maintenance:h:db:5432": {"ServiceID": "h:db:5432", "ServiceName": "db"}}`,
		"GET /v1/agent/service/api": `200 {"ID": "api", "Service": "backend"}`,
	}
	for _, name := range []string{"web", "db", "typo"} {
		routes["GET /v1/agent/service/"+name] = "404 unknown service ID"
	}
	return routes
}

func TestServiceFlagTakesAName(t *testing.T) {
	routes := containers()
	routes["GET /v1/agent/service/hidden"] = "403 Permission denied"
	agent, err := client.New(client.Config{Addr: consoletest.NewAgent(t, routes).Addr})
	if err != nil {
		t.Fatal(err)
	}
	defer agent.Close()

	for text, want := range map[string][]string{
		"web":    {"h:web-1:80", "h:web-2:80"},
		"api":    {"api"},
		"db":     {"h:db:5432"},
		"typo":   {"typo"},
		"hidden": {"hidden"},
		"":       {""},
	} {
		if got, err := findTarget(t.Context(), agent, text); err != nil || !slices.Equal(got.ids, want) {
			t.Errorf("-service %q selects %q (%v), want %q", text, got.ids, err, want)
		}
	}
}

// Two containers of one host must not count as each other's remainder.
func TestDrainByNameCountsOnlyOtherHosts(t *testing.T) {
	routes := containers()
	for _, id := range []string{"h:web-1:80", "h:web-2:80"} {
		routes["GET /v1/agent/service/"+id] = `200 {"ID": "` + id + `", "Service": "web"}`
	}
	routes["GET /v1/dns/explain?name=web&tcp=&type=SRV"] = `200 {"Rcode": "NOERROR", "Agent": {"Node": "h"}, "Names": [{"Considered": [
		{"Node": "h", "ID": "h:web-1:80", "Status": "passing", "Verdict": "included", "In": true},
		{"Node": "h", "ID": "h:web-2:80", "Status": "passing", "Verdict": "included", "In": true}]}]}`

	env := map[string]string{"MUSTER_HTTP_ADDR": consoletest.NewAgent(t, routes).Addr}
	_, stderr, code := consoletest.Run(t, program, "", env, strings.Fields("drain -service web -min-others 1")...)

	if code != 1 || !strings.Contains(stderr, `"web" has 0 other healthy instances`) {
		t.Errorf("exit code %d and %q, want a refusal", code, stderr)
	}
}
