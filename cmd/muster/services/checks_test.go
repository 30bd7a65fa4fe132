package services

import (
	"strings"
	"testing"

	"muster/cmd/muster/console/consoletest"
)

func TestChecks(t *testing.T) {
	list := `200 [
		{"CheckID": "disk", "Type": "script", "Status": "passing", "Interval": "1m0s", "Age": "2h0m0s", "OrBefore": true, "LastHour": 0, "Output": "42% used\nof /"},
		{"CheckID": "service:web1", "Type": "http", "ServiceID": "web1", "ServiceName": "web", "Status": "critical", "Interval": "10s", "Listener": "closed", "Age": "1m30s",
			"NextIn": "4.2s", "LastHour": 7, "Output": "\u001b[31m` + strings.Repeat("x", 120) + `"},
		{"CheckID": "service:web2", "Type": "ttl", "ServiceID": "web2", "ServiceName": "web", "Status": "warning", "Age": "3s", "NextIn": "0s", "LastHour": 1},
		{"CheckID": "_node_maintenance", "Status": "critical", "Age": "5s", "OrBefore": true, "Notes": "new disk"}]`
	const asks = "GET /v1/agent/checks/standing"
	answers := map[string]string{asks: list, asks + "?filter=x": "400 filter: what is x", "GET /none": ""}
	answers["GET /v1/agent/self"] = `200 {"Config": {"NodeName": "s1"}}`
	const withSelf = asks + "\nGET /v1/agent/self"
	const scope = "This covers only s1. For all hosts: muster checks -all\n"
	for _, e := range []consoletest.Example{
		{Args: "checks", Responses: answers, Requests: withSelf, Stderr: scope, Stdout: `
Check              Service  Kind    Interval  Listener  Status    Age      Next  Changes  Output
service:web1       web1     http    10s       closed    critical  1m30s    4.2s  7         [31m` + strings.Repeat("x", 95) + `...
_node_maintenance                                       critical  5s+            0        new disk
service:web2       web2     ttl                         warning   3s       now   1
disk                        script  1m0s                passing   2h0m0s+        0        42% used
`},
		{Args: "checks -service WEB -status warning", Responses: answers, Requests: withSelf, Stderr: scope, Stdout: `
Check         Service  Kind  Status   Age  Next  Changes
service:web2  web2     ttl   warning  3s   now   1
`},
		{Args: "checks -service web1 -format json", Responses: map[string]string{asks: `200 [{"CheckID": "a", "ServiceID": "web2"}]`}, Requests: asks, Stdout: "[]\n"},
		{Args: "checks", Requests: withSelf, Stderr: "only the agent at", Responses: map[string]string{asks: `200 [{"CheckID": "a", "Status": "critical", "Age": "1s",
			"Output": "HTTP GET http://10.0.0.7:8080/` + strings.Repeat("x", 160) + `: 503 Service Unavailable Output: down"}]`}, Stdout: `
Check  Status    Age  Changes  Output
a      critical  1s   0        503 Service Unavailable at 10.0.0.7:8080
`},
		{Args: "checks", Requests: withSelf, Stderr: "only the agent at", Responses: map[string]string{asks: `200 [{"CheckID": "a", "Status": "passing", "Age": "1s",
			"Output": "200 OK", "Late": true, "LateCause": "slow"}]`}, Stdout: `
Check  Status   Age  Changes  Output
a      passing  1s   0        slow: its probe is overdue
`},
		{Args: "checks", Requests: withSelf, Stderr: "only the agent at", Responses: map[string]string{asks: `200 [{"CheckID": "a", "Status": "passing", "Age": "1s",
			"Output": "relapse: it fails some of its probes. The last error:\ngRPC db:90: NOT_SERVING", "Late": true, "LateCause": "relapse"}]`}, Stdout: `
Check  Status   Age  Changes  Output
a      passing  1s   0        flaky, last failure: NOT_SERVING at db:90
`},
		{Args: "checks", Requests: withSelf, Stderr: "only the agent at", Responses: map[string]string{asks: `200 [{"CheckID": "a", "Status": "passing", "Age": "1s",
			"Output": "accepting connections", "Unprobed": {"Since": "2026-03-01T12:00:00Z", "Why": "too many open files"}}]`}, Stdout: `
Check  Status   Age  Changes  Output
a      passing  1s   0        not probed since 2026-03-01T12:00:00Z: too many open files
`},
		{Args: "checks -service nope", Responses: answers, Requests: withSelf, Stderr: "No checks match.\n" + scope},
		{Args: "checks -filter x", Responses: answers, Requests: asks + "?filter=x", Code: 1, Stderr: "what is x"},
		{Args: "checks -status bad", Code: 2, Stderr: `-status "bad" is not one of passing, warning, critical`},
		{Args: "checks web", Code: 2, Stderr: `unexpected argument "web"`},
	} {
		e.Check(t, program)
	}
}
