package consuldata

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"muster/catalog"
)

func TestReadAgent(t *testing.T) {
	a, err := ReadAgent("testdata/data-dir")
	if err != nil {
		t.Fatal(err)
	}
	const app = "22222222-0000-4000-8000-000000000002"
	equal(t, "services, checks, heartbeats", []int{len(a.Services), len(a.Checks), len(a.Heartbeats)}, []int{4, 7, 3})
	equal(t, "tokens", a.Tokens, map[string]string{"agent": "11111111-0000-4000-8000-000000000001"})
	equal(t, "service", find(t, a.Services, func(s catalog.ServiceDefinition) bool { return s.Name == "web" }), catalog.ServiceDefinition{
		ID: "web-1", Name: "web", Port: 8080, Tags: []string{"v1"}, Meta: map[string]string{"a": "b"}, Weights: &catalog.DefaultWeights, Token: app,
	})
	check := func(id string) catalog.CheckDefinition {
		return find(t, a.Checks, func(c catalog.CheckDefinition) bool { return c.ID == id })
	}
	equal(t, "check", check("service:web-1:1"), catalog.CheckDefinition{
		ID: "service:web-1:1", Name: "Service 'web' check", ServiceID: "web-1", Token: app, HTTP: "http://127.0.0.1:8080/health",
		Header: map[string][]string{"X-A": {"1"}}, Interval: 10 * time.Second, DeregisterCriticalServiceAfter: time.Hour,
	})
	equal(t, "script", check("service:job").Args, []string{"true"})
	equal(t, "status of a check that was registered as passing", check("service:late").Status, "")
}

func TestStatusOfRegistration(t *testing.T) {
	registered := time.Unix(1000, 0)
	for _, c := range []struct {
		status, update string
		want           []Heartbeat
	}{
		{"passing", "", []Heartbeat{{"a", catalog.Passing, "", 1060}}},
		{"critical", "", nil},
		{"passing", `{"CheckID": "a", "Status": "critical", "Expires": 1070}`, []Heartbeat{{"a", catalog.Critical, "", 1070}}},
	} {
		dir := t.TempDir()
		files := fstest.MapFS{"checks/a": {Data: []byte(`{"Check": {"CheckID": "a", "Status": "` + c.status + `"}, "ChkType": {"TTL": 60000000000}}`)}}
		if c.update != "" {
			files["checks/state/a"] = &fstest.MapFile{Data: []byte(c.update)}
		}
		if err := errors.Join(os.CopyFS(dir, files), os.Chtimes(filepath.Join(dir, "checks/a"), registered, registered)); err != nil {
			t.Fatal(err)
		}
		a, err := ReadAgent(dir)
		if err != nil {
			t.Fatal(err)
		}
		equal(t, c.status+" "+c.update, slices.Collect(maps.Values(a.Heartbeats)), c.want)
	}
}

func TestBadDirectories(t *testing.T) {
	for _, c := range []struct{ file, text, want string }{
		{"services/a.tmp", "{", ""},
		{"checks/a", `{"Check": {"CheckID": "a"`, "checks/a:1:"},
		{"checks/a", "", "checks/a: has no ID; repair the file"},
		{"services/a", `{"Service": {"ID": "a", "Port": []}}`, "services/a:1:33"},
		{"other/a", "", "is not the data directory of a Consul agent"},
	} {
		path := filepath.Join(t.TempDir(), c.file)
		if err := os.Mkdir(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(c.text), 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := ReadAgent(filepath.Dir(filepath.Dir(path)))
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s with %q: got %v, want %q", c.file, c.text, err, c.want)
		}
	}
}
