package catalog

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// networkCheck returns a check from a text such as "tcp {self}".
func networkCheck(text string) CheckDefinition {
	kind, target, _ := strings.Cut(text, " ")
	c := map[string]CheckDefinition{
		"http": {HTTP: target}, "tcp": {TCP: target}, "udp": {UDP: target}, "grpc": {GRPC: target},
		"dns": {DNS: target, DNSName: "example.com"}, "icmp": {ICMP: target},
	}[kind]

	c.Interval = time.Second
	return c
}

func TestSelfIsTheAddressOfTheService(t *testing.T) {
	for _, c := range []struct{ check, address, want string }{
		{"tcp {self}", "10.0.0.1:80", "10.0.0.1:80"},
		{"tcp {self:81}", "[fd00::1]:80", "[fd00::1]:81"},
		{"udp {self}", "db.example.com:80", "db.example.com:80"},
		{"dns {self:53}", "10.0.0.1:0", "10.0.0.1:53"},
		{"icmp {self}", "[fd00::1]:80", "fd00::1"},
		{"grpc {self}/pkg.Service", "10.0.0.1:80", "10.0.0.1:80/pkg.Service"},
		{"http https://{self:8443}/health?of={self}", "10.0.0.1:80", "https://10.0.0.1:8443/health?of={self}"},
		{"http http://me:secret@{self}", "10.0.0.1:80", "http://me:secret@10.0.0.1:80"},
		{"http /{self}", "10.0.0.1:80", "http://10.0.0.1:80/{self}"},
	} {
		check := networkCheck(c.check)
		if err := check.Validate(true).Err(); err != nil || !check.FollowsService() {
			t.Errorf("%s is refused, or does not follow its service: %v", c.check, err)
		}

		probed := check.At(c.address)
		if got := *probed.targetField(); got != c.want {
			t.Errorf("%s probes %s, want %s", c.check, got, c.want)
		}
	}
}

func TestReleasedTargetsKeepTheirMeaning(t *testing.T) {
	for text, warning := range map[string]string{
		"tcp :6379":               "",
		"tcp self:80":             "",
		"tcp {self}/a:80":         "",
		"http http://host/{self}": "",
		"grpc host:80/{self}":     "",
		"tcp {self}:80":           "write {self:80}",
		"grpc {self}:80/pkg.Name": "write {self:80}",
	} {
		check := networkCheck(text)
		if err := check.Validate(true).Err(); err != nil || check.FollowsService() {
			t.Errorf("%s is refused, or follows its service: %v", text, err)
		}

		got := check.Warnings()
		if (len(got) > 0) != (warning != "") || !strings.Contains(fmt.Sprint(got.Err()), warning) {
			t.Errorf("%s: got the warnings %v, want %q", text, got, warning)
		}
	}
}

func TestWrongFormsOfSelfNameTheRightOne(t *testing.T) {
	for text, want := range map[string]string{
		"tcp {self:0}":           "{self:8443} for another",
		"tcp {self:65536}":       "{self:8443} for another",
		"tcp {self}/path":        "write {self} for",
		"tcp http://{self}":      "write {self} for",
		"icmp {self:80}":         "write {self}",
		"http {self}/health":     "write http://{self}/PATH",
		"http http://{self}:80/": "https://{self:8443}/PATH",
	} {
		check := networkCheck(text)
		if got := fmt.Sprint(check.Validate(true).Err()); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %q", text, got, want)
		}
	}
}

func TestTheCatalogGetsNoDatabaseCheck(t *testing.T) {
	settings := &DatabaseCheck{PasswordFile: "/etc/db.secret"}
	check := CheckDefinition{Postgres: settings, MySQL: settings, Redis: settings}

	if got := check.Probe().Database(); got != nil {
		t.Errorf("the definition for the catalog has %+v", got)
	}
}
