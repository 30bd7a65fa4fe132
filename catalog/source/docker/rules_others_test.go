package docker

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"muster/catalog"
)

// The cases are containers that share a network, use the host's, are stopped, or name their image by ID.
func TestServicesOfUnusualContainers(t *testing.T) {
	all := containersOf(t, fmt.Sprintf(web, "", "", published),
		`{"Id": "c2", "Name": "/side", "State": {"Running": true}, "Config": {"Image": "side", "ExposedPorts": {"90/tcp": {}}}, "HostConfig": {"NetworkMode": "container:c1"}}`,
		`{"Id": "c3", "Name": "/bare", "State": {"Running": true}, "Config": {"Image": "sha256:0011", "ExposedPorts": {"70/tcp": {}}}, "HostConfig": {"NetworkMode": "host"}}`,
		`{"Id": "c4", "Name": "/paused", "State": {"Running": true, "Paused": true}, "Config": {"ExposedPorts": {"70/tcp": {}}}, "HostConfig": {"NetworkMode": "host"}}`,
		`{"Id": "c5", "Name": "/podman", "State": {"Running": true}, "Config": {"Image": "pod"}, "HostConfig": {"NetworkMode": "host"}, "NetworkSettings": {"Ports": {"60/tcp": null}}}`)
	for _, tc := range []struct {
		internal bool
		want     string
	}{
		{false, "h:bare:70 bare :70|h:podman:60 pod :60|h:web.1:80 web :8080"},
		{true, "h:bare:70 bare :70|h:podman:60 pod :60|h:side:90 side 172.17.0.2:90|h:web.1:80 web 172.17.0.2:80"},
	} {
		rules := Rules{Host: "h", Internal: tc.internal}
		services, problems := rules.Services(all)
		var got []string
		for _, s := range services {
			got = append(got, describe(s))
		}
		if g := strings.Join(got, "|"); g != tc.want || problems != nil {
			t.Errorf("internal %t: %s, %v; want %s", tc.internal, g, problems, tc.want)
		}
	}
}

func TestHealth(t *testing.T) {
	for _, tc := range []struct {
		health, label string
		status        catalog.Status // empty if there is no check
		output        string
	}{
		{"null", "", "", ""},
		{`{"Status": "none"}`, "", "", ""},
		{`{"Status": "starting"}`, "", catalog.Critical, "the health check of the container has not run yet"},
		{`{"Status": "starting"}`, "passing", catalog.Passing, "the health check of the container has not run yet"},
		{`{"Status": "healthy", "Log": [{"Output": "old"}, {"Output": "fine\n"}]}`, "", catalog.Passing, "fine"},
		{`{"Status": "unhealthy", "Log": [{"ExitCode": 1, "Output": "down"}]}`, "passing", catalog.Critical, "down"},
	} {
		all := containersOf(t, fmt.Sprintf(web, fmt.Sprintf(`"SERVICE_CHECK_INITIAL_STATUS": %q`, tc.label), "", published))
		if err := json.Unmarshal([]byte(tc.health), &all["c1"].State.Health); err != nil {
			t.Fatal(err)
		}
		services, _ := (&Rules{Host: "h"}).Services(all)
		got := CheckResult{}
		if h := services[0].Health; h != nil {
			got = *h
		}
		if got.Status != tc.status || got.Output != tc.output || (tc.status != "") != (len(services[0].Checks) == 1) {
			t.Errorf("%s: %+v, checks %v", tc.health, got, services[0].Checks)
		}
	}
}
