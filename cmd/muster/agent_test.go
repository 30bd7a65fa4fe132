package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/urfave/cli/v2"

	"muster/cmd/internal/config"
	"muster/cmd/muster/console"
	"muster/cmd/muster/console/consoletest"
	"muster/contrib/testkit/testwait"
)

// startInProcess runs "muster agent" in this process until the test ends. It returns the HTTP address and a channel
// with the exit code.
func startInProcess(t *testing.T, args ...string) (addr string, ended <-chan int) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	log, stderr := io.Pipe()
	code := make(chan int, 1)
	up := make(chan string, 1)
	go func() {
		args = append([]string{"muster"}, agentArgs(args...)...)
		code <- program.Run(ctx, args, nil, io.Discard, stderr, func(string) string { return "" })
		_ = stderr.Close()
	}()
	followed := make(chan struct{})
	go func() {
		defer close(followed)
		for lines := bufio.NewScanner(log); lines.Scan(); {
			var line struct{ Msg, Protocol, Address string }
			if json.Unmarshal(lines.Bytes(), &line) == nil && line.Msg == "listening" && line.Protocol == "http" {
				up <- line.Address
			}
		}
		close(up)
	}()
	t.Cleanup(func() { cancel(); <-followed })
	addr, ok := <-up
	if !ok {
		t.Fatalf("the agent ended at once with exit code %d", <-code)
	}
	if addr == "" { // otherwise the commands would reach whatever listens on the default address
		t.Fatal("the log does not show where the agent listens")
	}
	return addr, code
}

