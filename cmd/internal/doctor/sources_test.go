package doctor

import (
	"testing"
	"time"

	"muster/catalog/api"
)

func TestJudgeSources(t *testing.T) {
	since := time.Date(2026, 11, 23, 10, 0, 0, 0, time.UTC)
	registered := []api.AgentSource{{Name: "file", Kind: "file", Current: true, Services: 1}, {Name: "http", Kind: "http", Current: true}}
	with := func(s api.AgentSource) []Finding { return judgeSources(append(registered[:2:2], s)) }
	for _, v := range []verdict{
		{"registered", judgeSources(registered), "ok 1 service from files, 0 services from the HTTP API"},
		{"current", with(api.AgentSource{Name: "podman", Kind: "containers", Current: true, Services: 3, Error: "reset"}),
			"ok 1 service from files, 0 services from the HTTP API, 3 services from containers (podman)"},
		{"behind", with(api.AgentSource{Name: "consul", Kind: "consul", Since: since, Services: 3, Error: "connection refused"}),
			"ok 1 service from files, 0 services from the HTTP API, 3 services from consul\n" +
				"warn no contact with consul since 2026-11-23T10:00:00Z, so its services may be out of date: connection refused"},
		{"silent", with(api.AgentSource{Kind: "containers", Since: since}),
			"ok 1 service from files, 0 services from the HTTP API, 0 services from containers\n" +
				"warn no contact with containers since 2026-11-23T10:00:00Z, so its services may be out of date: it has not answered yet"},
	} {
		v.try(t)
	}
}
