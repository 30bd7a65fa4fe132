package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"muster/cmd/muster/console/consoletest"
)

// Shell lines call the program "consul". They run in order, against one server with ACLs.
func TestScriptsForConsul(t *testing.T) {
	t.Parallel()
	const token = "6f1c1a52-7c0e-4f5b-9a55-0d3f6f0b8a11"
	p := startProcess(t, "-dev", "-node", "n1", "-hcl", `{
		"acl": {"enabled": true, "tokens": {"initial_management": "`+token+`"}},
		"http_config": {"block_endpoints": ["/v1/txn"]},
		"check": {"name": "beat", "ttl": "1h"}}`)
	dir := consoletest.WriteFiles(t, map[string]string{"web.conf": `service { name = "web" }`, "token": token})
	if err := os.Symlink(binary(t), filepath.Join(dir, "consul")); err != nil {
		t.Fatal(err)
	}

	shell := func(line string) (stdout, stderr string) {
		var errs strings.Builder
		cmd := exec.Command("/bin/sh", "-c", line)
		cmd.Dir = dir
		cmd.Env = []string{"PATH=" + dir + ":" + os.Getenv("PATH"), "CONSUL_HTTP_ADDR=" + p.http, "CONSUL_HTTP_TOKEN=" + token}
		cmd.Stderr = &errs
		out, _ := cmd.Output() // a line prints the exit code if that matters
		return strings.Join(strings.Fields(string(out)), " "), errs.String()
	}
	eventually(t, "a lock without transactions", func() (bool, string) {
		stdout, stderr := shell("consul lock app echo ran")
		return stdout == "ran", stderr
	})

	const templates = ` | grep -o 'builtin/[a-z]*' | sort`
	for _, tc := range []struct{ line, stdout, stderr string }{
		{`consul info | awk '/leader =|server =/ {print $3}'`, "true true", ""},
		{`consul info | grep -E 'check_ttls|acl =|known_servers'`, "check_ttls = 1 acl = enabled known_servers = 1", ""},
		{`consul info | grep -E 'encrypted|health_score' | sort -u`, "encrypted = false health_score = 0", ""},
		{`consul maint | wc -l`, "0", "Nothing is in maintenance"},
		{`consul services register -name web -tagged-address wan=web:http; echo $?`, "2", "is not a port"},
		{`consul services register -name web -datacenter dc2; echo $?`, "2", `which is not in "dc2"`},
		{`consul services register -name web -datacenter DC1`, "Registered service: web", ""},
		{`consul services deregister -id web -datacenter dc2; echo $?`, "2", `which is not in "dc2"`},
		{`consul services deregister -id web -datacenter dc1`, "Deregistered service: web", ""},
		{`consul acl set-agent-token -datacenter dc2 dns secret; echo $?`, "2", `which is not in "dc2"`},
		{`consul agent -check -dev -config-format hcl -config-dir .; echo $?`, "1", "web.conf"},
		{`consul validate -config-format hcl web.conf`, "Configuration is valid!", ""},
		{`consul validate -quiet -config-format hcl .; echo $?`, "1", "web.conf"},
		{`consul validate -config-format yaml web.conf; echo $?`, "2", "neither json nor hcl"},
		{`consul acl token create -policy-id global-management | grep -c global-management`, "1", ""},
		{`consul acl role create -name r -templated-policy builtin/dns` + templates, "builtin/dns", ""},
		{`consul acl role update -name r -append-templated-policy builtin/node -var name:a` + templates, "builtin/dns builtin/node", ""},
		{`consul acl role update -name r -replace-templated-policy builtin/dns` + templates, "builtin/dns", ""},
		{`consul acl token update -id anonymous -replace-templated-policy builtin/dns` + templates, "builtin/dns", ""},
		{`consul acl templated-policy read -name builtin/node -meta | grep -c ^Schema`, "1", ""},
		{`consul login -type oidc; echo $?`, "2", "only auth methods of the type jwt"},
		{`consul tls ca create | wc -l`, "2", "write -domain consul"},
		{`CONSUL_NAMESPACE=team consul kv delete -recurse app/; echo $?`, "2", "CONSUL_NAMESPACE is set, but muster has no namespaces"},
		{`CONSUL_NAMESPACE=default consul catalog datacenters`, "dc1", ""},
		{`CONSUL_HTTP_TOKEN_FILE=token consul acl token list -token other; echo $?`, "1", "-token"},
		{`CONSUL_HTTP_TOKEN=other CONSUL_HTTP_TOKEN_FILE=token consul acl token read -self -token '' | grep -c global-management`, "1", ""},
		{`consul acl token read -self -token other -token-file token | grep -c global-management`, "1", ""},
	} {
		if stdout, stderr := shell(tc.line); stdout != tc.stdout || !strings.Contains(stderr, tc.stderr) {
			t.Errorf("%s\nprinted %q and %q\nwant %q and %q", tc.line, stdout, stderr, tc.stdout, tc.stderr)
		}
	}
}

// Each line ends at its first request, which the fake agent does not know.
func TestRequestsOfConsulsFlags(t *testing.T) {
	for line, want := range map[string]string{
		"acl policy update -stale -name web": "GET /v1/acl/policy/name/web\n",
		"acl bootstrap -datacenter eu":       "PUT /v1/acl/bootstrap?dc=eu",
		"monitor -log-level err":             "loglevel=error",

		"services register -name web -tagged-address wan=[fd00::1]:80": `"wan":{"Address":"fd00::1","Port":80}`,
		"services register -name web -tagged-address wan=fd00::1":      `"wan":{"Address":"fd00::1"`,
	} {
		agent := consoletest.NewAgent(t, nil)
		consoletest.Run(t, program, "", map[string]string{"CONSUL_HTTP_ADDR": agent.Addr}, strings.Fields(line)...)
		if got := strings.Join(agent.Requests, "\n") + "\n"; !strings.Contains(got, want) {
			t.Errorf("%s asked %q, want %q", line, got, want)
		}
	}
}

func TestTheDatacenterFlagWorksWithoutServers(t *testing.T) {
	const list, self, deregister = "GET /v1/catalog/datacenters", "GET /v1/agent/self", "PUT /v1/agent/service/deregister/web"

	consoletest.Example{
		Args:      "services deregister -datacenter dc1 -id web",
		Responses: map[string]string{list: "500 no server", self: `200 {"Config": {"Datacenter": "dc1"}}`, deregister: "200 "},
		Requests:  list + "\n" + self + "\n" + deregister,
		Stdout:    "Deregistered service: web\n",
	}.Check(t, program)
}
