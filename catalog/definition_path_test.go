package catalog

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func pathCheck(path string) *CheckDefinition {
	return &CheckDefinition{Name: "health", HTTP: path, Interval: time.Second}
}

func TestAPathGetsTheAddressAndPortOfDNS(t *testing.T) {
	node := &Node{Address: "10.0.0.1", TaggedAddresses: map[string]string{TaggedLANIPv6: "fd00::1"}}
	tagged := map[string]ServiceAddress{TaggedLANIPv4: {Address: "10.0.0.9", Port: 1}}
	ports := []ServicePort{{Name: "admin", Port: 81}, {Name: "main", Port: 82, Default: true}}

	for name, row := range map[string]struct {
		service ServiceDefinition
		want    string
	}{
		"the node's address": {ServiceDefinition{Port: 80}, "10.0.0.1:80"},
		"its own address":    {ServiceDefinition{Address: "10.0.0.2", Port: 80}, "10.0.0.2:80"},
		"IPv6":               {ServiceDefinition{Address: "fd00::2", Port: 80}, "[fd00::2]:80"},
		"a host name":        {ServiceDefinition{Address: "db.example.com", Port: 80}, "db.example.com:80"},
		"a tagged address":   {ServiceDefinition{Address: "10.0.0.2", TaggedAddresses: tagged, Port: 80}, "10.0.0.9:80"},
		"the default port":   {ServiceDefinition{Ports: ports}, "10.0.0.1:82"},
	} {
		row.service.Name = "web"
		row.service.Check = pathCheck("/health?deep=1")
		if err := row.service.Validate().Err(); err != nil {
			t.Errorf("%s: refused: %v", name, err)
		}

		service := row.service.Normalize()
		want := "http://" + row.want + "/health?deep=1"
		if got := service.URLOf("/health?deep=1", node); got != want {
			t.Errorf("%s: the check probes %s, want %s", name, got, want)
		}
	}
}

func TestAPathIsRefusedWhereItCannotWork(t *testing.T) {
	check := pathCheck("/health")
	observed := pathCheck("/health")
	observed.Observers = 3
	validate := func(d ServiceDefinition) Problems {
		d.Name = "web"
		return d.Validate()
	}

	for want, problems := range map[string]Problems{
		`http: "/health" is only a path, and the check has no service; set service_id, or write a whole URL`: check.Validate(false),
		`http: "/health" is only a path, which other agents cannot probe; write a whole URL`:                 observed.Validate(true),

		`check.http: "/health" is only a path, and service "web" has no port`: validate(ServiceDefinition{Check: check}),
		`checks[0].http: "/health" is only a path, and service`:               validate(ServiceDefinition{Checks: []CheckDefinition{*check}}),
		`tag_rules[0].check.http: "/health" is only a path, and service`: validate(ServiceDefinition{
			TagRules: []TagRuleDefinition{{Tag: "primary", Check: check}},
		}),
		`check.http: "/health" is only a path, and DNS hands out no address`: validate(ServiceDefinition{
			Address: "grpc://10.0.0.2:80", Port: 80, Check: check,
		}),

		`http: "//10.0.0.2/health" begins with two slashes`: pathCheck("//10.0.0.2/health").Validate(true),
		`http: "/100%" is not the path of a URL`:            pathCheck("/100%").Validate(true),
	} {
		if len(problems) != 1 || !strings.HasPrefix(problems[0].Error(), want) {
			t.Errorf("got %q, want one problem that begins with %q", problems, want)
		}
	}
}

func TestTLSKeysWithoutTLSAreAmbiguous(t *testing.T) {
	const address = "db.example:443"

	for _, c := range []struct {
		name  string
		check CheckDefinition
		want  string // empty: not ambiguous
	}{
		{"tcp with a CA", CheckDefinition{TCP: address, TLSCAFile: "ca.pem"}, `add "tcp_use_tls": true`},
		{"tcp with a certificate", CheckDefinition{TCP: address, TLSCertFile: "me.pem"}, `add "tcp_use_tls": true`},
		{"grpc with a name", CheckDefinition{GRPC: address, TLSServerName: "db"}, `add "grpc_use_tls": true`},
		{"the switch of the other kind", CheckDefinition{GRPC: address, TLSServerName: "db", TCPUseTLS: true}, "grpc_use_tls"},
		{"tcp with TLS", CheckDefinition{TCP: address, TLSCAFile: "ca.pem", TCPUseTLS: true}, ""},
		{"grpc with TLS", CheckDefinition{GRPC: address, TLSServerName: "db", GRPCUseTLS: true}, ""},
		{"only tls_skip_verify", CheckDefinition{TCP: address, TLSSkipVerify: true}, ""},
	} {
		got := c.check.AmbiguousTLS()
		if (len(got) > 0) != (c.want != "") || !strings.Contains(fmt.Sprint(got), c.want) {
			t.Errorf("%s: got %v, want %q", c.name, got, c.want)
		}
	}
}
