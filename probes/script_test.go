package probes

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
	"unicode/utf8"

	"muster/catalog"
	"muster/contrib/testkit/testenv"
	"muster/contrib/testkit/testhost"
	"muster/contrib/testkit/testwait"
	"muster/probes/child"
)

func openScript(log io.Writer) opener {
	return stateless((&script{log: slog.New(slog.NewTextHandler(log, nil))}).probe)
}

// runShell runs a script check. With shortTimeout, the script times out after it has printed progress.
func runShell(t *testing.T, log io.Writer, args []string, timeout time.Duration, progress string) Result {
	t.Helper()
	if timeout == shortTimeout {
		return timeOutAfter(t, progress, openScript(log), catalog.CheckDefinition{Args: args})
	}
	return runProbe(t, openScript(log), catalog.CheckDefinition{Args: args}, timeout)
}

func TestScript(t *testing.T) {
	sh := func(script string) []string { return []string{"/bin/sh", "-c", script} }
	for _, c := range []struct {
		name    string
		args    []string
		timeout time.Duration
		status  catalog.Status
		want    string // the output, or its prefix if it ends in "..."
	}{
		{"exit 0", sh("echo fine"), longTimeout, catalog.Passing, "fine\n"},
		{"exit 1", sh("echo hot; exit 1"), longTimeout, catalog.Warning, "hot\n"},
		{"exit 2", sh("echo down; exit 2"), longTimeout, catalog.Critical, "down\n"},
		{"exit 255", sh("exit 255"), longTimeout, catalog.Critical, "exit status 255. Output: "},
		{"both streams, in order", sh("echo a; echo b >&2; echo c"), longTimeout, catalog.Passing, "a\nb\nc\n"},
		{"killed by a signal", sh("echo oh; kill -TERM $$"), longTimeout, catalog.Critical, "signal: terminated. Output: oh\n"},
		{"arguments are not for a shell", []string{"/bin/echo", "$HOME", "; exit 2"}, longTimeout, catalog.Passing, "$HOME ; exit 2\n"},
		{"standard input is empty", []string{"/bin/cat"}, longTimeout, catalog.Passing, ""},
		{"no such program", []string{"/no/such/program"}, longTimeout, catalog.Critical, `script "/no/such/program": ...`},
		{"out of time", sh("echo begun; sleep 1000"), shortTimeout, catalog.Critical, "killed: no answer within TIMEOUT. Output: begun\n"},
		{"ignores SIGTERM", sh("trap '' TERM INT; echo begun; while :; do sleep 1; done"), shortTimeout, catalog.Critical, "killed: ..."},
		{"much output", sh("head -c 100000 /dev/zero | tr '\\0' x; echo END"), longTimeout, catalog.Passing, "(the end of 100004 bytes)\nxxx..."},
		{"no text", sh(`printf 'a\377b'`), longTimeout, catalog.Passing, "a\uFFFDb"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			res := runShell(t, io.Discard, c.args, c.timeout, "begun")
			begin, open := strings.CutSuffix(c.want, "...")
			if res.Status != c.status || !strings.HasPrefix(res.Output, begin) || !open && res.Output != c.want {
				t.Errorf("got %s %q, want %s %q", res.Status, res.Output, c.status, c.want)
			}
			if len(res.Output) > catalog.MaxCheckOutput || !utf8.ValidString(res.Output) {
				t.Errorf("output has %d bytes, or is not UTF-8", len(res.Output))
			}
		})
	}
}

