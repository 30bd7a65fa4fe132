package main

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/cmd/muster/console/consoletest"
)

func TestCommandLines(t *testing.T) {
	for _, e := range []consoletest.Example{
		{Args: "membrs", Code: 2, Stderr: `there is no command "membrs" (did you mean "members"?)`},
		{Args: "kv gte", Code: 2, Stderr: `there is no command "gte" (did you mean "get"?)`},
		{Args: "health", Code: 2, Stderr: `"muster status"`},
		{Args: "nodes", Code: 2, Stderr: `"muster members"`},
		{Args: "backup", Code: 2, Stderr: `"muster snapshot save FILE"`},
		{Args: "leader", Code: 2, Stderr: `"muster operator raft list-peers"`},
		{Args: "logs", Code: 2, Stderr: `"muster monitor"`},
		{Args: "undrain", Code: 2, Stderr: `"muster drain -end"`},
		{Args: "services list", Code: 2, Stderr: `"muster catalog services"`},
		{Args: "xylophone", Code: 2, Stderr: "there is no command \"xylophone\"\nRun"},
		{Args: "connect proxy", Code: 2, Stderr: `there is no command "connect". muster has no service mesh. Programs find each other by DNS`},
		{Args: "config write x.hcl", Code: 2, Stderr: `check them with "muster validate"`},
		{Args: "intention create a b", Code: 2, Stderr: "muster has no service mesh, so it has no intentions"},
		{Args: "operator area list", Code: 2, Stderr: "muster has no network areas"},
		{Args: "-http-addr x members", Code: 2, Stderr: "-http-addr goes after the command, for example: muster members -http-addr"},
		{Args: "kv -token x get a", Code: 2, Stderr: "-token goes after the command, for example: muster kv get -token"},
		{Args: "members -xylophone x", Code: 2, Stderr: "there is no flag -xylophone\nRun"},
		{Args: "", Code: 2, Stderr: "a command is missing"},
		{Args: "kv", Code: 2, Stderr: "muster kv COMMAND"},
		{Args: "members -statsu x", Code: 2, Stderr: `there is no flag -statsu (did you mean "-status"?)`},
		{Args: "members extra", Code: 2, Stderr: `unexpected argument "extra"`},
		{Args: "members -format xml", Code: 2, Stderr: `-format "xml" is neither pretty nor json`},
		{Args: "members -http-addr", Code: 2, Stderr: "flag needs an argument: -http-addr"},
		{Args: "members -http-addr ftp://x", Code: 2, Stderr: `-http-addr: address "ftp://x" is not one of`},
		{Args: "members -status [", Code: 2, Stderr: "-status: error parsing regexp"},
		{Args: "kv get", Code: 2, Stderr: "KEY is missing"},
		{Args: "kv get a b", Code: 2, Stderr: `unexpected argument "b" after KEY`},
		{Args: "kv delete -cas a", Code: 2, Stderr: "-cas needs -modify-index"},
		{Args: "kv delete -cas -modify-index 1 -recurse a", Code: 2, Stderr: "cannot be combined"},
		{Args: "kv put -modify-index 1 a b", Code: 2, Stderr: "-modify-index needs -cas"},
		{Args: "kv put a b -cas", Code: 2, Stderr: `unexpected argument "-cas" after the value (flags go before KEY)`},
		{Args: "maint -enable -disable", Code: 2, Stderr: "-enable and -disable cannot be combined"},
		{Args: "maint -reason x", Code: 2, Stderr: "-reason needs -enable"},
		{Args: "maint -service x", Code: 2, Stderr: "-service needs -enable or -disable"},
		{Args: "services register", Code: 2, Stderr: "-name or a FILE is missing"},
		{Args: "services register -name a f.json", Code: 2, Stderr: "not both"},
		{Args: "services register -name a -meta b", Code: 2, Stderr: `-meta "b" is not KEY=VALUE`},
		{Args: "services deregister", Code: 2, Stderr: "-id or a FILE is missing"},
		{Args: "top extra", Code: 2, Stderr: `unexpected argument "extra"`},
		{Args: "top -interval 1ms", Code: 2, Stderr: "-interval 1ms is under 100ms"},
		{Args: "monitor -log-level loud", Code: 2, Stderr: `-log-level "loud" is not one of`},
	} {
		e.Check(t, program)
	}
}

