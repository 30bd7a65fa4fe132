package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"muster/cmd/internal/tools/doctor"
	"muster/cmd/muster/console/consoletest"
	"muster/contrib/testkit/testhost"
)

// runDoctor returns doctor's findings by check, one per line. On a busy machine a check can run out of time, and doctor
// then runs again.
func runDoctor(t *testing.T, args ...string) (found map[string]string, code int) {
	t.Helper()
	eventually(t, "all checks to end", func() (bool, string) {
		found, code = runDoctorOnce(t, args...)
		text := fmt.Sprint(found)
		return !strings.Contains(text, "did not end in time"), text
	})

	return found, code
}

func runDoctorOnce(t *testing.T, args ...string) (found map[string]string, code int) {
	t.Helper()
	stdout, stderr, code := consoletest.Run(t, program, "", nil, append([]string{"doctor", "-format", "json"}, args...)...)
	var list []doctor.Finding
	if err := json.Unmarshal([]byte(stdout), &list); err != nil || stderr != "" {
		t.Fatalf("%v, stderr %q: %s", err, stderr, stdout)
	}
	found = map[string]string{}
	for _, f := range list {
		found[f.Check] = strings.TrimPrefix(found[f.Check]+"\n"+string(f.Level)+" "+f.Text, "\n")
	}
	return found, code
}

func wantFindings(t *testing.T, found, want map[string]string) {
	t.Helper()
	for check, text := range want {
		if !strings.HasPrefix(found[check], text) {
			t.Errorf("%s: %q, want %q", check, found[check], text)
		}
	}
}

