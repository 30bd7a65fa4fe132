package resolver

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/cmd/internal/tools/hostdns"
	"muster/cmd/muster/console/consoletest"
	"muster/contrib/testkit/testenv"
)

var program = consoletest.Program(Command)

// TestMain leaves the commands no program of this machine, but a stand-in for unbound's checker that accepts every
// file. TestRealResolvers in cmd/muster runs the real one.
func TestMain(m *testing.M) {
	testenv.Clear()

	programs, err := os.MkdirTemp("", "programs")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(programs)

	if err := os.WriteFile(filepath.Join(programs, "unbound-checkconf"), []byte("#!/bin/sh\n"), 0o755); err != nil {
		panic(err)
	}
	if err := os.Setenv("PATH", programs); err != nil {
		panic(err)
	}

	m.Run()
}

func TestResolverUsage(t *testing.T) {
	for _, e := range []consoletest.Example{
		{Args: "resolver", Code: 2, Stderr: "a command is missing"},
		{Args: "resolver plan x", Code: 2, Stderr: `unexpected argument "x"`},
		{Args: "resolver plan -with bind", Code: 2, Stderr: `-with "bind" is not one of resolved, networkmanager, dnsmasq, unbound, resolvconf`},
		{Args: "resolver plan -domain a..b -dns-addr 127.0.0.1:1", Code: 2, Stderr: `"a..b" is not a zone`},
		{Args: "resolver plan -domain a -dns-addr here", Code: 2, Stderr: "-dns-addr: "},
		{Args: "resolver plan -domain a -dns-addr 127.0.0.1 -reverse 10", Code: 2, Stderr: `"10" is not a network`},
		{Args: "resolver plan -domain a -dns-addr 127.0.0.1 -reverse 172.16.0.0/12", Code: 2, Stderr: "multiple of 8 bits"},
		{Args: "resolver check -domain a -dns-addr 127.0.0.1 -with unbound -at there -root /nonexistent", Requests: "GET /v1/operator/dnssec?stale=", Code: 2, Stderr: "-at: "},
		{Args: "resolver undo -root=", Code: 2, Stderr: "-root names no directory"},
		{Args: "resolver check a b", Code: 2, Stderr: `unexpected argument "b" after NAME`},
		{Args: "resolver undo -root /nonexistent", Stdout: "There is nothing that muster wrote.\n"},
	} {
		e.Check(t, program)
	}
}

