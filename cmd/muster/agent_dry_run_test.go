package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"muster/cmd/muster/console/consoletest"
)

// noHTTP keeps a dry run from asking a real agent that may run on this machine.
const noHTTP = "-http-port=-1"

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
		"GET /v1/agent/self":     `200 {"Config": {"NodeName": "h1"}, "DebugConfig": {"DNSOnlyPassing": true}}`,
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
		{running.Addr, complete, 0, []string{
			"2 services and 2 checks. Losses: 0", "Warning: script checks would run as", `"job" (true)`,
			"Warning: dns_config.only_passing is set in Consul",
		}},
		{running.Addr, `node_name = "h2", acl { enabled = true }`, 1, []string{
			"saved tokens", `check "job" would be critical`, `called "h1" in Consul`, `service "web" would be missing`, `check "disk" would be missing`, "Losses: 5",
		}},
		{itself.Addr, complete, 1, []string{"an agent of muster answers there", "CONSUL_HTTP_ADDR"}},
		{denying.Addr, complete, 1, []string{"CONSUL_HTTP_TOKEN"}},
	} {
		data := filepath.Join(t.TempDir(), "data")
		stdout, stderr, code := consoletest.Run(t, program, "", map[string]string{"CONSUL_HTTP_ADDR": c.consul},
			"agent", "-dry-run", noHTTP, "-adopt-consul", old, "-bind", "127.0.0.1", "-data-dir", data, "-hcl", c.settings)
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

// TestAgentCheck checks the exit codes on which the packages decide whether to restart an agent.
func TestAgentCheck(t *testing.T) {
	t.Parallel()
	data, config := t.TempDir(), t.TempDir()
	flags := []string{"-config-dir", config, "-data-dir", data, "-bind", "127.0.0.1", "-server", "-bootstrap"}
	check := func(text string, want int, says ...string) {
		t.Helper()
		if err := os.WriteFile(filepath.Join(config, "a.json"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}

		_, stderr, code := consoletest.Run(t, program, "", nil, append([]string{"agent", "-check"}, flags...)...)
		if code != want {
			t.Errorf("%s: exit code %d, want %d: %s", text, code, want, stderr)
		}
		for _, part := range says {
			if !strings.Contains(stderr, part) {
				t.Errorf("%s: the error lacks %q: %s", text, part, stderr)
			}
		}
	}
	const typo = `{"service": {"name": "web", "prot": 80}}`
	check(typo, 1) // a first start
	check(`{"dns_records": ["docs CNAME pages.example.com"]}`, 0, `Until then, it means "pages.example.com.consul."`)
	check(`{"service": {"name": "web"}}`, 0)
	running := startProcess(t, flags...)
	check(typo, 0)

	// The service "app" is in no file, so a check with a header cannot follow it.
	env := map[string]string{"MUSTER_HTTP_ADDR": running.http}
	if _, stderr, code := consoletest.Run(t, program, "", env, "services", "register", "-name", "app", "-port", "80"); code != 0 {
		t.Fatal(stderr)
	}
	const (
		probe  = `"check": {"id": "app-up", "service_id": "app", "http": "/health", "interval": "1h"`
		header = `, "header": {"Accept": ["text/plain"]}}`
	)
	check(`{`+probe+header+`}`, 1, `check "app-up"`, "define it in one", "write a whole URL")
	check(`{`+probe+header+`, "service": {"name": "app", "port": 80}}`, 0)
	check(`{`+strings.Replace(probe, "/health", "http://127.0.0.1/health", 1)+header+`}`, 0)
	check(`{`+probe+`}}`, 0)

	check(`{"acl": {"enabld": true}}`, 1)
	check(`{"serf_lan": "10.255.255.254"}`, 1) // no address of this host
	check(`{"node_id": "11111111-2222-3333-4444-555555555555"}`, 1)
	check(`{"pid_file": "/no/such/directory/muster.pid"}`, 1)
	check(`{"cert_file": "/none.pem", "key_file": "/none.key"}`, 1)
	if err := os.WriteFile(filepath.Join(data, "accepted-config"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	check(typo, 1) // web would be lost
}
