package acl

import (
	"context"
	"encoding/json"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/httpapi"
	"muster/catalog/state"
	"muster/cmd/muster/console/consoletest"
	"muster/metrics"
)

var program = consoletest.Program(Command)

// aclAgent is the HTTP API of an agent with ACLs enabled.
type aclAgent struct {
	t     *testing.T
	state *state.State
	env   map[string]string
	set   map[string]string // the agent's own tokens
}

func (a *aclAgent) Apply(_ context.Context, c command.Command) (command.Result, error) {
	return a.state.Apply(a.state.Applied()+1, c)
}

func (a *aclAgent) Read(context.Context, catalog.Consistency) (catalog.Freshness, error) {
	return catalog.Freshness{KnownLeader: true}, nil
}
func (a *aclAgent) Leader() string  { return "127.0.0.1:8300" }
func (a *aclAgent) Peers() []string { return nil }

func newACLAgent(t *testing.T) *aclAgent {
	a := &aclAgent{t: t, state: state.New(), set: map[string]string{}}
	registry := metrics.New(metrics.Build{})
	api, err := httpapi.New(httpapi.Config{Addresses: []string{"127.0.0.1:0"}, Datacenter: "dc1", Node: "n1"}, httpapi.Deps{
		State: a.state, Consensus: a, Metrics: registry.HTTP, MetricsHandler: registry.Handler, Logger: slog.New(slog.DiscardHandler),
		ACL: &httpapi.ACL{
			Resolver: acl.NewResolver("dc1", acl.Deny), Config: acl.DefaultConfig,
			SetToken: func(kind, secret string) error { a.set[kind] = secret; return nil },
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := api.Close(); err != nil {
			t.Error(err)
		}
	})
	api.Start()
	if _, err := a.Apply(t.Context(), &command.SetLevel{Level: 2}); err != nil {
		t.Fatal(err)
	}
	a.env = map[string]string{"CONSUL_HTTP_ADDR": api.Addrs()[0].String()}
	return a
}

// run expects a command line to succeed, and returns what it prints.
func (a *aclAgent) run(line string) string {
	a.t.Helper()
	stdout, stderr, code := consoletest.Run(a.t, program, `key "" { policy = "read" }`, a.env, consoletest.SplitArgs("acl "+line)...)
	if code != 0 || stderr != "" {
		a.t.Fatalf("acl %s: exit code %d, %s", line, code, stderr)
	}
	return stdout
}

// field extracts a value as scripts do: awk '/NAME/{print $2}'.
func field(text, name string) string {
	for line := range strings.Lines(text) {
		if words := strings.Fields(line); strings.Contains(line, name) && len(words) > 1 {
			return words[1]
		}
	}
	return ""
}

// TestACLCommands creates, changes and deletes tokens, policies and roles. IDs and times in the output are replaced by
// ID and TIME.
func TestACLCommands(t *testing.T) {
	a := newACLAgent(t)
	file := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(file, []byte("5ec4e700-0000-4000-8000-000000000001\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	first := a.run("bootstrap " + file)
	if field(first, "SecretID") != "5ec4e700-0000-4000-8000-000000000001" || !strings.Contains(first, "   00000000-0000-0000-0000-000000000001 - global-management\n") {
		t.Errorf("bootstrap prints\n%s", first)
	}
	a.env["CONSUL_HTTP_TOKEN_FILE"] = file
	policy := field(a.run("policy create -name read -rules - -valid-datacenter dc1"), "ID:")
	token := field(a.run("token create -description one -policy-name read -expires-ttl 1h"), "AccessorID")
	ids := regexp.MustCompile(`[0-9a-f]{8}-[0-9a-f-]{27}`)
	times := regexp.MustCompile(`\d{4}-\d\d-\d\d \S+ \+0000 UTC`)
	for _, tt := range []struct{ line, want string }{
		{"policy read -name read", "ID:           ID\nName:         read\nDescription:  \nDatacenters:  dc1\nRules:\nkey \"\" { policy = \"read\" }\n"},
		{"policy update -id " + policy[:8] + " -name reader -description d", "ID:           ID\nName:         reader\nDescription:  d\nDatacenters:  dc1\nRules:\nkey \"\" { policy = \"read\" }\n"},
		{"policy update -name reader -no-merge -rules acl=\"read\"", "ID:           ID\nName:         reader\nDescription:  \nDatacenters:  \nRules:\nacl=\"read\"\n"},
		{"role create -name ops -policy-id " + policy[:8] + " -service-identity web:dc1,dc2", "ID:           ID\nName:         ops\nDescription:  \nPolicies:\n   ID - reader\nService Identities:\n   web (Datacenters: dc1, dc2)\n"},
		{"role update -name ops -node-identity n1:dc1", "ID:           ID\nName:         ops\nDescription:  \nPolicies:\n   ID - reader\nService Identities:\n   web (Datacenters: dc1, dc2)\nNode Identities:\n   n1 (Datacenter: dc1)\n"},
		{"token update -id " + token[:8] + " -append-role-name ops", "AccessorID:       ID\nSecretID:         ID\nDescription:      one\nLocal:            false\nCreate Time:      TIME\nExpiration Time:  TIME\nPolicies:\n   ID - reader\nRoles:\n   ID - ops\n"},
		{"token update -accessor-id " + token + " -policy-name global-management -description two", "AccessorID:       ID\nSecretID:         ID\nDescription:      two\nLocal:            false\nCreate Time:      TIME\nExpiration Time:  TIME\nPolicies:\n   ID - global-management\nRoles:\n   ID - ops\n"},
		{"token update -id anonymous -templated-policy builtin/service -var name:api", "AccessorID:       ID\nSecretID:         anonymous\nDescription:      Anonymous Token\nLocal:            false\nCreate Time:      0001-01-01 00:00:00 +0000 UTC\nTemplated Policies:\n   builtin/service\n      Name: api\n      Datacenters: all\n"},
		{"policy list", "global-management:\n   ID:           ID\n   Description:  Everything, including tokens and policies.\n   Datacenters:  \nbuiltin/global-read-only:\n   ID:           ID\n   Description:  Reads everything, changes nothing.\n   Datacenters:  \nreader:\n   ID:           ID\n   Description:  \n   Datacenters:  \n"},
		{"role delete -name ops", "Role \"ID\" deleted successfully\n"},
		{"policy delete -id " + policy, "Policy \"ID\" deleted successfully\n"},
		{"token delete -accessor-id " + token, "Token \"ID\" deleted successfully\n"},
		{"role list", ""},
		{"templated-policy list", "builtin/api-gateway\nbuiltin/dns\nbuiltin/node\nbuiltin/nomad-client\nbuiltin/nomad-server\nbuiltin/service\n"},
		{"templated-policy read -name builtin/node", "Name:         builtin/node\nDescription:  For an agent: it registers its node and finds services.\nVariables:    name\nRaw Template:\nnode \"{{.Name}}\" {\n  policy = \"write\"\n}\nservice_prefix \"\" {\n  policy = \"read\"\n}\n"},
		{"set-agent-token dns -", "ACL token \"dns\" set successfully\n"},
	} {
		got := a.run(tt.line)
		if !strings.Contains(tt.want, "0001-01-01") {
			got = times.ReplaceAllString(got, "TIME")
		}
		if got = ids.ReplaceAllString(got, "ID"); got != tt.want {
			t.Errorf("acl %s prints\n%s\nwant\n%s", tt.line, got, tt.want)
		}
	}
	if a.set["dns"] != `key "" { policy = "read" }` {
		t.Errorf("the agent has %q", a.set)
	}
	var own acl.Token
	if err := json.Unmarshal([]byte(a.run("token read -self -format=json")), &own); err != nil || own.SecretID != "5ec4e700-0000-4000-8000-000000000001" {
		t.Errorf("own token %+v, %v", own, err)
	}
	if text := a.run("token read -self -expanded"); !strings.Contains(text, "Policy Name: global-management") {
		t.Errorf("expanded:\n%s", text)
	}
	clone := a.run("token clone -accessor-id " + own.AccessorID + " -description three")
	if list := a.run("token list -meta"); strings.Count(list, "AccessorID:") != 3 || !strings.Contains(list, field(clone, "AccessorID")) || strings.Count(list, "\n\n") != 2 {
		t.Errorf("list:\n%s", list)
	}
	if text := a.run("templated-policy preview -name builtin/node -var name:n1"); !strings.Contains(text, `node "n1" {`) {
		t.Errorf("preview:\n%s", text)
	}
}

// Errors use Consul's wording, which scripts match.
func TestACLCommandErrors(t *testing.T) {
	a := newACLAgent(t)
	a.run("bootstrap")
	for _, tt := range []struct {
		line, want string
		code       int
	}{
		{"bootstrap", "Failed to bootstrap ACLs: Unexpected response code: 403 (Permission denied: ACL bootstrap no longer allowed (reset index: 2))", 1},
		{"token list", "Failed to list the tokens: Unexpected response code: 403 (Permission denied: anonymous token lacks permission 'acl:read'", 1},
		{"token list -token x", "Unexpected response code: 403 (ACL not found)", 1},
		{"token list -token-file /nowhere", "-token-file: open /nowhere: no such file or directory", 1},
		{"token read", "-accessor-id is missing", 2},
		{"policy read", "-id or -name is missing", 2},
		{"policy create", "-name is missing", 2},
		{"templated-policy read", "-name is missing", 2},
		{"token create -node-identity n1", `-node-identity "n1" is not NODE:DC`, 2},
		{"token create -templated-policy x -var a:b", `-var "a:b": templates have one variable, write name:VALUE`, 2},
		{"set-agent-token dns", "TOKEN is missing", 2},
	} {
		stdout, stderr, code := consoletest.Run(t, program, "", a.env, consoletest.SplitArgs("acl "+tt.line)...)
		if code != tt.code || stdout != "" || !strings.Contains(stderr, tt.want) {
			t.Errorf("acl %s: exit code %d\n%s%s\nwant %s", tt.line, code, stdout, stderr, tt.want)
		}
	}
}