func TestScriptLeavesNothingBehind(t *testing.T) {
	const awaitExec = "; until grep -qx sleep /proc/$!/comm; do :; done" // so that the log has the child's final name
	for _, c := range []struct {
		name    string
		script  string // prints the pid of its child
		timeout time.Duration
		status  catalog.Status
	}{
		{"child of a script that ran out of time", "sleep 1000 & echo $!; wait", shortTimeout, catalog.Critical},
		{"child that outlives its parent and holds the pipe", "sleep 1000 & echo $!" + awaitExec, longTimeout, catalog.Passing},
		{"child that outlives its parent and let go of the pipe", "sleep 1000 >/dev/null 2>&1 & echo $!" + awaitExec, longTimeout, catalog.Passing},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			if strings.Contains(c.script, awaitExec) {
				testhost.NeedLinux(t, "lists the processes that a script has left")
			}

			var log bytes.Buffer
			res := runShell(t, &log, []string{"/bin/sh", "-c", c.script}, c.timeout, "\n")
			if res.Status != c.status {
				t.Errorf("got %s %q, want %s", res.Status, res.Output, c.status)
			}
			if logged := strings.Contains(log.String(), "sleep ("); logged != (c.status == catalog.Passing) {
				t.Errorf("logged %q", &log)
			}
			_, text, found := strings.Cut(res.Output, "Output: ")
			if !found {
				text = res.Output
			}
			waitGone(t, text)
		})
	}
}

// A child that left the process group survives the kill, but must not block the probe.
func TestScriptChildThatLeftTheGroup(t *testing.T) {
	setsid := testenv.Program(t, "setsid")

	file := filepath.Join(t.TempDir(), "pid")
	script := fmt.Sprintf(`cd %s || exit
		%s /bin/sh -c 'echo $$ >pid.new; mv pid.new pid; exec sleep 1000' &
		while [ ! -s pid ]; do sleep 0.01; done
		echo begun`, testenv.Quote(filepath.Dir(file)), testenv.Quote(setsid))
	res := runProbe(t, openScript(io.Discard), catalog.CheckDefinition{Args: []string{"/bin/sh", "-c", script}}, longTimeout)
	if res.Status != catalog.Passing || res.Output != "begun\n" {
		t.Errorf("got %s %q", res.Status, res.Output)
	}
	if err := syscall.Kill(readPid(t, file), syscall.SIGKILL); err != nil {
		t.Errorf("kill the child: %v", err)
	}
}

// A script that succeeds just as it times out passes.
func TestScriptSucceedsAtTimeout(t *testing.T) {
	done, err := child.Run(t.Context(), child.Command{Args: []string{"true"}})
	if err != nil {
		t.Fatal(err)
	}
	for end, want := range map[child.Exit]catalog.Status{done: catalog.Passing, {}: catalog.Critical} {
		if got := scriptResult(context.DeadlineExceeded, end, ""); got.Status != want {
			t.Errorf("%v: %s, want %s", end, got.Status, want)
		}
	}
}

func TestCloseKillsScripts(t *testing.T) {
	file := filepath.Join(t.TempDir(), "pid")
	o := &recorder{}
	r := newRunner(t, o, nil, func(c *Config) { c.MaxInitialDelay = time.Millisecond })
	r.Reconcile([]catalog.CheckDefinition{{
		ID: "s", Interval: time.Hour,
		Args: []string{"/bin/sh", "-c", fmt.Sprintf("sleep 1000 & echo $! >%[1]s.new; mv %[1]s.new %[1]s; wait", testenv.Quote(file))},
	}}, nil)
	testwait.Until(t, "the script runs", func() bool { _, err := os.Stat(file); return err == nil })
	r.Close()
	waitGone(t, strconv.Itoa(readPid(t, file)))
	if got := o.take(); len(got) > 0 {
		t.Errorf("a script cut short by Close was reported: %v", got)
	}
}

func readPid(t *testing.T, file string) int {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil {
		t.Fatal(err)
	}
	return pid
}

// waitGone waits until a process has exited. A zombie counts as exited.
func waitGone(t *testing.T, text string) {
	t.Helper()
	pid, err := strconv.Atoi(strings.TrimSpace(text))
	if err != nil {
		t.Fatalf("%q is not a pid", text)
	}
	testwait.Until(t, fmt.Sprintf("process %d is gone", pid), func() bool { return !testhost.IsRunning(pid) })
}
