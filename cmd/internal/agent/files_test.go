package agent

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"muster/contrib/testkit/testwait"
)

// reloads checks the status of a reload over HTTP, and a part of its reply.
func (a *testAgent) reloads(status int, part string) {
	a.t.Helper()
	if code, reply := a.call("PUT", "/v1/agent/reload", ""); code != status || !strings.Contains(reply, part) {
		a.t.Errorf("reload: %d %q, want %d with %q", code, reply, status, part)
	}
}

// reportsMistake checks that each place where an operator looks names a file, or none if file is "".
func (a *testAgent) reportsMistake(when, file string) {
	a.t.Helper()
	status, _ := a.StatusLine()
	_, why := a.call("GET", "/v1/dns/explain?name=web", "")
	for place, text := range map[string]string{"status": status, "info": a.reporter.Stats()["config"]["first_mistake"], "why": why} {
		if strings.Contains(text, a.dir) != (file != "") || !strings.Contains(text, file) {
			a.t.Errorf("%s: %s says %q, want the file %q", when, place, text, file)
		}
	}
	_, metrics := a.call("GET", "/metrics", "")
	namesFile := strings.Contains(metrics, `muster_config_wrong_file{file="`+filepath.Join(a.dir, file)+`"} 1`)
	if strings.Contains(metrics, "\nmuster_config_mistakes 0\n") != (file == "") || namesFile != (file != "") {
		a.t.Errorf("%s: the metric is wrong", when)
	}
}

func TestRestartWithAWrongServiceFile(t *testing.T) {
	first := startAgent(t, t.TempDir(), map[string]string{"web.json": `{"service": {"name": "web", "address": "192.0.2.1"}}`})
	first.write("web.json", `{"service": {"name": "web", "address": "192.0.2.2"}}`)
	if got := first.reporter.Stats()["config"]["changed_files"]; got != filepath.Join(first.dir, "web.json") {
		t.Errorf("changed before the reload: %q", got)
	}
	first.reloads(200, "~1 service")
	first.reportsMistake("after a reload", "")

	first.write("web.json", `{"service": {"name": "web", "adress": "192.0.2.3"}}`)
	first.write("x.json", `{"service": {"name": "x", "prot": 1}}`)
	first.reloads(400, "adress")
	first.reportsMistake("after a refused reload", "web.json")
	if n := strings.Count(first.log.String(), "configuration not reloaded"); n != 2 {
		t.Errorf("%d log lines for two mistakes", n)
	}
	if err := first.Close(); err != nil {
		t.Fatal(err)
	}

	a := setup{dataDir: first.dataDir, configDir: first.dir, after: first}.start(t)
	a.resolves("the last accepted address", "web.service.consul", "192.0.2.2")
	a.reportsMistake("after the restart", "web.json")
	a.write("web.json", `{"service": {"name": "web", "address": "192.0.2.3"}}`)
	a.reloads(400, "prot")
	a.write("x.json", "")
	a.reloads(200, "~1 service")
	a.resolves("corrected", "web.service.consul", "192.0.2.3")
	a.reportsMistake("corrected", "")
}

func TestReloadOfEmptiedFiles(t *testing.T) {
	a := startAgent(t, "", map[string]string{"web.json": `{"service": {"name": "web"}}`, "meta.json": `{"node_meta": {"rack": "a"}}`})
	a.write("web.json", "")
	a.reloads(200, "-1 service")

	a.write("meta.json", "")
	a.reloads(400, "meta.json: is empty, but had content")
	a.reportsMistake("after the refusal", "meta.json")

	a.write("meta.json", "{}")
	a.reloads(200, "node meta")
}

func TestAcceptedFilesThatCannotBeSavedStopNothing(t *testing.T) {
	dataDir := t.TempDir()
	if err := os.MkdirAll(filepath.Join(dataDir, "accepted-config", "in the way"), 0o700); err != nil {
		t.Fatal(err)
	}
	a := startAgent(t, dataDir, nil)
	a.write("web.json", `{"service": {"name": "web", "address": "192.0.2.1"}}`)
	a.reloads(200, "+1 service")
	if n := strings.Count(a.log.String(), "save the accepted config files"); n != 1 {
		t.Errorf("the log names the failure %d times", n)
	}
}

func TestReloadNamesServicesThatDNSLacks(t *testing.T) {
	a := startAgent(t, "", nil)
	a.write("a.json", `{"services": [{"name": "web", "address": "10.0.0.311"}, {"name": "my.api"}], "session_ttl_min": "1s"}`)
	a.reloads(200, "\nWarning: session_ttl_min: without effect")
	a.reloads(200, `"10.0.0.311" is not an IP address, and DNS leaves it out of service "web"`)
	a.reloads(200, `"my.api"`)
	if reply, err := a.Reload(); err != nil || strings.Count(reply, "\nWarning: ") != 2 {
		t.Errorf("other warnings are repeated: %q, %v", reply, err)
	}
}

func TestReloadNamesServicesThatACLsRefuse(t *testing.T) {
	a := startAgent(t, "", map[string]string{"acl.json": `{"acl": {"enabled": true, "default_policy": "deny", "tokens": {"initial_management": "root"}}}`})
	a.write("a.json", `{"services": [{"name": "web"}, {"name": "db", "token": "root"}]}`)
	testwait.Equal(t, "the refused services", "web", func() string {
		reply, _ := a.Reload()
		return strings.Join(regexp.MustCompile(`web|db`).FindAllString(reply, -1), " ")
	})
}

func TestAutoReloadFollowsAConfigMap(t *testing.T) {
	a := startAgent(t, "", map[string]string{"a.json": `{"auto_reload_config": true}`})
	in := func(name string) string { return filepath.Join(a.dir, name) }
	for i, address := range []string{"192.0.2.1", "192.0.2.2"} {
		version := "..v" + address
		err := os.Mkdir(in(version), 0o700)
		a.write(version+"/web.json", `{"service": {"name": "web", "address": "`+address+`"}}`)
		err = errors.Join(err, os.Symlink(version, in("..new")), os.Rename(in("..new"), in("..data")))
		if i == 0 {
			err = errors.Join(err, os.Symlink("..data/web.json", in("web.json")))
		}
		if err != nil {
			t.Fatal(err)
		}
		a.resolves(version, "web.service.consul", address)
	}
}
