package main

import (
	"strings"
	"testing"

	"muster/cmd/muster/console/consoletest"
)

func TestHelpShowsExamplesThenOwnFlagsThenTheConnection(t *testing.T) {
	help, _, _ := consoletest.Run(t, program, "", nil, "kv", "get", "-help")

	rest := help
	for _, part := range []string{
		"\nEXAMPLES:\n", "muster kv get -recurse config/web/\n",
		"\nOPTIONS:\n", "--recurse ", "--help",
		"\nCONNECTION OPTIONS:\n", "--http-addr ", "--token ",
	} {
		_, after, found := strings.Cut(rest, part)
		if !found || strings.Count(help, part) != 1 {
			t.Fatalf("%q is missing, repeated or out of order:\n%s", part, help)
		}
		rest = after
	}
}

func TestExamplesAreValidCommandLines(t *testing.T) {
	const wrongCommandLine = 2

	t.Chdir(t.TempDir())
	agent := consoletest.NewAgent(t, nil)
	env := map[string]string{"MUSTER_HTTP_ADDR": agent.Addr}

	for command, list := range examples {
		for _, e := range list {
			line := command + " " + strings.ReplaceAll(e.arguments, "/etc/muster.d", ".")

			_, stderr, code := consoletest.Run(t, program, "", env, strings.Fields(line)...)
			if code == wrongCommandLine {
				t.Errorf("muster %s: %s", line, stderr)
			}
		}
	}
}