// The commands work against a real agent as they do against the fake one.
func TestCommandsAgainstAnAgent(t *testing.T) {
	t.Parallel()
	dir := consoletest.WriteFiles(t, map[string]string{"db.json": `{"service": {"name": "db", "port": 5432, "check": {"ttl": "10m", "status": "passing"}}}`})
	service := filepath.Join(consoletest.WriteFiles(t, map[string]string{"web.json": `{"service": {"name": "web", "id": "w/1", "port": 80, "check": {"ttl": "30s"}}}`}), "web.json")
	pid := filepath.Join(t.TempDir(), "pid")
	addr, ended := startInProcess(t, "-dev", "-node", "n1", "-config-dir", dir, "-pid-file", pid)
	for _, tc := range []struct {
		args, stdin string
		stdout      string // a regular expression
		code        int
		advises     bool // it writes to stderr although it succeeds
	}{
		{args: "members", stdout: `(?s)^Node .*\nn1  +127\.0\.0\.1:\d+  alive   server  ` + regexp.QuoteMeta(readBuildInfo().Version) + ` .*dc1\n$`},
		{args: "kv put -flags 7 a/b one", stdout: "Success"},
		{args: "kv put -cas -modify-index 1 a/b two", code: 1},
		{args: "kv get a/b", stdout: "^one\n$"},
		{args: "kv get a//b", stdout: "^one\n$"},
		{args: "kv put a//b -", stdin: "1\n2", stdout: "Success! Data written to: a//b"},
		{args: "kv get -recurse a", stdout: "^a//b:1\n2\na/b:one\n$"},
		{args: "kv export a/b", stdout: `"flags": 7,\n\t\t"value": "b25l"`},
		{args: "kv import -prefix c -", stdin: `[{"key":"a/b","flags":7,"value":"b25l"}]`, stdout: "^Imported: c/a/b\n$"},
		{args: "kv list", stdout: "^a//b\na/b\nc/a/b\n$"},
		{args: "kv delete -recurse a", stdout: "Success"},
		{args: "kv get -keys", stdout: "^c/\n$"},
		{args: "services register " + service, stdout: "^Registered service: web\n$"},
		{args: "services register -name bad -port 70000", code: 1},
		{args: "services register -name tagged -tag v1 -meta a=b -port 81", stdout: "tagged"},
		{args: "maint -enable -reason why -service w/1", stdout: `"w/1" is now enabled`},
		{args: "maint", stdout: `ID:     w/1\n  Reason: why`, advises: true},
		{args: "maint -disable -service w/1", stdout: "disabled"},
		{args: "services deregister -id w/1", stdout: "^Deregistered service: w/1\n$"},
		{args: "services deregister -id w/1", code: 1},
		{args: "catalog datacenters", stdout: "^dc1\n$"},
		{args: "catalog nodes -service consul", stdout: "n1 "},
		{args: "catalog nodes -filter Node_!=_n1 -format json", stdout: `^\[\]\n$`},
		{args: "catalog nodes -filter (((", code: 1},
		{args: "info", stdout: "raft:\n    applied_index "},
		{args: "members -filter Name_!=_n1", code: 1},
		{args: "join 127.0.0.1:1", code: 1},
		{args: "force-leave nobody", code: 1},
		{args: "keyring -list", code: 1}, // -dev does not encrypt
		{args: "operator raft list-peers", stdout: `(?s)^Node .*\nn1    [0-9a-f-]{36}  127\.0\.0\.1:\d+  leader  true   3             \d+  +-\n$`},
		{args: "operator raft list-peers -stale -datacenter DC1 -format json", stdout: `"Leader": true`},
		{args: "operator raft list-peers -datacenter nowhere", code: 1},
		{args: "operator raft remove-peer -address 10.9.9.9:8300", code: 1},
		{args: "operator autopilot set-config -min-quorum 3", stdout: "^Configuration updated!\n$"},
		{args: "operator autopilot get-config", stdout: "\nMinQuorum = 3\n"},
		{args: "operator autopilot health", stdout: "^Healthy:            true\nFailure Tolerance:  0\n"},
		{args: "operator autopilot state", stdout: "      Name:            n1\n"},
		{args: "operator usage instances", stdout: "^DC   Nodes  Services  Service instances\ndc1  1 "},
		{args: "reload", stdout: "^Configuration reloaded"},
	} {
		stdout, stderr, code := consoletest.Run(t, program, tc.stdin, map[string]string{"MUSTER_HTTP_ADDR": addr}, consoletest.SplitArgs(tc.args)...)
		if code != tc.code || !regexp.MustCompile(tc.stdout).MatchString(stdout) || (code == 0 && !tc.advises) != (stderr == "") {
			t.Errorf("%s: exit code %d, want %d\n%s\nwant %s\nstderr: %s", tc.args, code, tc.code, stdout, tc.stdout, stderr)
		}
	}
	eventually(t, "services in the catalog", func() (bool, string) {
		stdout, _, _ := consoletest.Run(t, program, "", map[string]string{"MUSTER_HTTP_ADDR": addr}, "catalog", "services", "-tags")
		return stdout == "consul\ndb\ntagged  v1\n", stdout
	})
	if text, err := os.ReadFile(pid); err != nil || strings.TrimSpace(string(text)) == "" {
		t.Errorf("pid file: %q, %v", text, err)
	}
	if stdout, stderr, code := consoletest.Run(t, program, "", map[string]string{"MUSTER_HTTP_ADDR": addr}, "leave"); code != 0 {
		t.Fatalf("leave: %s%s", stdout, stderr)
	}
	if code := testwait.Receive(t, "the agent to exit", ended); code != 0 {
		t.Errorf("the agent ended with exit code %d", code)
	}
	if _, err := os.Stat(pid); !os.IsNotExist(err) {
		t.Errorf("the pid file is still there: %v", err)
	}
}

func TestAgentThatCannotStart(t *testing.T) {
	busy, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer busy.Close()
	_, port, _ := net.SplitHostPort(busy.Addr().String())
	bad := consoletest.WriteFiles(t, map[string]string{"bad.json": `{"ports": {"dns": 99999}}`})
	for args, want := range map[string]string{
		"agent -dev -config-dir " + bad: "bad.json:1:19: ports.dns: ",
		"agent -dev -serf-lan-port 0 -serf-wan-port 0 -server-port 0 -dns-port 0 -http-port " + port:                          "address already in use",
		"agent -dev -serf-lan-port 0 -serf-wan-port 0 -server-port 0 -dns-port 0 -http-port 0 -pid-file " + bad + "/none/pid": "write pid file",
		"agent":                      "data",
		"agent -dev -node-meta rack": "-node-meta \"rack\" is not KEY:VALUE",
		"agent -dev extra":           `unexpected argument "extra"`,
		"agent -dev -log-level loud": "-log-level",
	} {
		_, stderr, code := consoletest.Run(t, program, "", nil, consoletest.SplitArgs(args)...)
		if code == 0 || !strings.Contains(stderr, want) {
			t.Errorf("%s: exit code %d, stderr %s, want %s", args, code, stderr, want)
		}
	}
}

