package config

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/catalog/enrolment"
	"muster/consensus/certs"
	"muster/consensus/enroll"
)

// enrolled describes a host that has enrolled as web-1 in dc1.consul.
type enrolled struct {
	server     bool
	importedCA bool
	step1      bool   // of an enrolment in place
	domain     string // in enrolment.json, if somebody has edited it
}

// files returns the host's config directory, with further files.
func (e enrolled) files(t *testing.T, others ...file) string {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	ca, err := enroll.NewAuthority()
	must(err)
	if e.importedCA {
		pem, err := certs.NewAuthority(certs.AuthorityOptions{Lifetime: enroll.DefaultConfig().Grace})
		must(err)
		ca = enrolment.Authority{Cert: string(pem.Cert), Key: string(pem.Key)}
	}

	role := enrolment.Client
	if e.server {
		role = enrolment.Server
	}
	key, _, err := certs.NewKey()
	must(err)
	issuer := enroll.Issuer{Config: enroll.DefaultConfig(), Datacenter: "dc1", Domain: "consul"}
	issued, err := issuer.Issue(&enrolment.Trust{Signer: ca}, role, key.Public())
	must(err)
	data := t.TempDir()
	cert := filepath.Join(data, "agent.pem")
	must(os.WriteFile(cert, []byte(issued.Cert), 0o600))

	step := 0
	if e.step1 {
		step = 1
	}
	if e.domain == "" {
		e.domain = "consul"
	}
	text := fmt.Sprintf(`{"domain": %q,
		"node_name": "web-1", "datacenter": "dc1", "data_dir": %q, "server": %t, "ui": true, "retry_join": ["10.0.0.1"],
		"encrypt": "fW3WYVb7MoYh7EP29ecgY3BCetd+KY/SiTmRHtK5TQo=", "enrolment": {"renew": true, "step": %d},
		"tls": {"internal_rpc": {"ca_file": %[5]q, "cert_file": %[5]q, "key_file": %[5]q,
			"verify_incoming": %[6]t, "verify_outgoing": %[6]t, "verify_server_hostname": %[6]t}},
		"acl": {"enabled": true, "default_policy": "deny", "report_only": %[7]t, "tokens": {"agent": "host-secret"}}}`,
		e.domain, data, e.server, step, cert, !e.step1, e.step1)
	return write(t, append(others, file{EnrolmentFile, text})...)
}

func TestSettingsThatContradictTheEnrolment(t *testing.T) {
	const (
		domain     = `site.json:1:12: domain: this host has enrolled in the domain "consul"`
		datacenter = `site.json:1:16: datacenter: this host has enrolled in the datacenter "dc1"`
		name       = `site.json:1:15: node_name: this host has enrolled as "web-1"`
	)
	for _, row := range []struct {
		name   string
		host   enrolled
		site   string
		starts bool
		report string // of validate
	}{
		{"another domain", enrolled{}, `{"domain": "example"}`, false, domain},
		{"another domain on a server", enrolled{server: true, importedCA: true}, `{"domain": "example"}`, false, domain},
		{"an edit of enrolment.json", enrolled{domain: "example"}, `{}`, false, `enrolment.json:1:12: domain: this host`},
		{"another datacenter", enrolled{}, `{"datacenter": "dc2"}`, false, datacenter},
		{"a client as a server", enrolled{}, `{"server": true}`, false, `site.json:1:12: server: this host has enrolled as a client`},
		{"another name", enrolled{}, `{"node_name": "web-2"}`, false, name},

		{"the servers may have both names", enrolled{importedCA: true}, `{"domain": "example"}`, true, domain},
		{"nobody verifies names yet", enrolled{step1: true}, `{"domain": "example"}`, true, domain},
		{"a server with another name", enrolled{server: true}, `{"node_name": "web-2"}`, true, name},
		{"another name with a token for it", enrolled{}, `{"node_name": "web-2", "acl": {"tokens": {"agent": "x"}}}`, true, name},
		{"another name while ACLs only report", enrolled{step1: true}, `{"node_name": "web-2"}`, true, name},

		{"other spellings", enrolled{}, `{"domain": "Consul.", "datacenter": "DC1", "node_name": "WEB-1"}`, true, ""},
		{"a second domain", enrolled{}, `{"alt_domain": "example"}`, true, ""},
		{"a server as a client", enrolled{server: true}, `{"server": false}`, true, ""},
		{"a host that does not renew", enrolled{}, `{"domain": "example", "enrolment": {"renew": false}}`, true, ""},
	} {
		t.Run(row.name, func(t *testing.T) {
			o := onHost("10.0.0.5")
			o.Paths = []string{row.host.files(t, file{"site.json", row.site})}

			if _, err := Load(o); (err == nil) != row.starts {
				t.Errorf("the agent must start: %t, but the error is %v", row.starts, err)
			}

			_, problems := Validate(o.Paths)
			if got := problems.Join("\n"); (got == "") != (row.report == "") || !strings.Contains(got, row.report) {
				t.Errorf("validate reports %q, want %q", got, row.report)
			}
		})
	}
}