func TestHelpNeedsNoAgentAndSucceeds(t *testing.T) {
	for _, args := range []string{"-h", "--help", "help", "kv -h", "help kv", "kv get -h", "kv get --help", "help kv get", "kv get key -h", "agent -h", "validate -h"} {
		stdout, stderr, code := consoletest.Run(t, program, "", nil, consoletest.SplitArgs(args)...)
		if code != 0 || stderr != "" || !strings.HasPrefix(stdout, "NAME:\n   muster") {
			t.Errorf("%s: exit code %d, stderr %q, stdout %q", args, code, stderr, stdout)
		}
	}
}

func TestAgentNotRunning(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	addr := l.Addr().String()
	_ = l.Close()
	want := "Error: cannot reach an agent at http://" + addr + ": is it running? (set -http-addr or MUSTER_HTTP_ADDR)\n"
	for _, args := range []string{
		"members", "kv get a", "kv get -recurse a", "kv list", "kv put a b", "kv delete a", "kv export", "info", "reload", "leave",
		"maint", "maint -enable", "catalog nodes", "catalog services", "catalog datacenters", "services register -name a", "services deregister -id a", "monitor", "status", "top", "top -once -format json", "why a", "watch -type nodes", "watch -type nodes cat",
		"join a", "force-leave a", "keyring -list", "keyring -format json -list", "operator raft list-peers", "operator raft remove-peer -id a", "operator raft transfer-leader",
		"operator autopilot get-config", "operator autopilot set-config -min-quorum 1", "operator autopilot health", "operator autopilot state", "operator usage instances", "operator brake list", "operator brake lift web",
	} {
		stdout, stderr, code := consoletest.Run(t, program, "", map[string]string{"MUSTER_HTTP_ADDR": addr}, consoletest.SplitArgs(args)...)
		if code != 1 || stdout != "" || stderr != want {
			t.Errorf("%s: exit code %d, stdout %q, stderr %q", args, code, stdout, stderr)
		}
	}
}

func TestAddressAndTokenPrecedence(t *testing.T) {
	var token string
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		token = r.Header.Get("X-Consul-Token")
		_, _ = io.WriteString(w, `["dc1"]`)
	}))
	defer srv.Close()
	const wrong = "ftp://wrong"
	for _, tc := range []struct {
		flags string
		env   map[string]string
		token string
	}{
		{"-http-addr " + srv.URL + " -token a", map[string]string{"MUSTER_HTTP_ADDR": wrong, "MUSTER_HTTP_TOKEN": "b"}, "a"},
		{"", map[string]string{"MUSTER_HTTP_ADDR": srv.URL, "CONSUL_HTTP_ADDR": wrong, "MUSTER_HTTP_TOKEN": "b", "CONSUL_HTTP_TOKEN": "c"}, "b"},
		{"", map[string]string{"CONSUL_HTTP_ADDR": srv.URL, "CONSUL_HTTP_TOKEN": "c"}, "c"},
	} {
		stdout, stderr, code := consoletest.Run(t, program, "", tc.env, consoletest.SplitArgs("catalog datacenters "+tc.flags)...)
		if code != 0 || stdout != "dc1\n" || token != tc.token {
			t.Errorf("%s %v: exit code %d, token %q, stdout %q, stderr %q", tc.flags, tc.env, code, token, stdout, stderr)
		}
	}
}

// A token file overrides a token.
func TestTokenFile(t *testing.T) {
	dir := consoletest.WriteFiles(t, map[string]string{"a": "from-a\n", "b": "from-b", "empty": "\n"})
	var sent string
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		sent = r.Header.Get("X-Consul-Token")
		_, _ = io.WriteString(w, `["dc1"]`)
	}))
	defer srv.Close()
	for _, tt := range []struct {
		args, file, value string
		want              string
	}{
		{"-token v", "", "", "v"},
		{"-token v", "a", "w", "v"},
		{"-token=", "a", "w", "from-a"},
		{"", "a", "w", "from-a"},
		{"-token v -token-file " + dir + "/b", "a", "w", "from-b"},
		{"", "", "w", "w"},
		{"", "empty", "w", ""}, // refused
	} {
		env := map[string]string{"CONSUL_HTTP_ADDR": srv.URL, "CONSUL_HTTP_TOKEN": tt.value}
		if tt.file != "" {
			env["CONSUL_HTTP_TOKEN_FILE"] = filepath.Join(dir, tt.file)
		}
		sent = ""
		if _, stderr, code := consoletest.Run(t, program, "", env, consoletest.SplitArgs("catalog datacenters "+tt.args)...); sent != tt.want || (code == 0) != (tt.want != "") {
			t.Errorf("%s with %v: sends %q, want %q; exit code %d, %s", tt.args, env, sent, tt.want, code, stderr)
		}
	}
}

