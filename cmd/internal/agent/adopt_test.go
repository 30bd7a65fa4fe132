package agent

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"muster/catalog"
	"muster/cmd/internal/config"
	"muster/contrib/testkit/testwait"
)

// consulDir returns a copy of the data directory that a real Consul wrote, with more files by name.
func consulDir(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("../migration/consuldata/testdata/data-dir")); err != nil {
		t.Fatal(err)
	}
	avoidRecordedPorts(t, dir)

	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// avoidRecordedPorts points the checks in Consul's directory at a closed port. A program of this machine may listen on
// the ports that were recorded.
func avoidRecordedPorts(t *testing.T, dir string) {
	t.Helper()
	closed := fmt.Appendf(nil, "127.0.0.1:%d", freshPort(t))
	recorded := regexp.MustCompile(`127\.0\.0\.1:\d+`)

	checks, err := os.ReadDir(filepath.Join(dir, "checks"))
	if err != nil {
		t.Fatal(err)
	}

	for _, check := range checks {
		if check.IsDir() {
			continue
		}

		path := filepath.Join(dir, "checks", check.Name())
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, recorded.ReplaceAll(text, closed), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func (a *testAgent) checkIs(id string, status catalog.Status, output string) {
	a.t.Helper()
	testwait.NoError(a.t, "check "+id, func() error {
		if s, _ := a.store.CheckState(id); s.Status != status || !strings.Contains(s.Output, output) {
			return fmt.Errorf("%s %q, want %s with %q", s.Status, s.Output, status, output)
		}
		return nil
	})
}

func TestAdoptConsul(t *testing.T) {
	scenario(t)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	old := consulDir(t, map[string]string{
		"services/db": `{"Service": {"ID": "db", "Service": "db"}}`,
		"checks/db":   fmt.Sprintf(`{"Check": {"CheckID": "db", "ServiceID": "db"}, "ChkType": {"TCP": %q, "Interval": 3600000000000, "SuccessBeforePassing": 1000}}`, l.Addr()),
		"checks/new":  `{"Check": {"CheckID": "new", "ServiceID": "db", "Status": "passing"}, "ChkType": {"TTL": 3600000000000, "Status": "passing"}}`,
		"checks/fast": `{"Check": {"CheckID": "fast", "ServiceID": "late"}, "ChkType": {"TCP": ":1", "Interval": 1000}}`,
		"checks/75688b0220ad16c4e02152b6c2b56424": `{"Check": {"CheckID": "disk", "ServiceID": "late"}, "ChkType": {"DockerContainerID": "c", "ScriptArgs": ["true"]}}`,
	})
	config := fmt.Sprintf("adopt_consul = %q\nservice { name = \"file\", check { ttl = \"1h\" } }\n", old)
	s := setup{dataDir: t.TempDir(), files: map[string]string{"a.hcl": config}}
	a := s.start(t)
	a.resolves("a probed service", "db.service.consul", "127.0.0.1")
	a.checkIs("beat", catalog.Passing, "fine")
	a.checkIs("new", catalog.Passing, "")
	a.checkIs("service:file", catalog.Passing, "")
	a.checkIs("file-tcp", catalog.Critical, "")
	a.checkIs("service:late", catalog.Critical, "")
	a.checkIs("_service_maintenance:parked", catalog.Critical, "")
	a.checkIs("service:job", catalog.Critical, "script checks registered over HTTP are switched off")
	a.checkIs("fast", catalog.Critical, "not run: interval")
	a.checkIs("disk", catalog.Critical, "no checks in containers")
	a.mustPut("/v1/agent/check/warn/beat", "")
	a.mustPut("/v1/agent/service/deregister/db", "")
	if err := a.Close(); err != nil {
		t.Fatal(err)
	}

	s.after, s.files["a.hcl"] = a, config+"enable_script_checks = true"
	a = s.start(t)
	a.checkIs("service:job", catalog.Passing, "")
	a.checkIs("beat", catalog.Warning, "")
	a.shows("/v1/agent/service/db", 404, "")
}

func TestAdoptConsulTokens(t *testing.T) {
	scenario(t)
	a := startAgent(t, t.TempDir(), map[string]string{"a.hcl": fmt.Sprintf("adopt_consul = %q\nacl { enabled = true, enable_token_persistence = true }", consulDir(t, nil))})
	own := a.enforcer.Tokens()
	if got, want := own.ForAgent()+" "+a.store.ReadToken("beat", own), "11111111-0000-4000-8000-000000000001 22222222-0000-4000-8000-000000000002"; got != want {
		t.Errorf("the tokens of the agent and of a check: %s, want %s", got, want)
	}
}

func TestAdoptConsulStopsAtDamage(t *testing.T) {
	old := consulDir(t, map[string]string{"checks/cut": `{"Check": {`})
	s := setup{dataDir: t.TempDir(), files: map[string]string{"a.hcl": fmt.Sprintf("adopt_consul = %q", old)}}
	if _, err := s.make(t); err == nil || !strings.Contains(err.Error(), "checks/cut:1:") {
		t.Fatalf("got %v, want the position in the file", err)
	}
	if saved, _ := filepath.Glob(filepath.Join(s.dataDir, "local/services/*")); len(saved) > 0 {
		t.Errorf("adopted %v", saved)
	}
	if _, err := os.Stat(filepath.Join(s.dataDir, config.AdoptedFile)); err == nil {
		t.Error("the adoption counts as done")
	}
}