// TestDoctor checks a running agent, a stopped one, and one with an invalid config file.
func TestDoctor(t *testing.T) {
	t.Parallel()
	data, config := t.TempDir(), t.TempDir()
	bind := testhost.PreferAddr("127.88.9.1")
	lan := fmt.Sprint(testhost.FreshPort(t))
	wan := fmt.Sprint(testhost.FreshPort(t))
	dns := fmt.Sprint(testhost.FreshPort(t))
	fixed := `{"ports": {"serf_lan": ` + lan + `, "serf_wan": ` + wan + `}, "server": true, "bootstrap": true, "bind_addr": "` + bind + `", "node_name": "n1",
		"encrypt": "b2xkb2xkb2xkb2xkb2xkbw=="}`
	file := filepath.Join(config, "agent.json")
	if err := os.WriteFile(file, []byte(fixed), 0o600); err != nil {
		t.Fatal(err)
	}
	agent := startProcess(t, "-config-dir", config, "-data-dir", data, "-serf-lan-port", lan, "-serf-wan-port", wan, "-dns-port", dns)
	var found map[string]string
	eventually(t, "a leader", func() (bool, string) {
		var code int
		found, code = runDoctor(t, "-http-addr", agent.http, "-config-dir", config)
		return code == 0, found["quorum"]
	})

	ports := "ok 6 ports, all the agent's"
	if runtime.GOOS != "linux" {
		ports = "skip cannot see which processes listen"
	}
	wantFindings(t, found, map[string]string{
		"agent": "ok n1, a server in dc1, version " + readBuildInfo().Version, "catalog": "ok index ", "quorum": "warn 1 server with a vote, none may fail",
		"members": "ok 1 alive, 1 server among them", "datacenters": "ok no other is known", "versions": "ok all members are " + readBuildInfo().Version,
		"ports": ports, "gossip": "ok no other member is alive", "keyring": "ok WAN: 1 member, the same key on all\nok LAN",
		"certificates": "ok none are in use", "resolver": "warn the machine's resolver does not answer",
		"config": "ok no mistake in ", "snapshots": "warn the servers make none",
	})
	if got := found["clock"]; !strings.Contains(got, "the agent's machine agrees") {
		t.Errorf("clock: %s", got)
	}
	if code := agent.stop(syscall.SIGTERM); code != 0 {
		t.Errorf("the agent ended with %d", code)
	}

	if err := os.WriteFile(file, []byte(strings.Replace(fixed, "{", `{"data_dir": "`+data+`", `, 1)), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(file, 0o644); err != nil {
		t.Fatal(err)
	}
	found, code := runDoctor(t, "-http-addr", agent.http, "-config-dir", config)
	if code != 1 {
		t.Errorf("exit code %d with no agent", code)
	}
	wantFindings(t, found, map[string]string{
		"agent": "FAIL nothing listens at http://" + agent.http, "config": "warn everyone may read the gossip key: " + file, "quorum": "skip the agent does not answer",
		"gossip": "skip", "certificates": "ok none",
	})
	if err := os.WriteFile(file, []byte(`{"datacentre": "x"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	found, _ = runDoctor(t, "-http-addr", agent.http, "-config-dir", config)
	wantFindings(t, found, map[string]string{"config": "FAIL 1 mistake: " + file + ":1:2: datacentre", "ports": "skip the agent's settings are not known"})
}

func TestRunbookHint(t *testing.T) {
	const anyAgent = "\nRunbook: /ui/docs/fix/runbook.md on any agent\n"
	for _, c := range []struct {
		agent string
		found doctor.Finding
		want  string
	}{
		{"http://127.0.0.1:8500", doctor.Finding{Check: "clock", Level: doctor.OK}, ""},
		{"http://127.0.0.1:8500", doctor.Finding{Check: "disk", Level: doctor.Warn}, "\nRunbook: http://127.0.0.1:8500/ui/docs/fix/runbook.md\n"},
		{"http://127.0.0.1:8500", doctor.Finding{Check: "agent", Level: doctor.Fail}, anyAgent},
		{"unix:///run/muster.sock", doctor.Finding{Check: "disk", Level: doctor.Fail}, anyAgent},
	} {
		if got := runbookHint(c.agent, []doctor.Finding{c.found}); got != c.want {
			t.Errorf("%v: %q, want %q", c, got, c.want)
		}
	}
}

func TestPrintFindings(t *testing.T) {
	found := []doctor.Finding{{Check: "disk", Level: doctor.Fail, Text: "is\nfull\x1b[2J", Remedy: "make room"}, {Check: "clock", Level: doctor.OK, Text: "agrees"}}
	for colour, want := range map[bool]string{
		false: "FAIL disk: is full [2J. Make room\nok   clock: agrees\n",
		true:  "\x1b[1;31mFAIL\x1b[0m disk: is full [2J. Make room\n\x1b[32mok  \x1b[0m clock: agrees\n",
	} {
		var out strings.Builder
		if printFindings(&out, found, colour); out.String() != want {
			t.Errorf("%q, want %q", out.String(), want)
		}
	}
	consoletest.Example{Args: "doctor extra", Code: 2, Stderr: `unexpected argument "extra"`}.Check(t, program)
}

// unpackBundle returns the files of a bundle by relative name. It also decompresses nested gzip files.
func unpackBundle(t *testing.T, file string) map[string]string {
	t.Helper()
	f, err := os.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if info, err := f.Stat(); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("mode %v, %v", info.Mode(), err)
	}
	zip, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]string{}
	for r := tar.NewReader(zip); ; {
		h, err := r.Next()
		if err == io.EOF {
			return files
		}
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(r)
		if err != nil {
			t.Fatal(err)
		}
		if inner, err := gzip.NewReader(bytes.NewReader(body)); err == nil {
			if body, err = io.ReadAll(inner); err != nil {
				t.Fatalf("%s: %v", h.Name, err)
			}
		}
		_, name, _ := strings.Cut(h.Name, "/")
		files[name] = string(body)
	}
}

// No file of a bundle contains a secret, wherever the agent got it from.
func TestDebugWithoutSecrets(t *testing.T) {
	binary(t) // build before leaving the package's directory
	t.Chdir(t.TempDir())
	consoletest.MustRun(t, program, "tls ca create", "tls cert create -server -node n1")
	// The check's target echoes the request, so that the secrets end up in the check's output.
	echo := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.WriteHeader(http.StatusTeapot)
		body, _ := io.ReadAll(r.Body)
		fmt.Fprintf(w, "X-Vault-Token: %s\nAuthorization: %s\n%s", r.Header.Get("X-Vault-Token"), r.Header.Get("Authorization"), body)
	}))
	defer echo.Close()
	const key = "b2xkb2xkb2xkb2xkb2xkbw=="
	at := strings.TrimPrefix(echo.URL, "http://")
	config := map[string]any{
		"node_name": "n1", "server": true, "bootstrap": true, "bind_addr": "127.0.0.1", "data_dir": "data", "encrypt": key, "enable_debug": true, "log_level": "debug",
		"tls": map[string]any{"internal_rpc": map[string]any{
			"ca_file": "muster-agent-ca.pem", "cert_file": "dc1-server-consul-0.pem", "key_file": "dc1-server-consul-0-key.pem",
			"verify_incoming": true, "verify_outgoing": true, "verify_server_hostname": true}},
		"acl":                        map[string]any{"tokens": map[string]any{"agent": "secret-acl"}},
		"enable_local_script_checks": true,
		"services": []any{map[string]any{"name": "web", "port": 80, "token": "secret-service", "checks": []any{
			map[string]any{"http": "http://user:secret-user@" + at + "/x?apikey=secret-query", "interval": "1s", "method": "POST", "body": `{"password": "secret-body"}`,
				"header": map[string]any{"X-Vault-Token": []string{"secret-header"}}},
			map[string]any{"http": "http://user:secret-refused@127.0.0.1:1/x?a=secret-refused-query", "interval": "1s"},
			map[string]any{"args": []string{"/bin/sh", "-c", "echo DB_PASSWORD=secret-script; exit 2"}, "interval": "1s"},
		}}},
		"watches": []any{
			map[string]any{"type": "services", "handler_type": "http", "token": "secret-watch", "http_handler_config": map[string]any{
				"path": "http://user:secret-hook@127.0.0.1:1/?t=secret-hook-query", "header": map[string]any{"Authorization": []string{"Bearer secret-hook-header"}}}},
			map[string]any{"type": "nodes", "args": []string{"/bin/sh", "-c", "echo token: secret-handler; exit 1"}},
		},
	}
	text, err := json.Marshal(config)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile("agent.json", text, 0o600); err != nil {
		t.Fatal(err)
	}
	agent := startProcess(t, "-config-file", "agent.json")
	env := map[string]string{"MUSTER_HTTP_ADDR": agent.http, "MUSTER_HTTP_TOKEN": "secret-own"}
	eventually(t, "the checks", func() (bool, string) {
		_, body := agent.get("/v1/agent/checks")
		return strings.Count(body, `"critical"`) == 3 && strings.Contains(body, "teapot") && strings.Contains(body, "refused") && strings.Contains(body, "DB_PASSWORD"), body
	})
	if _, stderr, code := consoletest.Run(t, program, "", env, "kv", "put", "k", "secret-value"); code != 0 {
		t.Fatal(stderr)
	}
	stdout, stderr, code := consoletest.Run(t, program, "", env, "debug", "-duration", "2s", "-interval", "1s", "-output", "b")
	stderr = regexp.MustCompile(`(?m)^Gathering: .*\n`).ReplaceAllString(stderr, "") // progress, on a busy machine
	if code != 0 || stdout != "Saved debug bundle: b.tar.gz\n" || stderr != "" {
		t.Fatalf("exit code %d, %q, %q", code, stdout, stderr)
	}
	files := unpackBundle(t, "b.tar.gz")
	for name, part := range map[string]string{
		"agent.json": `"DebugConfig"`, "host.json": `"hostname"`, "members.json": `"n1"`, "checks.json": "teapot", "raft.json": `"Leader": true`, "autopilot.json": `"Healthy"`,
		"autopilot-config.json": `"CleanupDeadServers"`, "usage.json": `"dc1"`, "doctor.json": `"Check": "quorum"`, "0001/metrics.prom": "muster_build_info", "0001/metrics.json": `"Gauges"`,
		"0001/heap.prof": "", "0001/goroutine.prof": "", "profile.prof": "", "trace.out": "", "muster.log": " [DEBUG] ", "index.json": `"Node": "n1"`,
	} {
		if body, has := files[name]; !has || !strings.Contains(body, part) {
			t.Errorf("%s (%v) holds no %s: %.300s", name, has, part, body)
		}
	}
	private, err := os.ReadFile(filepath.Join("dc1-server-consul-0-key.pem"))
	if err != nil {
		t.Fatal(err)
	}
	secrets := []string{"secret-", key, "oldoldoldoldoldold", "dXNlcjpzZWNyZXQt", strings.Split(string(private), "\n")[1]}
	for name, body := range files {
		for _, secret := range secrets {
			if i := strings.Index(body, secret); i >= 0 {
				t.Errorf("%s holds %s: %q", name, secret, body[max(0, i-120):min(len(body), i+60)])
			}
		}
	}
}

func TestDebug(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("there.tar.gz", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	self := map[string]string{"GET /v1/agent/self": `200 {"Config":{"NodeName":"n1"},"DebugConfig":{},"Stats":{}}`, "GET /v1/agent/members": "200 []"}
	for _, e := range []consoletest.Example{
		{Args: "debug -capture members -capture pprof -output made.tar.gz", Responses: self, Requests: "GET /v1/agent/self\nGET /v1/agent/members",
			Stdout: "Saved debug bundle: made.tar.gz\n", Stderr: "Warning: pprof: the agent gives no profiles: enable_debug is not set\n"},
		{Args: "debug -capture host -output host", Responses: self, Requests: "GET /v1/agent/self\nGET /v1/agent/host", Stdout: "Saved debug bundle: host.tar.gz\n",
			Stderr: "Warning: host: the agent answered 500: no answer for GET /v1/agent/host\n"},
		{Args: "debug -output there", Code: 1, Stderr: "-output: open there.tar.gz: file exists"},
		{Args: "debug -output none", Requests: "GET /v1/agent/self", Code: 1, Stderr: "the agent answered 500"},
		{Args: "debug -capture all", Code: 2, Stderr: `-capture "all" is not one of agent, `},
		{Args: "debug -interval 10ms", Code: 2, Stderr: "-interval 10ms is under a second"},
		{Args: "debug x", Code: 2, Stderr: `unexpected argument "x"`},
	} {
		e.Check(t, program)
	}
	if _, err := os.Stat("none.tar.gz"); err == nil {
		t.Error("a bundle of an agent that does not answer is there")
	}
	if files := unpackBundle(t, "made.tar.gz"); len(files) != 2 || files["members.json"] != "[]\n" {
		t.Errorf("%q", files)
	}
}

// interrupter cancels a command's context on its first output, as Ctrl-C would.
type interrupter struct {
	bytes.Buffer
	interrupt context.CancelFunc
}

func (i *interrupter) Write(p []byte) (int, error) {
	i.interrupt()
	return i.Buffer.Write(p)
}

func TestMonitorStreamsUntilInterrupted(t *testing.T) {
	asked := make(chan string, 1)
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked <- r.URL.RequestURI()
		_, _ = io.WriteString(w, "one line\n")
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
	}))
	defer srv.Close()
	ctx, cancel := context.WithCancel(t.Context())
	out := &interrupter{interrupt: cancel}
	var stderr bytes.Buffer
	code := program.Run(ctx, consoletest.SplitArgs("muster monitor -log-level=DEBUG -log-json -http-addr "+srv.URL), nil, out, &stderr, func(string) string { return "" })
	if code != 0 || out.String() != "one line\n" || stderr.Len() > 0 {
		t.Errorf("exit code %d, stdout %q, stderr %q", code, out, &stderr)
	}
	if got := <-asked; got != "/v1/agent/monitor?logjson=true&loglevel=debug" {
		t.Errorf("asked %s", got)
	}
}

func TestMonitorReportsEndOfLog(t *testing.T) {
	agent := consoletest.NewAgent(t, map[string]string{"GET /v1/agent/monitor?loglevel=info": "200 last words\n"})
	stdout, stderr, code := consoletest.Run(t, program, "", map[string]string{"CONSUL_HTTP_ADDR": agent.Addr}, "monitor")
	if code != 1 || stdout != "last words\n" || !strings.Contains(stderr, "ended the log") {
		t.Errorf("exit code %d, stdout %q, stderr %q", code, stdout, stderr)
	}
}

func TestAMissingDiscoverProgramIsAWarning(t *testing.T) {
	for _, tc := range []struct {
		name, settings   string
		installed, warns bool
	}{
		{name: "it is missing", settings: `{"retry_join": ["provider=aws"]}`, warns: true},
		{name: "for the WAN", settings: `{"server": true, "retry_join_wan": ["provider=aws"]}`, warns: true},
		{name: "it is installed", settings: `{"retry_join": ["provider=aws"]}`, installed: true},
		{name: "nothing needs it", settings: `{"retry_join": ["127.0.0.1"]}`},
	} {
		t.Run(tc.name, func(t *testing.T) {
			programs := t.TempDir()
			t.Setenv("PATH", programs)
			if tc.installed {
				if err := os.WriteFile(filepath.Join(programs, "muster-discover"), nil, 0o700); err != nil {
					t.Fatal(err)
				}
			}

			dir := consoletest.WriteFiles(t, map[string]string{"a.json": tc.settings})
			for _, args := range [][]string{{"validate", dir}, {"agent", "-check", "-dev", "-config-dir", dir}} {
				_, stderr, code := consoletest.Run(t, program, "", nil, args...)
				if code != 0 || strings.Contains(stderr, "muster-discover") != tc.warns {
					t.Errorf("%s ends with %d and says %q, want a warning: %t", args[0], code, stderr, tc.warns)
				}
			}
		})
	}
}

func TestValidate(t *testing.T) {
	dir := consoletest.WriteFiles(t, map[string]string{
		"good.json":  `{"datacenter": "dc1", /* why not */ "service": {"name": "web", "port": 80},}`,
		"bad.json":   "{\n  \"datacentre\": \"dc1\",\n  \"service\": {\"name\": \"we b\", \"port\": 80000}\n}",
		"empty.json": "",
		"mesh.json":  `{"connect": {"enabled": true}}`,
		"unit.json":  `{"service": {"name": "web", "check": {"tcp": "127.0.0.1:80", "interval": "1s", "timeout": 5}}}`,
	})
	at := func(name string) string { return filepath.Join(dir, name) }
	for _, e := range []consoletest.Example{
		{Args: "validate " + at("good.json") + " " + at("empty.json"), Stdout: "Configuration is valid!\n"},
		{Args: "validate " + at("good.json") + " -quiet"},
		{Args: "validate " + at("bad.json"), Code: 1, Stderr: at("bad.json") + `:2:3: datacentre: unknown key, did you mean "datacenter"?`},
		{Args: "validate -quiet " + at("bad.json"), Code: 1, Stderr: "Error: the configuration has 2 mistakes\n"},
		{Args: "validate " + at("unit.json"), Code: 1, Stderr: `write "5s"`},
		{Args: "validate -as-agent " + at("unit.json"), Stdout: "Configuration is valid!\n", Stderr: "Warning: " + at("unit.json") + ":1:91: service.check.timeout"},
		{Args: "validate " + dir, Code: 1, Stderr: "port"},
		{Args: "validate " + at("mesh.json"), Stdout: "Configuration is valid!\n", Stderr: "Warning: "},
		{Args: "validate " + at("none.json"), Code: 1, Stderr: "cannot be read"},
		{Args: "validate", Code: 2, Stderr: "PATH is missing"},
		{Args: "validate -format json " + at("empty.json"), Stdout: "{\n    \"Valid\": true,\n    \"Warnings\": [],\n    \"Problems\": []\n}\n"},
	} {
		e.Check(t, program)
	}
	stdout, _, code := consoletest.Run(t, program, "", nil, "validate", "-format=json", at("bad.json"))
	if code != 1 || !strings.Contains(stdout, `"Valid": false`) || strings.Count(stdout, `"Message"`) != 2 || !strings.Contains(stdout, `"Line": 2`) {
		t.Errorf("exit code %d: %s", code, stdout)
	}
}

// Without recursors, why and doctor name the services whose address is a host name.
func TestServicesWithHostNames(t *testing.T) {
	t.Parallel()

	dir := t.TempDir()
	const settings = `{"server": true, "bootstrap": true, "bind_addr": "127.0.0.1",
		"dns_config": {"recursor_domains": {"corp.example": ["127.88.9.8"]}},
		"services": [
			{"name": "db", "address": "db.example.com"}, {"name": "crm", "address": "crm.corp.example"},
			{"name": "inner", "address": "web.service.consul"}, {"name": "web", "address": "2001:db8::a"}]}`
	if err := os.WriteFile(filepath.Join(dir, "agent.json"), []byte(settings), 0o600); err != nil {
		t.Fatal(err)
	}
	agent := startProcess(t, "-config-dir", dir, "-data-dir", t.TempDir())

	eventually(t, "doctor's warning", func() (bool, string) {
		found, _ := runDoctor(t, "-http-addr", agent.http)
		const want = "warn programs here get no address for db (db.example.com), because"
		return strings.HasPrefix(found["recursors"], want), found["recursors"]
	})

	for service, advised := range map[string]bool{"db": true, "crm": false, "inner": false} {
		stdout, _, _ := consoletest.Run(t, program, "", nil, "why", "-http-addr", agent.http, service)
		if strings.Contains(stdout, `add {"recursors"`) != advised {
			t.Errorf("why %s: want advice: %v\n%s", service, advised, stdout)
		}
	}
}
