package child

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"

	"muster/contrib/testkit/testenv"
	"muster/contrib/testkit/testhost"
	"muster/contrib/testkit/testwait"
)

func TestMain(m *testing.M) {
	if IsSupervisor(os.Args) {
		os.Exit(Supervise(os.Args))
	}

	testenv.Clear()
	goleak.VerifyTestMain(m)
}

func TestRun(t *testing.T) {
	for _, tc := range []struct {
		script, stdin string
		out, errs     string
		code          int
	}{
		{script: "echo out; echo err >&2", out: "out\n", errs: "err\n"},
		{script: "exit 3", code: 3},
		{script: "kill -9 $$", code: 137},
		{script: "cat", stdin: "fed", out: "fed"},
		{script: "exec <&-; echo deaf", stdin: strings.Repeat("x", 1<<20), out: "deaf\n"},
		{script: "echo $MUSTER_TEST", out: "v\n"},
		{script: "sleep 600 & echo left a child", out: "left a child\n"},
	} {
		var out, errs bytes.Buffer
		c := Command{Args: []string{"/bin/sh", "-c", tc.script}, Env: []string{"MUSTER_TEST=v"}, Stdout: &out, Stderr: &errs}
		if tc.stdin != "" {
			c.Stdin = strings.NewReader(tc.stdin)
		}
		exit, err := Run(t.Context(), c)
		if err != nil || exit.Code() != tc.code || out.String() != tc.out || errs.String() != tc.errs {
			t.Errorf("%s: code %d, out %q, err %q, %v", tc.script, exit.Code(), &out, &errs, err)
		}
	}
}

func TestRunCannotStart(t *testing.T) {
	if _, err := Run(t.Context(), Command{Args: []string{"/no/such/program"}, Stdout: &bytes.Buffer{}}); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("error %v", err)
	}
}

// TestRunCanceled cancels programs with children: one that obeys SIGTERM and one that ignores it.
func TestRunCanceled(t *testing.T) {
	for _, tc := range []struct {
		trap  string
		grace time.Duration
		code  int
	}{{"", testwait.Timeout, 128 + 15}, {"trap '' TERM;", 50 * time.Millisecond, 128 + 9}} {
		pidFile := filepath.Join(t.TempDir(), "pid")
		ctx, cancel := context.WithCancelCause(t.Context())
		cause := errors.New("enough")
		done := make(chan struct{})
		var out Tail
		out.Keep = 100
		go func() {
			defer close(done)
			script := tc.trap + fmt.Sprintf("sleep 600 & echo $! > %[1]s.new; mv %[1]s.new %[1]s; wait; sleep 600", testenv.Quote(pidFile))
			exit, err := Run(ctx, Command{Args: []string{"/bin/sh", "-c", script}, Stdout: &out, Stderr: &out, Grace: tc.grace})
			if exit.Code() != tc.code || !errors.Is(err, cause) {
				t.Errorf("%q: code %d, %v", tc.trap, exit.Code(), err)
			}
		}()
		pid := waitForPid(t, pidFile)
		cancel(cause)
		<-done
		waitForExit(t, pid)
	}
}

func waitForPid(t *testing.T, file string) (pid int) {
	t.Helper()
	testwait.NoError(t, "the program to start", func() error {
		text, err := os.ReadFile(file)
		if err == nil {
			pid, err = strconv.Atoi(strings.TrimSpace(string(text)))
		}
		return err
	})
	return pid
}

func waitForExit(t *testing.T, pid int) {
	t.Helper()
	testwait.Until(t, "the process to exit", func() bool { return !testhost.IsRunning(pid) })
}

// TestRunLeaveRunning checks that a background process that keeps writing survives with LeaveRunning, and is killed
// without it.
func TestRunLeaveRunning(t *testing.T) {
	for _, leave := range []bool{true, false} {
		dir := t.TempDir()
		pidFile, writes := filepath.Join(dir, "pid"), filepath.Join(dir, "writes")
		script := "(while echo x; do echo x >> " + testenv.Quote(writes) + "; sleep 0.01; done) & echo $! > " + testenv.Quote(pidFile)
		var out Tail
		exit, err := Run(t.Context(), Command{Args: []string{"/bin/sh", "-c", script}, Stdout: &out, Stderr: &out, LeaveRunning: leave})

		namesVictim := !leave && canListProcesses
		if err != nil || !exit.Success() || namesVictim != (exit.Killed != "") {
			t.Fatalf("left running %v: %v, killed %q, %v", leave, exit, exit.Killed, err)
		}
		pid := waitForPid(t, pidFile)
		if !leave {
			waitForExit(t, pid)
			continue
		}
		size := func() int64 {
			info, err := os.Stat(writes)
			if err != nil {
				return 0
			}
			return info.Size()
		}
		start := size()
		testwait.Until(t, "more output", func() bool {
			if !testhost.IsRunning(pid) {
				t.Fatal("a process that was left running died")
			}
			return size() >= start+10
		})
		_ = syscall.Kill(pid, syscall.SIGKILL)
	}
}
