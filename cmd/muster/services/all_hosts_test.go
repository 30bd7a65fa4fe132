package services

import (
	"testing"

	"muster/cmd/muster/console/consoletest"
)

func TestListsOfAllHosts(t *testing.T) {
	const (
		every    = "GET /v1/health/state/any?stale="
		critical = "GET /v1/health/state/critical?stale="
		self     = "GET /v1/agent/self"
		holds    = "GET /v1/holds?stale="
		list     = `200 [
			{"Node": "c1", "CheckID": "up", "ServiceID": "web1", "ServiceName": "web", "Status": "passing"},
			{"Node": "c2", "CheckID": "up", "ServiceID": "web2", "ServiceName": "web", "Status": "critical", "Output": "503"},
			{"Node": "c3", "CheckID": "_node_maintenance", "Status": "critical", "Notes": "kernel"},
			{"Node": "c5", "CheckID": "_service_maintenance:_hold:db", "ServiceID": "db", "Status": "critical", "Notes": "held"},
			{"Node": "c5", "CheckID": "_service_maintenance:db", "ServiceID": "db", "Status": "critical", "Notes": "held"},
			{"Node": "c4", "CheckID": "_service_maintenance:db", "ServiceID": "db", "Status": "critical", "Notes": "disk"}]`
	)
	answers := map[string]string{every: list, critical: list, holds: "200 []", self: "200 {}"}
	stale := map[string]string{every: "200 []", self: `200 {"Stats": {"catalog": {"age": "90s"}}}`}

	for _, e := range []consoletest.Example{
		{Args: "checks -all -service web", Responses: answers, Requests: every + "\n" + self, Stdout: `
Node  Check  Service  Status    Output
c2    up     web2     critical  503
c1    up     web1     passing
`},
		{Args: "checks -all -status critical -service api", Responses: answers, Requests: critical + "\n" + self,
			Stderr: "on any host"},
		{Args: "checks -all", Responses: stale, Requests: every + "\n" + self, Stderr: "catalog is 1m30s old"},
		{Args: "checks -all -format json", Responses: stale, Requests: every + "\n" + self, Stderr: "1m30s old", Stdout: "[]\n"},
		{Args: "maint -all", Responses: answers, Requests: critical + "\n" + self + "\n" + holds, Stdout: `
Node  Instance  Reason
c3    (all)     kernel
c4    db        disk
`},
		{Args: "maint -all -disable", Code: 2, Stderr: "-all cannot be combined"},
	} {
		e.Check(t, program)
	}
}
