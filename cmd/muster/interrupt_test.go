package main

import (
	"bytes"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"muster/catalog/client"
	"muster/cmd/muster/console"
)

// isRunning reports whether a process exists and is not a zombie.
func isRunning(pid int) bool {
	text, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	return err == nil && !strings.Contains(string(text), ") Z ")
}

// background is a muster command with a running child process.
type background struct {
	t      *testing.T
	cmd    *exec.Cmd
	stderr bytes.Buffer
	pid    int
}

// startBackground runs muster with args. PID in an argument stands for a script that reports a process ID and then
// sleeps.
func startBackground(t *testing.T, agent string, stdout *os.File, args ...string) *background {
	t.Helper()
	file := filepath.Join(t.TempDir(), "pid")
	for i := range args {
		args[i] = strings.ReplaceAll(args[i], "PID", "sleep 600 & echo $! >"+file+".new; mv "+file+".new "+file+"; wait; true")
	}
	b := &background{t: t, cmd: exec.Command(binary(t), args...)}
	b.cmd.Env = append(os.Environ(), "CONSUL_HTTP_ADDR="+agent, "SHELL=/bin/sh")
	if stdout != nil {
		b.cmd.Stdout = stdout
	}
	b.cmd.Stderr = &b.stderr
	if err := b.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = b.cmd.Process.Kill() })
	eventually(t, args[0], func() (bool, string) {
		text, err := os.ReadFile(file)
		if err != nil {
			return false, "not running its command"
		}
		b.pid, err = strconv.Atoi(strings.TrimSpace(string(text)))
		return err == nil, "telling " + string(text)
	})
	return b
}

// wait waits for muster and its child to end. It returns the exit code as a shell reports it.
func (b *background) wait() int {
	b.t.Helper()
	_ = b.cmd.Wait() // the exit code is in ProcessState
	eventually(b.t, "the command", func() (bool, string) { return !isRunning(b.pid), "running" })
	state := b.cmd.ProcessState.Sys().(syscall.WaitStatus)
	if state.Signaled() {
		return 128 + int(state.Signal())
	}
	return state.ExitStatus()
}

// The child of lock and watch ends with them, whichever signal stops them.
func TestChildEndsWithCommand(t *testing.T) {
	hup := make(chan os.Signal, 1) // under nohup, the commands would inherit an ignored SIGHUP
	signal.Notify(hup, syscall.SIGHUP)
	defer signal.Stop(hup)
	l := newLocker(t)
	addr := l.env["CONSUL_HTTP_ADDR"]
	for _, tc := range []struct {
		name string
		args []string
		sig  syscall.Signal
		code int
	}{
		{"lock, closed terminal", []string{"lock", "app", "PID"}, syscall.SIGHUP, 1},
		{"lock, Ctrl-C", []string{"lock", "app", "PID"}, syscall.SIGINT, 1},
		{"lock, Ctrl-\\", []string{"lock", "app", "PID"}, syscall.SIGQUIT, 1},
		{"lock, kill", []string{"lock", "app", "PID"}, syscall.SIGTERM, 1},
		{"lock, kill -9", []string{"lock", "killed", "PID"}, syscall.SIGKILL, 137},
		{"watch, closed terminal", []string{"watch", "-type", "nodes", "PID"}, syscall.SIGHUP, 0},
		{"watch, Ctrl-\\", []string{"watch", "-type", "nodes", "PID"}, syscall.SIGQUIT, 0},
	} {
		t.Run(tc.name, func(t *testing.T) {
			b := startBackground(t, addr, nil, tc.args...)
			if err := b.cmd.Process.Signal(tc.sig); err != nil {
				t.Fatal(err)
			}
			if code := b.wait(); code != tc.code {
				t.Errorf("exit code %d, want %d: %s", code, tc.code, &b.stderr)
			}
		})
	}
	if _, err := l.agent.Key(t.Context(), "app/.lock", client.Query{}); !client.IsNotFound(err) {
		t.Errorf("a lock was not released: %v", err)
	}
}

// A command ends when the pipe that it writes to is closed.
func TestBrokenPipe(t *testing.T) {
	l := newLocker(t)
	for _, args := range [][]string{{"lock", "app", "(while sleep 0.01; do echo x; done) & PID"}, {"watch", "-type", "nodes", "(while sleep 0.01; do echo x; done) & PID"}} {
		t.Run(args[0], func(t *testing.T) {
			r, w, err := os.Pipe()
			if err != nil {
				t.Fatal(err)
			}
			b := startBackground(t, l.env["CONSUL_HTTP_ADDR"], w, args...)
			_, _ = w.Close(), r.Close()
			if code := b.wait(); code != console.ExitBrokenPipe || b.stderr.Len() > 0 {
				t.Errorf("exit code %d, said %q", code, &b.stderr)
			}
		})
	}
}

// Under nohup, SIGHUP does not end lock.
func TestLockNohup(t *testing.T) {
	l := newLocker(t)
	file := filepath.Join(t.TempDir(), "file")
	cmd := exec.Command("nohup", binary(t), "lock", "app", "touch "+file+"; while [ -e "+file+" ]; do sleep 0.01; done; echo done")
	cmd.Env = append(os.Environ(), "CONSUL_HTTP_ADDR="+l.env["CONSUL_HTTP_ADDR"])
	var out bytes.Buffer
	cmd.Stdout = &out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the command", func() (bool, string) {
		_, err := os.Stat(file)
		return err == nil, "not running"
	})
	if err := cmd.Process.Signal(syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	<-time.After(200 * time.Millisecond) // gives the signal time to take effect
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Wait(); err != nil || out.String() != "done\n" {
		t.Errorf("%v, said %q", err, &out)
	}
}