func TestAgentFlags(t *testing.T) {
	paths := &pathList{}
	var got map[string]any
	app := &cli.App{HideHelp: true, DisableSliceFlagSeparator: true, Flags: agentFlags(paths), Action: func(c *cli.Context) (err error) {
		got, err = flagSettings(c)
		return err
	}}
	args := consoletest.SplitArgs("agent --config-file b.json -config-dir d1 -config-file=a.json -conf-dir d2 -server=false -bootstrap-expect 3 -recursor 9.9.9.9 " +
		"-recursor [::1]:53 -node-meta a:b:c -node-meta d: -web-ui /ui -http-port -1 -client 127.0.0.1_::1")
	if err := app.Run(args); err != nil {
		t.Fatal(err)
	}
	if want := []string{"b.json", "d1", "a.json", "d2"}; !slices.Equal(*paths, want) {
		t.Errorf("paths %q, want %q", *paths, want)
	}
	want := map[string]any{
		"bootstrap_expect": 3, "client_addr": "127.0.0.1 ::1", "ports.http": -1, "node_meta": map[string]string{"a": "b:c", "d": ""},
		"recursors": []string{"9.9.9.9", "[::1]:53"}, "server": false, "ui_dir": "/ui",
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v\nwant %v", got, want)
	}
}

// fakeListeners holds listen addresses without an agent.
type fakeListeners struct{ dns, http string }

func (d fakeListeners) DNSAddrs() []netip.AddrPort {
	return []netip.AddrPort{netip.MustParseAddrPort(d.dns)}
}

func (d fakeListeners) HTTPAddrs() []net.Addr {
	return []net.Addr{&net.UnixAddr{Name: "/run/m.sock", Net: "unix"}, net.TCPAddrFromAddrPort(netip.MustParseAddrPort(d.http))}
}

func TestHints(t *testing.T) {
	for _, open := range []fakeListeners{{"127.0.0.1:8600", "127.0.0.1:8500"}, {"0.0.0.0:8600", "[::]:8500"}} {
		var out bytes.Buffer
		cfg := config.DevConfig()
		(&commandSet{&console.Console{Stdout: &out}}).printHints(open, &cfg)
		for _, want := range []string{
			"    dig @127.0.0.1 -p 8600 consul.service.consul SRV\n", "    curl http://127.0.0.1:8500/v1/health/service/consul\n",
			"http://127.0.0.1:8500/ui/\n", "http://127.0.0.1:8500/ui/docs/\n", "http://127.0.0.1:8500/metrics\n",
		} {
			if !strings.Contains(out.String(), want) {
				t.Errorf("%v: %q is missing from:\n%s", open, want, &out)
			}
		}
	}
}

// Each name of each flag sets its own setting and no other.
func TestEverySettingHasItsFlag(t *testing.T) {
	samples := map[reflect.Type]struct {
		text  string
		value any
	}{
		reflect.TypeFor[bool]():              {"false", false},
		reflect.TypeFor[int]():               {"7", 7},
		reflect.TypeFor[string]():            {"text", "text"},
		reflect.TypeFor[time.Duration]():     {"1m30s", 90 * time.Second},
		reflect.TypeFor[[]string]():          {"text", []string{"text"}},
		reflect.TypeFor[map[string]string](): {"k:v", map[string]string{"k": "v"}},
	}
	for _, f := range config.Flags {
		sample, known := samples[f.Type()]
		if !known {
			t.Fatalf("no sample for -%s: %v", f.Name(), f.Type())
		}
		for _, name := range consoletest.SplitArgs(f.Names) {
			got, err := parseAgentFlags("-" + name + "=" + sample.text)
			if want := map[string]any{f.Key: sample.value}; err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("-%s=%s: %v, want %v, error %v", name, sample.text, got, want, err)
			}
		}
	}
}

// parseAgentFlags returns the settings that a command line sets.
func parseAgentFlags(args ...string) (given map[string]any, err error) {
	app := &cli.App{HideHelp: true, DisableSliceFlagSeparator: true, Flags: agentFlags(&pathList{}), Action: func(c *cli.Context) error {
		given, err = flagSettings(c)
		return err
	}}
	err = app.Run(append([]string{"agent"}, args...))
	return given, err
}