// fullDisk is a writer that always fails.
type fullDisk struct{}

func (fullDisk) Write([]byte) (int, error) { return 0, errors.New("no space left on device") }

func TestLostOutputIsFailure(t *testing.T) {
	var stderr bytes.Buffer
	code := program.Run(t.Context(), []string{"consul", "version"}, nil, fullDisk{}, &stderr, func(string) string { return "" })
	if code != 1 || !strings.Contains(stderr.String(), "no space left") {
		t.Errorf("exit code %d, stderr %q", code, &stderr)
	}
}

// runWithResponse runs a command against an agent that gives every request the same response. It returns all output.
func runWithResponse(t *testing.T, args, body string, header map[string]string) string {
	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		for name, value := range header {
			w.Header().Set(name, value)
		}
		fmt.Fprint(w, body)
	}))
	defer agent.Close()
	stdout, stderr, _ := consoletest.Run(t, program, "", map[string]string{"CONSUL_HTTP_ADDR": agent.URL}, strings.Fields(args)...)
	return stdout + stderr
}

func TestOutputHasNoEscapeSequences(t *testing.T) {
	for args, body := range map[string]string{
		"why web":                   `{"Answer": [TEXT], "Names": [{"Considered": [{"ID": TEXT, "Status": "critical", "Verdict": "critical", "Checks": [{"Against": true}]}]}]}`,
		"maint":                     `{"_node_maintenance": {"CheckID": "_node_maintenance", "Notes": TEXT}}`,
		"catalog services -tags":    `{"web": [TEXT]}`,
		"catalog nodes -detailed":   `[{"Node": "n1", "Meta": {"a": TEXT}}]`,
		"kv get -keys":              `[TEXT]`,
		"kv get -keys -format json": `[TEXT]`,
		"kv get -recurse":           `[{"Key": TEXT}]`,
		"dns records list":          `[{"Data": TEXT}]`,
		"members":                   `[{"Name": TEXT}]`,
	} {
		got := runWithResponse(t, args, strings.ReplaceAll(body, "TEXT", `"\u001b[2J\u009b\r\u0007mark"`), nil)
		if strings.ContainsAny(got, "\x1b\u009b\r\a") || !strings.Contains(got, "mark") {
			t.Errorf("%s: %q", args, got)
		}
	}
}

func TestOutputKeepsData(t *testing.T) {
	for _, tt := range []struct{ args, body, want string }{
		{"kv get a", `[{"Key": "a", "Value": "G/8N"}]`, "\x1b\xff\r\n"},
		{"kv get -keys", `["a\u00a0b\u200dc", "two\nlines"]`, "a\u00a0b\u200dc\ntwo lines\n"},
		{"catalog services -tags", `{"web": ["a\tb\nc"]}`, "web  a b c\n"},
	} {
		if got := runWithResponse(t, tt.args, tt.body, nil); got != tt.want {
			t.Errorf("%s: %q, want %q", tt.args, got, tt.want)
		}
	}
}

func TestEmptyListsNameACLs(t *testing.T) {
	const policy, filtered = "X-Consul-Default-ACL-Policy", "X-Consul-Results-Filtered-By-ACLs"
	for command, empty := range map[string]string{"members": "[]", "checks": "[]", "maint": "{}", "catalog nodes": "[]", "catalog services": "{}"} {
		for _, tt := range []struct {
			flags  string
			header map[string]string
			hidden bool
		}{
			{"", map[string]string{policy: "deny"}, true},
			{"", map[string]string{policy: "allow"}, false},
			{" -token a", map[string]string{policy: "deny"}, false},
			{" -token a", map[string]string{policy: "deny", filtered: "true"}, true},
		} {
			if got := runWithResponse(t, command+tt.flags, empty, tt.header); got == "" || strings.Contains(got, "ACLs hide results") != tt.hidden {
				t.Errorf("%s%s with %v: %q", command, tt.flags, tt.header, got)
			}
		}
	}
}

