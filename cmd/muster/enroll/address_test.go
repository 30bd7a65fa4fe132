package enroll

import (
	"errors"
	"strings"
	"testing"

	"muster/cmd/internal/hostaddr/hosttest"
)

func TestUnreachableServers(t *testing.T) {
	for servers, want := range map[string]struct{ ownHost, firewalls bool }{
		"10.0.2.15:8300":                {ownHost: true},
		"127.0.0.1:8300":                {ownHost: true},
		"10.0.2.16:8300 server1:8300":   {firewalls: true},
		"10.0.2.16:8300 10.0.2.15:8300": {ownHost: true, firewalls: true},
	} {
		got := explainUnreachable(errors.New("firewalls"), strings.Fields(servers), hosttest.Parse("eth0=10.0.2.15/24")).Error()
		if strings.Contains(got, "this host itself") != want.ownHost || strings.Contains(got, "firewalls") != want.firewalls {
			t.Errorf("%s: the message should blame %+v:\n%s", servers, want, got)
		}
	}
}
