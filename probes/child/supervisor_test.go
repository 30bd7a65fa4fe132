package child

import (
	"bytes"
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"muster/contrib/testkit/testenv"
	"muster/contrib/testkit/testhost"
	"muster/contrib/testkit/testwait"
)

func forever() time.Time { return time.Now().Add(time.Hour) }

func TestRunSupervised(t *testing.T) {
	t.Parallel()
	const awaitExec = " until grep -qx sleep /proc/$!/comm; do :; done; " // so that the message has the final name
	for _, tc := range []struct {
		script, stdin string
		out, errs     string // errs is a substring of standard error
		code          int
	}{
		{script: "echo out; echo err >&2", out: "out\n", errs: "err\n"},
		{script: "exit 3", code: 3},
		{script: "kill -9 $$", code: 137},
		{script: "cat", stdin: "fed", out: "fed"},
		{script: "echo $MUSTER_TEST", out: "v\n"},
		{script: "sleep 600 &" + awaitExec + "echo left a child", out: "left a child\n", errs: "muster: ending what the command left in the background: sleep ("},
		{script: "setsid sleep 600 &" + awaitExec + "echo left its group", out: "left its group\n", errs: "in the background: sleep ("},
	} {
		t.Run(tc.script, func(t *testing.T) {
			if strings.Contains(tc.script, awaitExec) {
				testhost.NeedLinux(t, "lists the processes that a command has left")
			}

			var out, errs bytes.Buffer
			c := Command{Args: []string{"/bin/sh", "-c", tc.script}, Env: []string{"MUSTER_TEST=v"}, Stdout: &out, Stderr: &errs, Grace: testwait.Timeout}
			if tc.stdin != "" {
				c.Stdin = strings.NewReader(tc.stdin)
			}
			exit, err := RunSupervised(t.Context(), c, forever)
			if err != nil || exit.Code() != tc.code || out.String() != tc.out || !strings.Contains(errs.String(), tc.errs) || tc.errs == "" && errs.Len() > 0 {
				t.Errorf("%s: code %d, out %q, err %q, %v", tc.script, exit.Code(), &out, &errs, err)
			}
		})
	}
}

// A background process that exits within outputGrace gets no signal.
func TestCleanUpWaitsBeforeItSignals(t *testing.T) {
	background := exec.Command("sleep", "600")
	background.SysProcAttr = ownGroup()
	if err := background.Start(); err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		s := &supervisor{pid: background.Process.Pid, grace: time.Hour, allExited: make(chan struct{})}
		time.AfterFunc(100*time.Millisecond, func() { close(s.allExited) })
		if code := s.cleanUp(); code != 0 {
			t.Errorf("exit code %d", code)
		}
	})
	_ = background.Process.Kill()
	_ = background.Wait()
	if sig := (Exit{state: background.ProcessState}).Signal(); sig != syscall.SIGKILL {
		t.Errorf("the process got %v before the test killed it", sig)
	}
}

func TestRunSupervisedCannotStart(t *testing.T) {
	_, err := RunSupervised(t.Context(), Command{Args: []string{"/no/such/program"}}, forever)
	if err == nil || !strings.Contains(err.Error(), "no such file") {
		t.Errorf("error %v", err)
	}
}

// processTree returns a script that starts nested processes, and writes the PID of the innermost one. On Linux they are
// in three groups. On other systems they share one, because a supervisor finds no others there.
func processTree(dir string) (script, pidFile string) {
	pidFile = filepath.Join(dir, "pid")
	enter := "cd " + testenv.Quote(dir) + " || exit; "
	const innermost = `sh -c "echo \$\$ > pid.new; mv pid.new pid; sleep 600; true"`

	if !canListProcesses {
		return enter + "sh -c '" + innermost + "; true'; true", pidFile
	}

	return enter + "timeout 600 sh -c 'setsid " + innermost + "; true'; true", pidFile
}

// TestRunSupervisedEnds stops a program by the context and by the deadline.
func TestRunSupervisedEnds(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for a deadline in real time")
	}
	t.Parallel()
	cause := errors.New("enough")
	for name, want := range map[string]error{"ctx ends": cause, "time passes": ErrExpired} {
		t.Run(name, func(t *testing.T) {
			script, pidFile := processTree(t.TempDir())
			ctx, cancel := context.WithCancelCause(t.Context())
			defer cancel(nil)
			var passed atomic.Bool
			until := func() time.Time {
				if passed.Load() {
					return time.Now()
				}
				return forever()
			}
			done := make(chan struct{})
			go func() {
				defer close(done)
				exit, err := RunSupervised(ctx, Command{Args: []string{"/bin/sh", "-c", script}, Grace: 5 * time.Second}, until)
				if !errors.Is(err, want) || exit.Code() != 128+15 {
					t.Errorf("code %d, %v", exit.Code(), err)
				}
			}()
			pid := waitForPid(t, pidFile)
			if want == cause {
				cancel(cause)
			} else {
				passed.Store(true)
			}
			<-done
			if testhost.IsRunning(pid) {
				t.Error("a process survived its supervisor")
			}
		})
	}
}

// TestSupervisorOutlivesItsCaller kills or stops the process that called RunSupervised.
func TestSupervisorOutlivesItsCaller(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for a deadline in real time")
	}
	t.Parallel()
	for name, sig := range map[string]syscall.Signal{"killed": syscall.SIGKILL, "stopped": syscall.SIGSTOP} {
		t.Run(name, func(t *testing.T) {
			script, pidFile := processTree(t.TempDir())
			caller := exec.Command(os.Args[0], "-test.run=^TestCaller$")
			caller.Env = append(os.Environ(), "MUSTER_TEST_SCRIPT="+script)
			if err := caller.Start(); err != nil {
				t.Fatal(err)
			}
			defer func() {
				_ = caller.Process.Kill()
				_ = caller.Wait()
			}()
			pid := waitForPid(t, pidFile)
			if err := caller.Process.Signal(sig); err != nil {
				t.Fatal(err)
			}
			waitForExit(t, pid)
		})
	}
}

// TestCaller is the helper process of TestSupervisorOutlivesItsCaller.
func TestCaller(t *testing.T) {
	script := os.Getenv("MUSTER_TEST_SCRIPT")
	if script == "" {
		t.Skip("runs in a process of its own")
	}
	exit, err := RunSupervised(t.Context(), Command{Args: []string{"/bin/sh", "-c", script}, Grace: time.Second}, func() time.Time { return time.Now().Add(3 * time.Second) })
	t.Errorf("the program ended before its caller: code %d, %v", exit.Code(), err)
}