// startTLSAgent serves HTTPS and answers with the number of client certificates. dir holds the server's certificate and
// key as cert, ca/cert and key.
func startTLSAgent(t *testing.T) (addr, dir string) {
	t.Helper()
	srv := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = fmt.Fprintf(w, `["%d certificates"]`, len(r.TLS.PeerCertificates))
	}))
	srv.TLS = &tls.Config{ClientAuth: tls.RequestClientCert}
	srv.Config.ErrorLog = log.New(io.Discard, "", 0)
	srv.StartTLS()
	t.Cleanup(srv.Close)
	dir = t.TempDir()
	key, err := x509.MarshalPKCS8PrivateKey(srv.TLS.Certificates[0].PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(filepath.Join(dir, "ca"), 0o700); err != nil {
		t.Fatal(err)
	}
	for name, block := range map[string]*pem.Block{
		"cert": {Type: "CERTIFICATE", Bytes: srv.Certificate().Raw}, "ca/cert": {Type: "CERTIFICATE", Bytes: srv.Certificate().Raw},
		"key": {Type: "PRIVATE KEY", Bytes: key}, "nothing": {Type: "NOTHING"},
	} {
		if err := os.WriteFile(filepath.Join(dir, name), pem.EncodeToMemory(block), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return srv.URL, dir
}

func TestTLSFlags(t *testing.T) {
	addr, dir := startTLSAgent(t)
	bare := strings.TrimPrefix(addr, "https://")
	for _, tc := range []struct {
		flags  string // DIR is the directory
		env    map[string]string
		code   int
		stdout string
		stderr string // a substring
	}{
		{"-http-addr ADDR -ca-file DIR/cert", nil, 0, "0 certificates\n", ""},
		{"-http-addr ADDR -ca-path DIR/ca -client-cert DIR/cert -client-key DIR/key", nil, 0, "1 certificates\n", ""},
		{"-http-addr ADDR -ca-file DIR/cert -tls-server-name example.com", nil, 0, "0 certificates\n", ""},
		{"", map[string]string{"MUSTER_HTTP_ADDR": bare, "CONSUL_HTTP_SSL": "true", "CONSUL_CACERT": "DIR/cert", "MUSTER_CLIENT_CERT": "DIR/cert", "CONSUL_CLIENT_KEY": "DIR/key"}, 0, "1 certificates\n", ""},
		{"-http-addr ADDR", map[string]string{"CONSUL_HTTP_SSL_VERIFY": "false"}, 0, "0 certificates\n", ""},

		{"-http-addr ADDR", nil, 1, "", "name its authority with -ca-file or MUSTER_CACERT"},
		{"-http-addr ADDR -ca-file DIR/cert -tls-server-name other.test", nil, 1, "", "-tls-server-name)"},
		{"-ca-file DIR/none", nil, 1, "", "-ca-file: open "},
		{"-ca-file DIR/nothing", nil, 1, "", "-ca-file: contains no certificate"},
		{"-ca-path DIR/none", nil, 1, "", "-ca-path: open "},
		{"-client-cert DIR/cert", nil, 2, "", "-client-cert and -client-key must be set together"},
		{"-client-cert DIR/key -client-key DIR/key", nil, 1, "", "-client-cert, -client-key: "},
		{"", map[string]string{"CONSUL_HTTP_SSL": "perhaps"}, 2, "", `CONSUL_HTTP_SSL: "perhaps" is neither true nor false`},
		{"", map[string]string{"MUSTER_HTTP_SSL_VERIFY": "x"}, 2, "", `MUSTER_HTTP_SSL_VERIFY: "x" is neither`},
	} {
		fill := strings.NewReplacer("DIR", dir, "ADDR", addr)
		args := []string{"catalog", "datacenters"}
		for flag := range strings.FieldsSeq(tc.flags) {
			args = append(args, fill.Replace(flag))
		}
		for name, value := range tc.env {
			tc.env[name] = fill.Replace(value)
		}
		stdout, stderr, code := consoletest.Run(t, program, "", tc.env, args...)
		if code != tc.code || stdout != tc.stdout || !strings.Contains(stderr, tc.stderr) || (stderr == "") != (code == 0) {
			t.Errorf("%s %v: exit code %d, stdout %q, stderr %q", tc.flags, tc.env, code, stdout, stderr)
		}
	}
}
