package acl

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/catalog"
	"muster/catalog/command"
	"muster/cmd/muster/console/consoletest"
	"muster/contrib/testkit/testjwt"
)

func TestLoginCommands(t *testing.T) {
	const key = testjwt.Key("k")
	a, dir := newACLAgent(t), t.TempDir()
	config, sink := filepath.Join(dir, "config"), filepath.Join(dir, "sink")
	if _, err := a.Apply(t.Context(), &command.SetLevel{Level: catalog.LevelLogins}); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(config, fmt.Appendf(nil, `{"JWTValidationPubKeys": [%q], "JWTSupportedAlgs": ["EdDSA"], "ClaimMappings": {"sub": "job"}}`, key.PEM()), 0o600); err != nil {
		t.Fatal(err)
	}
	a.env["CONSUL_HTTP_TOKEN"] = field(a.run("bootstrap"), "SecretID")
	a.run("auth-method create -name jobs -type jwt -max-token-ttl 1h -config @" + config)
	rule := field(a.run("binding-rule create -method jobs -bind-type templated-policy -bind-name builtin/node -bind-vars name=x"), "ID:")
	login := "login -method jobs -bearer-token-file - -token-sink-file "
	for _, step := range []struct {
		line string
		code int
		want string
	}{
		{"acl auth-method create -name k -type kubernetes", 1, `muster has no Type "kubernetes"`},
		{"acl auth-method create -name k", 2, "-config is missing"},
		{"acl auth-method update -name jobs -max-tokens 8", 0, "MaxTokenTTL:   1h0m0s\nMaxTokens:     8\nConfig:\n{\n"},
		{"acl auth-method list", 0, "jobs:\n   Type:          jwt\n"},
		{"acl binding-rule read -id " + rule[:8], 0, "BindVars:     name=x\n"},
		{"acl binding-rule update -id " + rule + " -bind-type service -bind-name ${value.job}", 0, "BindName:     ${value.job}\nSelector:"},
		{"acl binding-rule list -method jobs", 0, rule + ":\n   AuthMethod:   jobs\n"},
		{"login -method jobs", 2, "-bearer-token-file is missing"},
		{login + dir, 1, "is no regular file"},
		{login + dir + "/missing/sink", 1, "no such file or directory"},
		{"acl token list -method jobs -format json", 0, "[]"},
		{login + sink + " -meta host=h1 -token-file " + sink, 0, ""},
		{"acl token read -self -token-file " + sink, 0, "login: {\"host\":\"h1\"}\nLocal:            true\nAuth Method:      jobs\nWorkload:         web\n"},
		{"logout", 1, "does not come from a login"},
		{"logout -token-file " + sink, 0, ""},
		{"logout -token-file " + sink, 1, "Failed to log out: Unexpected response code: 403 (ACL not found)"},
		{"acl binding-rule delete -id " + rule, 0, `Binding rule "` + rule + `" deleted successfully`},
		{login + sink, 1, "no binding rule grants anything"},
		{"acl auth-method delete -name jobs", 0, `Auth method "jobs" deleted successfully`},
	} {
		stdout, stderr, code := consoletest.Run(t, consoletest.Program(Command, LoginCommand, LogoutCommand), key.Sign(testjwt.Claims{"sub": "web"}), a.env, consoletest.SplitArgs(step.line)...)
		if code != step.code || !strings.Contains(stdout+stderr, step.want) {
			t.Errorf("%s: exit code %d\n%s%s\nwant %d and %q", step.line, code, stdout, stderr, step.code, step.want)
		}
	}
	if info, err := os.Stat(sink); err != nil || info.Mode().Perm() != 0o600 || info.Size() != 36 {
		t.Errorf("the sink: %+v, %v", info, err)
	}
}
