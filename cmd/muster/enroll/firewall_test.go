package enroll

import (
	"regexp"
	"strings"
	"testing"

	"muster/cmd/internal/config"
)

func TestFirewallAdviceNamesThePortsOfTheRole(t *testing.T) {
	for name, tc := range map[string]struct {
		server bool
		ports  config.Ports
		want   string
	}{
		"a client":                {false, config.Ports{Server: 8300, SerfLAN: 8301, SerfWAN: 8302}, "8301 8300"},
		"a server":                {true, config.Ports{Server: 8300, SerfLAN: 8301, SerfWAN: 8302}, "8301 8300 8302"},
		"other ports, and no WAN": {true, config.Ports{Server: 9300, SerfLAN: 9301, SerfWAN: -1}, "9301 9300"},
	} {
		advice := firewallAdvice(tc.server, tc.ports)
		if got := strings.Join(regexp.MustCompile(`\d+`).FindAllString(advice, -1), " "); got != tc.want {
			t.Errorf("%s: %q, want the ports %s", name, advice, tc.want)
		}
	}
}
