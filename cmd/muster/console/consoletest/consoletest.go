// Package consoletest runs command lines against a fake agent.
package consoletest

import (
	"bytes"
	"cmp"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/urfave/cli/v2"

	"muster/catalog/api"
	"muster/cmd/muster/console"
)

// Program returns a program with the given commands.
func Program(commands ...func(*console.Console) *cli.Command) console.Program {
	return console.Program{Commands: func(c *console.Console) []*cli.Command {
		var all []*cli.Command
		for _, command := range commands {
			all = append(all, command(c))
		}
		return all
	}}
}

// Example is one command line, the fake agent's responses, and the expected result.
type Example struct {
	Args      string // without the program's name; see SplitArgs
	Stdin     string
	Responses map[string]string // from "METHOD URI" to "STATUS BODY" or "STATUS/ERROR-CODE BODY"; other requests get status 500
	Requests  string            // one per line, followed by " <- BODY" if there is a body
	Stdout    string            // all of it; leading newlines are ignored
	Stderr    string            // a substring; if empty, stderr must be empty
	Code      int
}

// Check runs the command line and compares the result with the example.
func (e Example) Check(t *testing.T, program console.Program) {
	t.Helper()
	agent := NewAgent(t, e.Responses)
	stdout, stderr, code := Run(t, program, e.Stdin, map[string]string{"CONSUL_HTTP_ADDR": agent.Addr}, SplitArgs(e.Args)...)
	if want := strings.TrimLeft(e.Stdout, "\n"); stdout != want {
		t.Errorf("%s\nprinted:\n%s\nwant:\n%s", e.Args, stdout, want)
	}
	if !strings.Contains(stderr, e.Stderr) || e.Stderr == "" && stderr != "" {
		t.Errorf("%s\nwrote to stderr: %s\nwant: %s", e.Args, stderr, e.Stderr)
	}
	if code != e.Code {
		t.Errorf("%s: exit code %d, want %d", e.Args, code, e.Code)
	}
	if got, want := strings.Join(agent.Requests, "\n"), e.Requests; got != want {
		t.Errorf("%s\nasked:\n%s\nwant:\n%s", e.Args, got, want)
	}
}

// SplitArgs splits a command line at spaces. An underscore stands for a space within an argument.
//
// The directory above those of t.TempDir stays as it is. Its name is the machine's, and often has an underscore on macOS.
func SplitArgs(args string) []string {
	const placeholder = "\x00"
	tempDir := filepath.Clean(cmp.Or(os.Getenv("GOTMPDIR"), os.TempDir())) + "/"
	restore := strings.NewReplacer("_", " ", placeholder, tempDir)

	var out []string
	for w := range strings.FieldsSeq(strings.ReplaceAll(args, tempDir, placeholder)) {
		out = append(out, restore.Replace(w))
	}

	return out
}

// Run runs one command line in this process.
func Run(t *testing.T, program console.Program, stdin string, env map[string]string, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	var out, errs bytes.Buffer
	getenv := func(name string) string { return env[name] }
	code = program.Run(t.Context(), append([]string{"/usr/bin/muster"}, args...), strings.NewReader(stdin), &out, &errs, getenv)
	return out.String(), errs.String(), code
}

// MustRun runs command lines and fails the test if one does not succeed.
func MustRun(t *testing.T, program console.Program, lines ...string) {
	t.Helper()
	for _, line := range lines {
		if _, stderr, code := Run(t, program, "", nil, SplitArgs(line)...); code != 0 {
			t.Fatalf("%s: exit code %d, stderr %q", line, code, stderr)
		}
	}
}

// WriteFiles writes config files into a new directory and returns it.
func WriteFiles(t *testing.T, texts map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range texts {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// Agent is a fake agent that answers from a table and records the requests.
type Agent struct {
	Addr     string
	Requests []string // "METHOD URI", with " <- BODY" if there was one

	mu sync.Mutex
}

// NewAgent starts an Agent that runs until the test ends. responses has the format of Example.Responses.
func NewAgent(t *testing.T, responses map[string]string) *Agent {
	a := &Agent{}
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		line := r.Method + " " + r.URL.RequestURI()
		a.mu.Lock()
		defer a.mu.Unlock()
		status, text, known := strings.Cut(responses[line], " ")
		if len(body) > 0 {
			line += " <- " + string(body)
		}
		a.Requests = append(a.Requests, line)
		w.Header().Set("X-Consul-Index", "7")
		status, cause, hasCause := strings.Cut(status, "/")
		if hasCause {
			w.Header().Set(api.ErrorHeader, cause)
		}

		code, err := strconv.Atoi(status)
		if err != nil {
			code = http.StatusServiceUnavailable
		}
		if !known {
			code, text = http.StatusInternalServerError, "no answer for "+line
		}
		w.WriteHeader(code)
		_, _ = io.WriteString(w, text)
	}))
	t.Cleanup(srv.Close)
	a.Addr = srv.URL
	return a
}
