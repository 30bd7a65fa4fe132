package httpapi

import (
	"strings"
	"sync/atomic"
	"testing"

	"muster/catalog"
)

// changesOfWeb has a request for each route that changes the instance web-1 or its check c1. ifUnknown is the start of
// the error if the agent has neither, and is empty for a request that creates what it names.
var changesOfWeb = []struct{ path, body, ifUnknown string }{
	{"service/register", `{"ID": "web-1", "Name": "web"}`, ""},
	{"service/register", `{"ID": "new", "Name": "web", "Check": {"CheckID": "c1", "TTL": "10s"}}`, ""},
	{"service/deregister/web-1", "", "Unknown service ID"},
	{"service/maintenance/web-1?enable=true", "", "Unknown service ID"},
	{"service/maintenance/web-1?enable=false", "", "Unknown service ID"},
	{"drain?service=web-1", "", "Unknown service ID"},
	{"check/register", `{"Name": "new", "ServiceID": "web-1", "TTL": "10s"}`, `ServiceID "web-1" does not exist`},
	{"check/deregister/c1", "", "Unknown check ID"},
	{"check/pass/c1", "", "Unknown check ID"},
	{"check/warn/c1", "", "Unknown check ID"},
	{"check/fail/c1", "", "Unknown check ID"},
	{"check/update/c1", `{"Status": "critical"}`, "Unknown check ID"},
}

// giveIDsTo makes web-1 an instance of a service, with the check c1.
func (a *fakeAgent) giveIDsTo(service string) {
	a.set(
		[]*catalog.Instance{{Node: "n1", ID: "web-1", Name: service}},
		[]*catalog.Check{{Node: "n1", ID: "c1", ServiceID: "web-1", ServiceName: service}},
	)
}

func TestAQueuedChangeIsAuthorizedAgain(t *testing.T) {
	g := newACLAgent(t, nil)

	for laterOwner, want := range map[string]int{"web": 200, "db": 403} {
		g.agent.whileQueued = func() { g.agent.giveIDsTo(laterOwner) }

		for _, tt := range changesOfWeb {
			g.agent.giveIDsTo("web")
			if r := g.as("service", "PUT", "/v1/agent/"+tt.path, tt.body); r.status != want {
				t.Errorf("%s %s, when the IDs belong to %s by then: %d %s, want %d", tt.path, tt.body, laterOwner, r.status, r.body, want)
			}
		}
	}
}

func TestAChangeOfAnUnknownIDIsNotQueued(t *testing.T) {
	g := newACLAgent(t, nil)
	g.agent.set(nil, nil)
	g.agent.whileQueued = func() { t.Error("a caller without a token has reached the store") }

	for _, tt := range changesOfWeb {
		if tt.ifUnknown == "" {
			continue
		}

		if r := g.as("", "PUT", "/v1/agent/"+tt.path, tt.body); r.status != 404 || !strings.HasPrefix(r.body, tt.ifUnknown) {
			t.Errorf("%s: %d %s, want 404 %s", tt.path, r.status, r.body, tt.ifUnknown)
		}
	}
}

func TestReportOnlyReportsAQueuedChangeOnce(t *testing.T) {
	var reports atomic.Int32
	g := newACLAgent(t, func(_ *Config, d *Deps) {
		d.ACL.ReportOnly = func() bool { return true }
		d.ACL.Refused = func(Refusal) { reports.Add(1) }
	})
	g.agent.giveIDsTo("db")

	for _, tt := range changesOfWeb {
		reports.Store(0)
		if r := g.as("service", "PUT", "/v1/agent/"+tt.path, tt.body); r.status != 200 || reports.Load() != 1 {
			t.Errorf("%s %s: %d %s with %d reports, want 200 with one", tt.path, tt.body, r.status, r.body, reports.Load())
		}
	}
}
