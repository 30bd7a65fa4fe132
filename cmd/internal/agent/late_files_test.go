package agent

import (
	"fmt"
	"os"
	"testing"

	"muster/cmd/internal/config"
	"muster/consensus/certs"
	"muster/contrib/testkit/testwait"
)

const currentSettings = "/v1/health/ready?current-settings"

func TestADamagedCertificateClosesOnlyHTTPS(t *testing.T) {
	ca := newTestCA(t)
	ca.issue("https", certs.RoleServer)
	first := startAgent(t, t.TempDir(), map[string]string{
		"web.json": `{"service": {"name": "web", "address": "192.0.2.1"}}`,
		"https.json": fmt.Sprintf(`{"ports": {"https": 0}, "tls": {"https": {"cert_file": %q, "key_file": %q}}}`,
			ca.path("https.pem"), ca.path("https-key.pem")),
	})
	if err := first.Close(); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(ca.path("https.pem"), 100); err != nil {
		t.Fatal(err)
	}

	a := setup{dataDir: first.dataDir, configDir: first.dir, after: first}.start(t)
	a.resolves("without HTTPS", "web.service.consul", "192.0.2.1")
	a.reportsMistake("without HTTPS", "https.json")
	a.shows(currentSettings, 503, "HTTPS is closed")
	if open := a.Agent.http.TLSAddrs(); len(open) > 0 {
		t.Errorf("HTTPS listens at %v", open)
	}

	ca.issue("https", certs.RoleServer)
	testwait.Equal(t, "the listeners of HTTPS", "1", func() string { return fmt.Sprint(len(a.Agent.http.TLSAddrs())) })
	a.reportsMistake("with a new certificate", "")
	a.shows(currentSettings, 200, "ready")
}

func TestFormerSettingsPassNoRollout(t *testing.T) {
	started := false
	a := setup{tweak: func(cfg *config.Config) {
		if !started {
			cfg.Origin.FormerSettings = true
			cfg.Origin.Mistakes = []string{"a typo"}
			cfg.Origin.First.File = "acl.json"
			started = true
		}
	}}.start(t)
	a.shows("/v1/health/ready", 200, "ready")
	a.shows(currentSettings, 503, "because of a mistake: acl.json")

	a.write("acl.json", `{"acl": {"enabled": true}}`)
	a.reloads(200, "a restart of the agent is needed")
	a.shows(currentSettings, 503, "until a restart: acl.enabled")

	a.write("acl.json", "{}")
	a.reloads(200, "nothing changed")
	a.shows(currentSettings, 200, "ready")
}

func TestWithACLsReadinessNamesNoFile(t *testing.T) {
	a := setup{tweak: func(cfg *config.Config) {
		cfg.ACL.Enabled = true
		cfg.Origin.FormerSettings = true
		cfg.Origin.Mistakes = []string{"a typo"}
		cfg.Origin.First.File = "acl.json"
	}}.start(t)
	a.shows(currentSettings, 503, "not ready: some of the agent's settings are not in force")
}
