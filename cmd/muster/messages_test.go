package main

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"muster/cmd/muster/console"
	"muster/cmd/muster/console/consoletest"
)

func TestEveryDurationFlagSuggestsAUnit(t *testing.T) {
	tried := 0

	var visit func(path []string, group []*cli.Command)
	visit = func(path []string, group []*cli.Command) {
		for _, command := range group {
			here := append(path[:len(path):len(path)], command.Name)
			visit(here, command.Subcommands)

			for _, flag := range command.Flags {
				if _, is := flag.(*cli.DurationFlag); !is {
					continue
				}

				for _, name := range flag.Names() {
					tried++
					_, stderr, code := consoletest.Run(t, program, "", nil, append(here, "-"+name, "5")...)
					if code != 2 || !strings.Contains(stderr, "-"+name+": a duration needs a unit; for seconds, write 5s") {
						t.Errorf("%v -%s 5: exit code %d, %s", here, name, code, stderr)
					}
				}
			}
		}
	}
	visit(nil, commands(&console.Console{}))

	if tried < 20 {
		t.Errorf("only %d flags were found", tried)
	}
}

func TestAnUnreadableFlagValueGetsAdvice(t *testing.T) {
	for args, want := range map[string]string{
		"drain -wait 1.5":      "for seconds, write 1.5s",
		"drain -wait 2d":       "such as 5s, 10m or 1h30m; the largest unit is the hour",
		"drain -wait 1e3":      "such as 5s",
		"lock -n two a b":      "-n: write a whole number",
		"kv put -flags -1 a b": "-flags: write a whole number from 0 up",
	} {
		consoletest.Example{Args: args, Code: 2, Stderr: want}.Check(t, program)
	}
}

func TestAnUnknownTokenIsExplained(t *testing.T) {
	const refusal, missing = "403 ACL not found", "00000000-0000-4000-8000-000000000009"
	agent := consoletest.NewAgent(t, map[string]string{
		"GET /v1/agent/self":                      refusal,
		"PUT /v1/acl/token/" + missing + "/clone": refusal,
		"GET /v1/kv/a":                            refusal,
		"GET /v1/acl/tokens":                      refusal,
		"POST /v1/acl/login":                      refusal,
		"GET /v1/kv/secret":                       "403 Permission denied",
	})
	file := filepath.Join(consoletest.WriteFiles(t, map[string]string{"token": "mistyped"}), "token")

	for _, tt := range []struct {
		name, args      string
		variable, value string
		source          string // empty: the message must not blame the token
	}{
		{name: "a flag", args: "kv get -token mistyped a", source: "-token."},
		{name: "a variable", args: "kv get a", variable: "CONSUL_HTTP_TOKEN", value: "mistyped", source: "CONSUL_HTTP_TOKEN."},
		{
			name: "a file", args: "kv get a", variable: "MUSTER_HTTP_TOKEN_FILE", value: file,
			source: "the file " + file + ", which MUSTER_HTTP_TOKEN_FILE names.",
		},
		{name: "no token", args: "kv get a", source: "the agent's setting acl.tokens.default"},
		{name: "a command that words errors as Consul does", args: "acl token list -token mistyped", source: "-token."},
		{name: "a command that prints its own report", args: "doctor -token mistyped", source: "-token."},
		{name: "a clone of a missing token", args: "acl token clone -token good -accessor-id " + missing},
		{name: "a known token", args: "kv get -token mistyped secret"},
		{name: "a login with an unknown method", args: "login -method m -bearer-token-file " + file + " -token-sink-file " + file + ".new"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			env := map[string]string{"MUSTER_HTTP_ADDR": agent.Addr, tt.variable: tt.value}
			_, stderr, code := consoletest.Run(t, program, "", env, consoletest.SplitArgs(tt.args)...)

			if strings.Contains(stderr, "no answer for") {
				t.Fatalf("the command sends another request: %s", stderr)
			}

			_, source, _ := strings.Cut(stderr, "\nThe token came from ")
			if code != 1 || !strings.HasPrefix(source, tt.source) || (source == "") != (tt.source == "") {
				t.Errorf("exit code %d, want 1 and the source %q:\n%s", code, tt.source, stderr)
			}
		})
	}
}
