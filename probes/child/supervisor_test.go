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
	"time"
)

func forever() time.Time { return time.Now().Add(time.Hour) }

func TestRunSupervised(t *testing.T) {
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
		{script: "sleep 0.1 &", out: ""},
		{script: "sleep 600 & echo left a child", out: "left a child\n", errs: "muster: ending what the command left in the background: sleep ("},
		{script: "setsid -f sleep 600; echo left its group", out: "left its group\n", errs: "in the background: sleep ("},
	} {
		var out, errs bytes.Buffer
		c := Command{Args: []string{"/bin/sh", "-c", tc.script}, Env: []string{"MUSTER_TEST=v"}, Stdout: &out, Stderr: &errs, Grace: 5 * time.Second}
		if tc.stdin != "" {
			c.Stdin = strings.NewReader(tc.stdin)
		}
		exit, err := RunSupervised(t.Context(), c, forever)
		if err != nil || exit.Code() != tc.code || out.String() != tc.out || !strings.Contains(errs.String(), tc.errs) || tc.errs == "" && errs.Len() > 0 {
			t.Errorf("%s: code %d, out %q, err %q, %v", tc.script, exit.Code(), &out, &errs, err)
		}
	}
}

func TestRunSupervisedCannotStart(t *testing.T) {
	_, err := RunSupervised(t.Context(), Command{Args: []string{"/no/such/program"}}, forever)
	if err == nil || !strings.Contains(err.Error(), "no such file") {
		t.Errorf("error %v", err)
	}
}

// processTree returns a script whose processes are in three groups. It writes the PID of the innermost one.
func processTree(dir string) (script, pidFile string) {
	pidFile = filepath.Join(dir, "pid")
	return "timeout 600 sh -c 'setsid sh -c \"echo \\$\\$ > " + pidFile + ".new; mv " + pidFile + ".new " + pidFile + "; sleep 600; true\"; true'; true", pidFile
}

func waitForEnd(t *testing.T, pid int) {
	t.Helper()
	for exit := time.Now().Add(10 * time.Second); alive(pid); time.Sleep(time.Millisecond) {
		if time.Now().After(exit) {
			t.Fatal("a process outlived the permission to run")
		}
	}
}

// TestRunSupervisedEnds stops a program by the context and by the deadline.
func TestRunSupervisedEnds(t *testing.T) {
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
			if alive(pid) {
				t.Error("a process outlived the permission to run")
			}
		})
	}
}

// TestSupervisorOutlivesItsCaller kills or stops the process that called RunSupervised.
func TestSupervisorOutlivesItsCaller(t *testing.T) {
	for name, sig := range map[string]syscall.Signal{"killed": syscall.SIGKILL, "stopped": syscall.SIGSTOP} {
		t.Run(name, func(t *testing.T) {
			script, pidFile := processTree(t.TempDir())
			caller := exec.Command("/proc/self/exe", "-test.run=^TestCaller$")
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
			waitForEnd(t, pid)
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
