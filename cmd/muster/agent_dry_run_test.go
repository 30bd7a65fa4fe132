package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"muster/cmd/muster/console/consoletest"
)

func TestAdoptionDryRun(t *testing.T) {
	t.Parallel()
	old := t.TempDir()
	if err := os.CopyFS(old, fstest.MapFS{
		"services/job":    {Data: []byte(`{"Service": {"ID": "job", "Service": "job"}}`)},
		"checks/job":      {Data: []byte(`{"Check": {"CheckID": "job", "ServiceID": "job"}, "ChkType": {"ScriptArgs": ["true"], "Interval": 1000000000}}`)},
		"acl-tokens.json": {Data: []byte(`{"default": "secret"}`)},
	}); err != nil {
		t.Fatal(err)
	}
	running := consoletest.NewAgent(t, map[string]string{
		"GET /v1/agent/self":     `200 {"Config": {"NodeName": "h1"}}`,
		"GET /v1/agent/services": `200 {"job": {}, "web": {}}`,
		"GET /v1/agent/checks":   `200 {"job": {"ServiceID": "job"}, "disk": {}}`,
	})
	denying := consoletest.NewAgent(t, map[string]string{"GET /v1/agent/self": "403 Permission denied"})
	itself := consoletest.NewAgent(t, map[string]string{"GET /v1/agent/self": `200 {"Config": {"NodeName": "h1", "MusterVersion": "0.2.0"}}`})
	const complete = `node_name = "h1", enable_script_checks = true, service { name = "web" }, check { name = "disk", ttl = "1m" }`
	for _, c := range []struct {
		consul, settings string
		code             int
		want             []string
	}{
		{running.Addr, complete, 0, []string{"2 services and 2 checks. Losses: 0"}},
		{running.Addr, `node_name = "h2", acl { enabled = true }`, 1, []string{
			"saved tokens", `check "job" would be critical`, `called "h1" in Consul`, `service "web" would be missing`, `check "disk" would be missing`, "Losses: 5",
		}},
		{itself.Addr, complete, 1, []string{"an agent of muster answers there", "CONSUL_HTTP_ADDR"}},
		{denying.Addr, complete, 1, []string{"CONSUL_HTTP_TOKEN"}},
	} {
		data := filepath.Join(t.TempDir(), "data")
		stdout, stderr, code := consoletest.Run(t, program, "", map[string]string{"CONSUL_HTTP_ADDR": c.consul},
			"agent", "-dry-run", "-adopt-consul", old, "-bind", "127.0.0.1", "-data-dir", data, "-hcl", c.settings)
		for _, want := range c.want {
			if code != c.code || !strings.Contains(stdout+stderr, want) {
				t.Errorf("%s: exit code %d, want %d and %q\n%s%s", c.settings, code, c.code, want, stdout, stderr)
			}
		}
		if _, err := os.Stat(data); err == nil {
			t.Error("the dry run creates the data directory")
		}
	}
}
