package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"muster/cmd/muster/console"
	"muster/cmd/muster/console/consoletest"
	"muster/contrib/testkit/testenv"
)

func TestHelpListsEveryCommandInOneGroup(t *testing.T) {
	help, _, code := consoletest.Run(t, program, "", nil, "--help")
	if _, first, _ := strings.Cut(help, "\nEVERY DAY:\n"); code != 0 || !strings.HasPrefix(first, "   status ") {
		t.Errorf("exit code %d, and the everyday commands do not start with status:\n%s", code, help)
	}
	for _, c := range commands(&console.Console{}) {
		want := 1
		if c.Hidden {
			want = 0
		}
		if got := strings.Count(help, fmt.Sprintf("\n   %-16s %s\n", c.Name, c.Usage)); got != want {
			t.Errorf("the help lists %s %d times, want %d: correct helpGroups", c.Name, got, want)
		}
	}
}

// The library finds a repeated flag only when the command runs, and then panics.
func TestEveryCommandShowsItsHelp(t *testing.T) {
	var visit func(path []string, list []*cli.Command)
	visit = func(path []string, list []*cli.Command) {
		for _, c := range list {
			args := append(slices.Clone(path), c.Name)
			if out, _, code := consoletest.Run(t, program, "", nil, append(slices.Clone(args), "-help")...); code != 0 || !strings.Contains(out, c.Name) {
				t.Errorf("%v -help: exit code %d:\n%s", args, code, out)
			}
			visit(args, c.Subcommands)
		}
	}
	visit(nil, commands(&console.Console{}))
}

// A wrong number of arguments is a usage error, and nothing is sent to the agent.
func TestEveryCommandCountsItsArguments(t *testing.T) {
	const many = -1
	// The keys are the arguments as the help shows them.
	counts := map[string]struct{ least, most int }{
		"": {0, 0},

		"DATACENTER": {1, 1}, "FILE": {1, 1}, "ID": {1, 1}, "KEY": {1, 1}, "NODE": {1, 1}, "PREFIX": {1, 1}, "SERVICE": {1, 1},
		"SNAPSHOT-FILE | -from ADDRESS": {1, 1}, "[JSON, @FILE or - for standard input]": {1, 1},

		"[FILE]": {0, 1}, "[KEY or PREFIX]": {0, 1}, "[NAME]": {0, 1}, "[PREFIX]": {0, 1}, "[SERVICE]": {0, 1},
		"[PAYLOAD, @FILE or - for standard input]": {0, 1},

		"KEY [VALUE, @FILE or - for standard input]": {1, 2}, "NAME [TYPE]": {1, 2}, "NODE1 [NODE2]": {1, 2}, "KIND TOKEN": {2, 2},

		"-- WORD...": {0, many}, "[FILE...]": {0, many}, "[HANDLER [ARGUMENT ...]]": {0, many}, "ADDRESS...": {1, many}, "PATH...": {1, many},
		"COMMAND [ARGUMENT ...], or - for a script from standard input": {1, many}, "PREFIX COMMAND [ARGUMENT ...]": {2, many},
	}
	agent := consoletest.NewAgent(t, nil)
	refuses := func(path []string, n int) {
		args := slices.Concat(path, slices.Repeat([]string{"a"}, n))
		if _, stderr, code := consoletest.Run(t, program, "", map[string]string{"MUSTER_HTTP_ADDR": agent.Addr}, args...); code != 2 {
			t.Errorf("%v: exit code %d, want 2: %s", args, code, stderr)
		}
	}
	var visit func(parent []string, list []*cli.Command)
	visit = func(parent []string, list []*cli.Command) {
		for _, c := range list {
			path := append(slices.Clone(parent), c.Name)
			usage := c.ArgsUsage
			if _, written, is := strings.Cut(c.UsageText, "[options] "); is {
				usage = written
			}
			count, known := counts[usage]
			if !known {
				t.Errorf("%v: add %q to the table", path, usage)
				continue
			}
			for n := range count.least {
				refuses(path, n)
			}
			if count.most != many {
				refuses(path, count.most+1)
			}
			visit(path, c.Subcommands)
		}
	}
	visit(nil, commands(&console.Console{}))
	if len(agent.Requests) > 0 {
		t.Errorf("the agent was asked: %q", agent.Requests)
	}
}

func TestCompletionWords(t *testing.T) {
	for line, want := range map[string]string{
		"snap":                       "snapshot",
		"kv ge":                      "get",
		"help kv ge":                 "get",
		"kv get -ba":                 "-base64",
		"kv get --ba":                "--base64",
		"kv get -separator get -rec": "-recurse",
		"kv get -format js":          "json",
		"agent -conf":                "-config-dir -config-file", // hidden flags are not offered
		"agent -config-dir v":        "",                         // a file
		"validate -quiet c":          "",
		"kv get -- -b":               "",
		"nothing v":                  "",
		"completion w":               "", // hidden
		"-":                          "-help",
	} {
		stdout, stderr, code := consoletest.Run(t, program, "", nil, append([]string{"completion", "words", "--"}, strings.Split(line, " ")...)...)
		var got []string
		for l := range strings.Lines(stdout) {
			w, _, _ := strings.Cut(l, "\t")
			got = append(got, w)
		}
		if strings.Join(slices.Sorted(slices.Values(got)), " ") != want || stderr != "" || code != 0 {
			t.Errorf("%s: %q, %q, %d; want %q", line, got, stderr, code, want)
		}
	}
}

// TestCompletionInShells loads each script into its shell and completes a line.
func TestCompletionInShells(t *testing.T) {
	t.Parallel()
	for shell, script := range map[string]string{
		"bash": `source <(muster completion bash); complete -p muster >/dev/null || exit 1
			COMP_WORDS=(muster kv ge); COMP_CWORD=2; _muster; printf '%s\n' "${COMPREPLY[@]}"`,
		"zsh": `autoload -Uz compinit; compinit -u -D; source <(muster completion zsh); [[ $_comps[muster] == _muster ]] || exit 1
			_describe() { print -l "${found[@]%%:*}" }; words=(muster kv ge); CURRENT=3; _muster`,
		"fish": `muster completion fish | source; complete -C "muster kv ge" | string replace -r '\t.*' ''`,
	} {
		t.Run(shell, func(t *testing.T) {
			cmd := exec.Command(testenv.Program(t, shell), "-c", script)
			cmd.Env = append(os.Environ(), "HOME="+t.TempDir(), "PATH="+filepath.Dir(binary(t))+":"+os.Getenv("PATH"))
			out, err := cmd.CombinedOutput()
			if err != nil || string(out) != "get\n" {
				t.Errorf("%v: %q", err, out)
			}
		})
	}
}

// Every command has a section, and roff cannot mistake any line of text for a request.
func TestManPage(t *testing.T) {
	page, _, code := consoletest.Run(t, program, "", nil, "man")
	for _, want := range []string{".TH MUSTER 1", "\n.SS muster kv get [options] [KEY or PREFIX]\n", "\n.TP\n\\fB\\-retry\\-join\\fR \\fIADDRESS\\fR\n", "\n.SS muster keyring"} {
		if code != 0 || !strings.Contains(page, want) {
			t.Errorf("exit code %d, no %q", code, want)
		}
	}
	for line := range strings.Lines(page) {
		request, _, _ := strings.Cut(strings.TrimSpace(line), " ")
		if strings.HasPrefix(request, "'") || strings.HasPrefix(request, ".") && !strings.Contains(".TH .SH .SS .TP .PP .EX .EE .B .I", request) {
			t.Errorf("roff would misread %q", line)
		}
	}
}
