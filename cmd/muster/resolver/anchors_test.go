package resolver

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/cmd/muster/console/consoletest"
)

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
		{"plan", "403 Permission denied", "no trust anchors are written, as the agent does not tell whether muster signs the zones: the agent answered 403: Permission denied", insecure, 0},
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
