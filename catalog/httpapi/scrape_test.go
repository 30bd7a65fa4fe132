package httpapi

import (
	"log/slog"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"muster/catalog"
	"muster/catalog/admission"
	"muster/catalog/command"
)

func TestScrapeNamesWhatTheTokenMayRead(t *testing.T) {
	var reportOnly atomic.Bool
	g := newACLAgent(t, func(_ *Config, d *Deps) { d.Answers, d.ACL.ReportOnly = d.State.Snapshot, reportOnly.Load })
	g.grant("agent", `agent "n1" { policy = "read" }`)
	g.grant("web", `agent "n1" { policy = "read" } service "web" { policy = "read" }`)
	g.commit(&command.SetLevel{Level: catalog.Level, Lineage: catalog.Lineage{1}})
	g.commit(&command.SetHold{Hold: catalog.Hold{Selection: catalog.Selection{Service: "db", Tag: "old"}}})
	g.commit(&command.Register{
		Node: catalog.Node{Name: "n2"}, SkipNodeUpdate: true,
		Checks: []*catalog.Check{{ID: "up-db", Name: "up", ServiceID: "db", Status: catalog.Critical}},
	})
	const everything = `
check_status{check="c1",service="web"} 0
check_status{check="c2",service="db"} 2
check_status{check="disk",service=""} 1
maintenance_without_end{kind="hold",name="service=db tag=old"} 1
service_status{service="db"} 2
service_status{service="web"} 0`
	series := regexp.MustCompile(`(?m)^muster_(\w+_status\{.*|(\w+_unnamed|maintenance_without_end)\{.* [1-9])$`)
	for _, tt := range []struct {
		token      string
		reportOnly bool
		want       string
	}{
		{token: "manager", want: everything},
		{token: "agent", reportOnly: true, want: everything},
		{token: "web", want: `
check_status{check="c1",service="web"} 0
checks_unnamed{reason="hidden",status="warning"} 1
checks_unnamed{reason="hidden",status="critical"} 1
maintenance_without_end{kind="hold",name=""} 1
service_status{service="web"} 0
services_unnamed{reason="hidden",status="down"} 1`},
		{token: "agent", want: `
checks_unnamed{reason="hidden",status="passing"} 1
checks_unnamed{reason="hidden",status="warning"} 1
checks_unnamed{reason="hidden",status="critical"} 1
maintenance_without_end{kind="hold",name=""} 1
services_unnamed{reason="hidden",status="up"} 1
services_unnamed{reason="hidden",status="down"} 1`},
	} {
		reportOnly.Store(tt.reportOnly)
		for _, path := range []string{"/metrics", "/v1/agent/metrics?format=prometheus"} {
			lines := series.FindAllString(g.as(tt.token, "GET", path, "").body, -1)
			got := strings.NewReplacer("muster_", "", `datacenter="",`, "").Replace(strings.Join(lines, "\n"))
			if got != strings.TrimSpace(tt.want) {
				t.Errorf("%s as %s:\n%s\nwant:%s", path, tt.token, got, tt.want)
			}
		}
	}
}

func TestHealthStatusIsNoRefusal(t *testing.T) {
	control := admission.New(func() int { return 0 }, slog.New(slog.DiscardHandler))
	agent := &fakeOperator{health: threeServers(false)}
	agent.instances, agent.checks = twoInstances()
	server := newFixture(t, func(c *Config, d *Deps) {
		withoutNetwork(c, d)
		d.Admission, d.Operator, d.Agent, d.Registrations = control, agent, &agent.fakeAgent, &agent.fakeAgent
	})
	client := newFixture(t, func(c *Config, d *Deps) {
		withoutNetwork(c, d)
		d.Admission, d.ToServer, d.Registrations = control, server.ForwardedHandler(), &agent.fakeAgent
	})
	for _, path := range []string{"/v1/operator/autopilot/health", "/v1/agent/health/service/id/web-1"} {
		for _, f := range []*fixture{server, client} {
			if r := f.do("GET", path, ""); r.status != 429 || control.Callers.Refused() != 0 {
				t.Errorf("%s: status %d, %d refusals", path, r.status, control.Callers.Refused())
			}
		}
	}
}
