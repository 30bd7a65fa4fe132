package docker

import (
	"fmt"
	"strings"
	"testing"
)

func TestPortsOnLoopback(t *testing.T) {
	const (
		node    = "10.0.0.1"
		private = "web.1:80/tcp"
		ipv6    = `"80/tcp": [{"HostIp": "::1", "HostPort": "8080"}]`
		twice   = `"80/tcp": [{"HostIp": "127.0.0.1", "HostPort": "1"}, {"HostIp": "10.0.0.2", "HostPort": "2"}]`
		admin   = published + `, "81/tcp": [{"HostIp": "127.0.0.1", "HostPort": "8081"}]`
	)

	for _, tc := range []struct {
		name, node, labels, ports string
		services, leftOut         string
	}{
		{"no label", node, "", loopback, "", private},
		{"IPv6", node, "", ipv6, "", private},
		{"a check is not enough", node, `"SERVICE_CHECK_TCP": "true"`, loopback, "", private},
		{"nor is another port's name", node, `"SERVICE_81_NAME": "a"`, loopback, "", private},
		{"a name", node, `"SERVICE_NAME": "a"`, loopback, "a 127.0.0.1", ""},
		{"tags", node, `"SERVICE_80_TAGS": "a"`, loopback, "web 127.0.0.1", ""},
		{"an ignored port is not reported", node, `"SERVICE_IGNORE": "true"`, loopback, "", ""},
		{"the node is on loopback", "127.0.0.1", "", loopback, "web 127.0.0.1", ""},
		{"also published elsewhere", node, "", twice, "web 10.0.0.2", ""},
		{"the public port keeps its name", node, "", admin, "web-80 ", "web.1:81/tcp"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			rules := Rules{Host: "h", Address: tc.node}
			services, problems := rules.Services(containersOf(t, fmt.Sprintf(web, tc.labels, "", tc.ports)))

			var names []string
			for _, s := range services {
				names = append(names, s.Name+" "+s.Address)
			}
			if got := strings.Join(names, ", "); got != tc.services {
				t.Errorf("the services are %q, want %q", got, tc.services)
			}
			if got := privatePorts(problems); got != tc.leftOut {
				t.Errorf("the private ports are %q, want %q", got, tc.leftOut)
			}
		})
	}
}