// image returns the directory tree of a machine with systemd-resolved.
func image(t *testing.T) string {
	t.Helper()
	root := t.TempDir()
	if err := os.MkdirAll(filepath.Join(root, "etc"), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink("../run/systemd/resolve/stub-resolv.conf", filepath.Join(root, "etc/resolv.conf")); err != nil {
		t.Fatal(err)
	}
	return root
}

// TestResolverOfAnImage plans, applies and undoes, with settings from an agent and from flags.
func TestResolverOfAnImage(t *testing.T) {
	root := image(t)
	const path = "/etc/systemd/resolved.conf.d/muster.conf"
	agent := consoletest.NewAgent(t, map[string]string{"GET /v1/agent/self": `200 {"Config": {"NodeName": "n1"}, "DebugConfig": {
		"DNSDomain": "Corp.", "DNSAltDomain": "consul.", "DNSAddrs": ["tcp://10.0.0.1:8600", "udp://10.0.0.1:8600", "udp://0.0.0.0:8601"], "DNSReverseNetworks": ["10.1.0.0/16"]}}`})
	env := map[string]string{"MUSTER_HTTP_ADDR": agent.Addr}
	muster := func(want int, args ...string) string {
		t.Helper()
		stdout, stderr, code := consoletest.Run(t, program, "", env, append([]string{"resolver"}, append(args, "-root", root)...)...)
		if code != want {
			t.Fatalf("%q: exit code %d, want %d\n%s%s", args, code, want, stdout, stderr)
		}
		return stdout + stderr
	}
	has := func(text string, wants ...string) {
		t.Helper()
		for _, want := range wants {
			if !strings.Contains(text, want) {
				t.Errorf("%s\nlacks %q", text, want)
			}
		}
	}
	plan := muster(0, "plan")
	has(plan, "Resolver:  systemd-resolved (/etc/resolv.conf is a link to /run/systemd/resolve/stub-resolv.conf)\n",
		"Zones:     corp, consul\n           1.10.in-addr.arpa (10.1.0.0/16)\n", "Ask:       127.0.0.1:8601 (as agent n1 says)\n",
		"\nwrite "+path+"\n    # Written by", "    [Resolve]\n    DNS=127.0.0.1:8601\n    Domains=~corp\n    Domains=~consul\n    Domains=~1.10.in-addr.arpa\n",
		"\nThen: systemctl reload-or-restart systemd-resolved\n")
	if retry := muster(0, "apply", "-dry-run"); retry != plan {
		t.Errorf("apply -dry-run shows\n%s\nand plan\n%s", retry, plan)
	}
	if _, err := os.Stat(root + path); err == nil {
		t.Error("a dry run wrote the file")
	}
	has(muster(0, "apply"), "wrote "+path+"\n")
	has(muster(0, "apply"), "in place: "+path+"\n")

	env["MUSTER_HTTP_ADDR"] = "127.0.0.1:1"
	has(muster(0, "plan"), "Ask:       127.0.0.1:8600 (by default, as no agent answers at ", "replace "+path)
	has(muster(1, "apply"), "Error: no agent answers, and what muster wrote here before differs from the defaults: start the agent, or give both -domain and -dns-addr")
	has(muster(1, "apply", "-dns-addr", "127.0.0.1:8601"), "Error: no agent answers")
	env["MUSTER_HTTP_ADDR"] = agent.Addr
	has(muster(0, "apply"), "in place: "+path+"\n")
	env["MUSTER_HTTP_ADDR"] = "127.0.0.1:1"
	has(muster(0, "plan", "-domain", "x.example.", "-dns-addr", "[::1]"), "Zones:     x.example\nAsk:       [::1]:8600 (as stated)\n", "DNS=[::1]:8600\n")
	var data struct {
		Resolver, Server, From, Refused string
		Zones                           []string
		Files                           []struct{ Path, Action, Text string }
	}
	text := muster(0, "plan", "-format", "json")
	if err := json.Unmarshal([]byte(text), &data); err != nil || data.Resolver != "resolved" || data.Server != "127.0.0.1:8600" || len(data.Zones) != 1 ||
		len(data.Files) != 1 || data.Files[0].Action != "replace" || !strings.Contains(data.Files[0].Text, "Domains=~consul\n") {
		t.Errorf("%v: %s", err, text)
	}
	has(muster(1, "plan", "-with", "unbound"), "Nothing will be written: there is no /etc/unbound/unbound.conf.\n  1. add the line include-toplevel:")
	has(muster(1, "apply", "-with", "unbound"), "  1. add the line include-toplevel:", "Error: there is no /etc/unbound/unbound.conf")

	if err := os.WriteFile(root+"/etc/resolv.conf.new", []byte("nameserver 127.0.0.1\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(root+"/etc/resolv.conf.new", root+"/etc/resolv.conf"); err != nil {
		t.Fatal(err)
	}
	has(muster(1, "plan"), "cannot tell which program resolves names here: /etc/resolv.conf asks 127.0.0.1, and it is not known which program that is: choose it with -with resolved,")
	has(muster(0, "undo", "-dry-run"), "remove "+path+"\n")
	has(muster(0, "undo"), "removed "+path+"\n")
	has(muster(0, "undo"), "There is nothing that muster wrote.")
}

// Untrusted names cannot control the terminal, or forge lines of a plan or a report.
func TestResolverPrintable(t *testing.T) {
	agent := consoletest.NewAgent(t, map[string]string{"GET /v1/agent/self": `200 {"Config": {"NodeName": "n\u001b[2J\nWrite: 1"}, "DebugConfig": {
		"DNSDomain": "consul.", "DNSAddrs": ["udp://127.0.0.1:8600"]}}`})
	stdout, stderr, code := consoletest.Run(t, program, "", map[string]string{"MUSTER_HTTP_ADDR": agent.Addr}, "resolver", "plan", "-root", image(t))
	if want := "(as agent n [2J Write: 1 says)\n"; code != 0 || !strings.Contains(stdout, want) || strings.Contains(stdout, "\x1b") {
		t.Errorf("%d %s%q\nlacks %q", code, stderr, stdout, want)
	}
	var out strings.Builder
	printReport(&out, &hostdns.Report{Name: "x", Hops: []hostdns.Hop{{Hop: "resolver", Text: "a\x1b[1m\nok b"}}})
	if want := "x\nFAIL  resolver  a [1m ok b\n"; out.String() != want {
		t.Errorf("%q, want %q", out.String(), want)
	}
	rows := portRows([]hostdns.Listener{{Protocol: "udp", Addr: netip.MustParseAddrPort("127.0.0.1:53"), PID: 7, Program: "x\ny"}})
	if got, want := fmt.Sprint(rows), "[[Port 53: 127.0.0.1 (udp): x y (pid 7)]]"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

// The loopback addresses of an agent on another machine are never chosen.
func TestRemoteAgentAddress(t *testing.T) {
	remote := []netip.Addr{netip.MustParseAddr("192.0.2.7")}
	for _, tc := range []struct {
		addrs string
		away  []netip.Addr
		want  string // a substring of the address or the error
	}{
		{"udp://127.0.0.1:8600", nil, "127.0.0.1:8600"},
		{"udp://0.0.0.0:8600", nil, "127.0.0.1:8600"},
		{"udp://10.0.0.1:8600 udp://127.0.0.1:8600", nil, "127.0.0.1:8600"},
		{"udp://0.0.0.0:8600", remote, "192.0.2.7:8600"},
		{"udp://0.0.0.0:8600", []netip.Addr{netip.IPv6Unspecified().Next(), remote[0]}, "192.0.2.7:8600"},
		{"udp://127.0.0.1:53 udp://10.0.0.1:8600", remote, "10.0.0.1:8600"},
		{"udp://127.0.0.1:8600 udp://[::1]:8600", remote, "only on its loopback: choose an agent on this machine"},
		{"tcp://127.0.0.1:8600", remote, "the agent has no DNS"},
	} {
		d := dnsSettings{DNSAddrs: strings.Fields(tc.addrs), remote: tc.away}
		got, err := d.server()
		if text := fmt.Sprint(got, err); !strings.Contains(text, tc.want) {
			t.Errorf("%s from %v: %s, want %s", tc.addrs, tc.away, text, tc.want)
		}
	}
	for at, want := range map[string]int{"http://127.0.0.1:8500": 0, "http://[::1]:8500": 0, "unix:///run/muster.sock": 0, "http://192.0.2.7:8500": 1} {
		if got, err := hostdns.RemoteAddrs(t.Context(), at); err != nil || len(got) != want {
			t.Errorf("%s: %v, %v, want %d", at, got, err, want)
		}
	}
}

func TestResolverUndoKeepsEditedFile(t *testing.T) {
	root := image(t)
	t.Chdir(filepath.Dir(root))
	path := root + "/etc/systemd/resolved.conf.d/muster.conf"
	flags := []string{"-root", filepath.Base(root), "-domain", "consul", "-dns-addr", "127.0.0.1"}
	noAgent := map[string]string{"MUSTER_HTTP_ADDR": "unix://" + root + "/none.sock"}
	if stdout, stderr, code := consoletest.Run(t, program, "", noAgent, append([]string{"resolver", "apply"}, flags...)...); code != 0 {
		t.Fatalf("%d %s%s", code, stdout, stderr)
	}
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, append(text, "DNSSEC=no\n"...), 0o644); err != nil {
		t.Fatal(err)
	}
	for args, want := range map[string]string{
		"undo -dry-run": "refuse /etc/systemd/resolved.conf.d/muster.conf: it was changed since muster wrote it",
		"undo":          "Error: /etc/systemd/resolved.conf.d/muster.conf is not changed: it was changed since muster wrote it",
	} {
		stdout, stderr, code := consoletest.Run(t, program, "", nil, append(append([]string{"resolver"}, strings.Fields(args)...), "-root", root)...)
		if !strings.Contains(stdout+stderr, want) || (code == 0) != strings.Contains(args, "dry") {
			t.Errorf("%s: %d %s%s", args, code, stdout, stderr)
		}
	}
	if _, err := os.Stat(path); err != nil {
		t.Error(err)
	}
}

func TestUndoWarnsOfAFileByHand(t *testing.T) {
	root := image(t)
	if err := os.WriteFile(root+"/etc/dnsmasq.conf", []byte("server=/consul/127.0.0.1#8600\n"), 0o644); err != nil {
		t.Fatal(err)
	}

	_, stderr, code := consoletest.Run(t, program, "", nil, "resolver", "undo", "-root", root)

	const want = "Warning: /etc/dnsmasq.conf sends lookups to muster at 127.0.0.1:8600"
	if code != 0 || !strings.HasPrefix(stderr, want) {
		t.Errorf("exit code %d and %q, want 0 and %q", code, stderr, want)
	}
}

// TestResolverOfSignedZones configures unbound below a directory, for each DNSSEC status that the agent can report.
func TestResolverOfSignedZones(t *testing.T) {
	root := t.TempDir()
	const conf = "/etc/unbound/unbound.conf"
	if err := os.MkdirAll(filepath.Dir(root+conf), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(root+conf, []byte("include-toplevel: \"/etc/unbound/unbound.conf.d/*.conf\"\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	const (
		anchor   = `  trust-anchor: "consul. DS 1 13 2 ab"` + "\n"
		insecure = `  domain-insecure: "consul"` + "\n"
		signed   = `200 {"Signed": true, "Zones": [{"Name": "consul.", "Anchors": [{"DS": "1 13 2 ab"}]}]}`
	)
	for _, step := range []struct {
		args   string
		answer string // the agent's response; empty means no agent
		says   string // a substring of the output
		holds  string // a substring of the written or planned file
		code   int
	}{
		{"plan", "", "", insecure, 0},
		{"plan", "404 ", "", insecure, 0},
		{"plan", `200 {"Signed": false, "Zones": []}`, "", insecure, 0},
		{"plan", "403 Permission denied", "no trust anchors are written, because the agent did not report whether muster signs the zones: the agent answered 403: Permission denied", insecure, 0},
		{"plan", signed, "", anchor, 0},
		{"apply", signed, "wrote /etc/unbound/", anchor, 0},
		{"apply", "", "the resolver has trust anchors, and it is not known whether muster still signs the zones: cannot reach an agent", anchor, 1},
		{"apply", "403 Permission denied", "-no-trust-anchors removes them", anchor, 1},
		{"apply -no-trust-anchors", signed, "replaced /etc/unbound/", insecure, 0},
		{"apply", signed, "replaced /etc/unbound/", anchor, 0},
		{"apply", `200 {"Signed": false, "Zones": []}`, "replaced /etc/unbound/", insecure, 0},
		{"apply", "", "in place: /etc/unbound/", insecure, 0},
	} {
		env := map[string]string{"MUSTER_HTTP_ADDR": "unix://" + root + "/none.sock"}
		if step.answer != "" {
			env["MUSTER_HTTP_ADDR"] = consoletest.NewAgent(t, map[string]string{"GET /v1/operator/dnssec?stale=": step.answer}).Addr
		}
		args := append(strings.Fields("resolver "+step.args), "-root", root, "-with", "unbound", "-domain", "consul", "-dns-addr", "127.0.0.1:8600")
		stdout, stderr, code := consoletest.Run(t, program, "", env, args...)
		text := strings.ReplaceAll(stdout, "\n    ", "\n") // the plan indents the file
		if !strings.HasPrefix(step.args, "plan") {
			file, err := os.ReadFile(root + "/etc/unbound/unbound.conf.d/muster.conf")
			if err != nil {
				t.Fatal(err)
			}
			text = string(file)
		}
		if code != step.code || !strings.Contains(stdout+stderr, step.says) || !strings.Contains(text, step.holds) || strings.Contains(text, anchor) != (step.holds == anchor) {
			t.Errorf("%s, agent %q: exit code %d\n%s%s\nwant %q, and\n%s", step.args, step.answer, code, stdout, stderr, step.says, step.holds)
		}
	}
}

// TestResolverPage replays the examples for an image in contrib/docs/reference/commands.md.
func TestResolverPage(t *testing.T) {
	page, err := os.ReadFile("../../../contrib/docs/reference/commands.md")
	if err != nil {
		t.Fatal(err)
	}
	root := t.TempDir()
	if err := os.MkdirAll(filepath.Join(root, "etc/unbound"), 0o755); err != nil {
		t.Fatal(err)
	}
	text := "include-toplevel: \"/etc/unbound/unbound.conf.d/*.conf\"\n"
	if err := os.WriteFile(filepath.Join(root, "etc/unbound/unbound.conf"), []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	replayed, noAgent := 0, map[string]string{"MUSTER_HTTP_ADDR": "unix://" + filepath.Join(root, "none.sock")}
	for _, block := range strings.Split(string(page), "```sh\n")[1:] {
		line, _, _ := strings.Cut(block, "\n")
		if !strings.Contains(line, "/srv/image") {
			continue
		}
		replayed++
		stdout, stderr, code := consoletest.Run(t, program, "", noAgent, consoletest.SplitArgs(strings.ReplaceAll(line, "/srv/image", root))[2:]...)
		if code != 0 {
			t.Fatalf("%s: %d %s\n%s", line, code, stderr, stdout)
		}

		written, err := os.ReadFile(filepath.Join(root, "etc/unbound/unbound.conf.d/muster.conf"))
		if err != nil || !strings.Contains(string(written), "stub-addr: 127.0.0.1@8600") {
			t.Errorf("%s: the image does not ask the agent: %v\n%s", line, err, written)
		}
	}
	if replayed == 0 {
		t.Error("the page shows no image")
	}
}
