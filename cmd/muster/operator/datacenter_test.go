package operator

import (
	"testing"

	"muster/cmd/muster/console/consoletest"
)

func TestOperatorDatacenter(t *testing.T) {
	const list, maint = "GET /v1/operator/datacenters", "PUT /v1/operator/datacenter/maintenance?"
	for _, e := range []consoletest.Example{
		{Args: "operator datacenter list", Responses: map[string]string{list: `200 [
			{"Name":"dc1","Others":[]},
			{"Name":"us","Servers":["s1.us","s9.us"],"RTT":"80ms","Age":"20ms","History":"0a1b2c3d","Others":[{"Name":"s9.us","History":"99999999","Leader":"10.0.0.9:8300"}]},
			{"Name":"ap","Servers":["s1.ap"],"Age":"1h0m0s","Lost":true,"LostSince":"2026-01-02T03:04:05Z","Others":[]},
			{"Name":"eu","Servers":["s1.eu"],"Age":"10ms","Maintenance":true,"MaintenanceReason":"new disks","Others":[]},
			{"Name":"new","Lost":true,"Others":[]}]`}, Requests: list, Stdout: `
Datacenter  State                            Copy's Age  RTT   Servers
dc1         ok                               -           -     -
us          ok                               20ms        80ms  s1.us s9.us
ap          lost since 2026-01-02 03:04:05Z  1h0m0s      -     s1.ap
eu          maintenance: new disks           10ms        -     s1.eu
new         never reached                    -           -     -
`, Stderr: `s9.us belongs to a second cluster that is called us (history 99999999, not 0a1b2c3d): it is not asked
`},
		{Args: "operator datacenter maint -enable -reason disks us", Responses: map[string]string{maint + "enable=true&name=us&reason=disks": "200 true"},
			Requests: maint + "enable=true&name=us&reason=disks", Stdout: "Datacenter \"us\" is now out of failover\n"},
		{Args: "operator datacenter maint -disable -datacenter ap us", Responses: map[string]string{maint + "dc=ap&enable=false&name=us": "200 true"},
			Requests: maint + "dc=ap&enable=false&name=us", Stdout: "Datacenter \"us\" is now back in failover\n"},
		{Args: "operator datacenter maint us", Code: 2, Stderr: "either -enable or -disable"},
		{Args: "operator datacenter maint -disable -reason x us", Code: 2, Stderr: "-reason needs -enable"},
		{Args: "operator datacenter maint -enable", Code: 2, Stderr: "name of a datacenter"},
		{Args: "operator datacenter remove us", Responses: map[string]string{"DELETE /v1/operator/datacenter?name=us": "200 "},
			Requests: "DELETE /v1/operator/datacenter?name=us", Stdout: "Datacenter \"us\" is forgotten\n"},
		{Args: "operator datacenter remove us", Responses: map[string]string{"DELETE /v1/operator/datacenter?name=us": "409 s1.us is alive: stop the servers of us first"},
			Requests: "DELETE /v1/operator/datacenter?name=us", Code: 1, Stderr: "s1.us is alive"},
	} {
		e.Check(t, program)
	}
}