// Consul's flags that muster has no setting for are treated like the same keys in a file.
func TestConsulFlags(t *testing.T) {
	given, err := parseAgentFlags("-protocol=3", "-disable-host-node-id", "-grpc-port=8502", "-syslog")
	if err != nil {
		t.Fatal(err)
	}
	cfg, err := config.Load(config.LoadOptions{Dev: true, Flags: given, Texts: []string{`node_name = "a", log_level = "warn"`, `{"node_name": "b"}`}})
	if err != nil {
		t.Fatal(err)
	}
	if cfg.NodeName != "b" || cfg.LogLevel != slog.LevelWarn {
		t.Errorf("-hcl made node %q, log level %v", cfg.NodeName, cfg.LogLevel)
	}
	if got := strings.Join(cfg.Warnings, "\n"); !strings.Contains(got, "disable_host_node_id, ports.grpc, protocol") || !cfg.LogCopies.Syslog {
		t.Errorf("warnings %q", got)
	}
	if _, err := config.Load(config.LoadOptions{Dev: true, Texts: []string{`prots = 1`}}); err == nil || !strings.HasPrefix(err.Error(), `-hcl:1:1: prots: unknown key`) {
		t.Errorf("a mistake in -hcl: %v", err)
	}
}

func TestPIDFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "muster.pid")
	f := pidFile(path)
	for _, before := range []string{"", "99999999\n"} {
		if err := os.WriteFile(path, []byte(before), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(f.write(), f.remove(), f.remove()); err != nil {
			t.Error(err)
		}
		if _, err := os.Stat(path); !os.IsNotExist(err) {
			t.Errorf("the file is still there: %v", err)
		}
	}
	if err := os.WriteFile(path, []byte("1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := f.remove(); err != nil {
		t.Error(err)
	}
	if _, err := os.Stat(path); err != nil {
		t.Errorf("another process's file was removed: %v", err)
	}
	if err := pidFile(filepath.Join(path, "below")).write(); err == nil {
		t.Error("writing below a file succeeded")
	}
	if err := errors.Join(pidFile("").write(), pidFile("").remove()); err != nil {
		t.Error(err)
	}
}

// The agent keeps working, and stops when told to, if the reader of its log hangs or exits.
func TestLogReaderHangs(t *testing.T) {
	t.Parallel()
	for _, dies := range []bool{false, true} {
		r, w, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		config := filepath.Join(t.TempDir(), "a.json")
		if err := os.WriteFile(config, []byte(`{"dns_config": {"query_log": 1}}`), 0o600); err != nil {
			t.Fatal(err)
		}
		cmd := exec.Command(binary(t), agentArgs("-dev", "-node", "n1", "-log-level", "debug", "-config-file", config)...)
		cmd.Stderr = w
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		p := &process{t: t, cmd: cmd, gone: make(chan struct{})}
		go func() { _ = cmd.Wait(); close(p.gone) }()
		t.Cleanup(func() { p.signal(syscall.SIGKILL); <-p.gone })
		for lines := bufio.NewScanner(r); p.http == "" || p.dns == ""; {
			var line struct{ Msg, Protocol, Address string }
			if !lines.Scan() || json.Unmarshal(lines.Bytes(), &line) != nil {
				t.Fatalf("the log ended with %q", lines.Text())
			}
			if line.Msg == "listening" && line.Protocol == "http" {
				p.http = line.Address
			} else if line.Msg == "listening" {
				p.dns = line.Address
			}
		}
		if dies {
			_ = r.Close()
		} else {
			go func() { _, _ = w.Write(make([]byte, 1<<20)) }() // fills the pipe
		}
		client := http.Client{Timeout: testwait.Timeout}
		names := net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "udp", p.dns)
		}}
		for range 20 {
			req, err := http.NewRequest(http.MethodPut, "http://"+p.http+"/v1/agent/service/register", strings.NewReader(`{"Name": "web", "Port": 80}`))
			if err != nil {
				t.Fatal(err)
			}
			resp, err := client.Do(req)
			if err != nil {
				t.Fatalf("reader dies %v: %v", dies, err)
			}
			_ = resp.Body.Close()
			testwait.NoError(t, fmt.Sprint("a DNS answer, reader dies: ", dies), func() error {
				_, err := names.LookupHost(t.Context(), "n1.node.consul.")
				return err
			})
		}
		if code := p.stop(syscall.SIGTERM); code != 0 { // an agent that exceeds stopTimeout exits with 1
			t.Errorf("reader dies %v: exit code %d", dies, code)
		}
	}
}
