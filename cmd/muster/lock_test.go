package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"muster/catalog/client"
	"muster/cmd/muster/console"
	"muster/cmd/muster/console/consoletest"
	"muster/contrib/testkit/testenv"
	"muster/contrib/testkit/testhost"
	"muster/contrib/testkit/testwait"
)

// locker drives `muster lock` against a real agent.
type locker struct {
	t     *testing.T
	env   map[string]string
	agent *client.Client
}

func newLocker(t *testing.T) *locker {
	p := startProcess(t, "-dev", "-node", "n1")
	agent, err := client.New(client.Config{Addr: p.http})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(agent.Close)
	l := &locker{t: t, env: map[string]string{"CONSUL_HTTP_ADDR": p.http}, agent: agent}
	eventually(t, "session", func() (bool, string) {
		id, err := agent.CreateSession(t.Context(), client.Session{TTL: time.Minute})
		if err != nil {
			return false, err.Error()
		}
		return agent.DestroySession(t.Context(), id) == nil, "not destroyed"
	})
	return l
}

func (l *locker) run(want int, args string) (stdout, stderr string) {
	l.t.Helper()
	stdout, stderr, code := consoletest.Run(l.t, program, "fed", l.env, consoletest.SplitArgs(args)...)
	if code != want {
		l.t.Errorf("%s: exit code %d, want %d; %s", args, code, want, stderr)
	}
	return stdout, stderr
}

// hold starts a command that sleeps under a lock, and returns once it has the lock.
func (l *locker) hold(args string) (ended chan string) {
	l.t.Helper()
	file := filepath.Join(l.t.TempDir(), "up")
	ended = make(chan string, 1)
	go func() {
		_, stderr, _ := consoletest.Run(l.t, program, "", l.env, append(consoletest.SplitArgs(args), "touch "+testenv.Quote(file)+"; sleep 600")...)
		ended <- stderr
	}()
	eventually(l.t, args, func() (bool, string) {
		_, err := os.Stat(file)
		return err == nil, "not locked"
	})
	return ended
}

// lose destroys the session of a lock and expects its command to end.
func (l *locker) lose(session string, ended chan string) {
	l.t.Helper()
	if err := l.agent.DestroySession(l.t.Context(), session); err != nil || session == "" {
		l.t.Fatalf("session %q: %v", session, err)
	}
	if stderr := testwait.Receive(l.t, "the command to end with its lock", ended); !strings.Contains(stderr, "the lock was lost") {
		l.t.Errorf("a lost lock ended with %q", stderr)
	}
}

func TestLock(t *testing.T) {
	t.Parallel()
	l := newLocker(t)
	if out, _ := l.run(2, "lock -pass-stdin app cat;_exit_3"); !strings.HasPrefix(out, "fed") {
		t.Errorf("printed %q", out)
	}
	if _, stderr := l.run(2, "lock app exit_3"); !strings.Contains(stderr, "exit code 3") {
		t.Errorf("a failing command gives the error %q", stderr)
	}
	l.run(0, "lock -child-exit-code=false app exit_3")
	if _, stderr := l.run(0, "lock app true"); stderr != "" {
		t.Errorf("a successful command gives the warning %q", stderr)
	}
	l.run(2, "lock -child-exit-code app false")
	if _, err := l.agent.Key(t.Context(), "app/.lock", client.Query{}); !client.IsNotFound(err) {
		t.Errorf("the key of a lock that nobody holds is left: %v", err)
	}
	ended := l.hold("lock app")
	held, err := l.agent.Key(t.Context(), "app/.lock", client.Query{})
	if err != nil || held.Flags != 0x2ddccbc058a50c18 || held.Session == "" {
		t.Fatalf("held %+v, %v", held, err)
	}
	if _, stderr := l.run(1, "lock -try 300ms app echo no"); !strings.Contains(stderr, "not be acquired in time") {
		t.Errorf("stderr %q", stderr)
	}
	if _, stderr := l.run(1, "lock -n 2 app echo no"); !strings.Contains(stderr, "is not a lock for several holders") {
		t.Errorf("stderr %q", stderr)
	}
	l.lose(held.Session, ended)
}

func TestSemaphore(t *testing.T) {
	t.Parallel()
	l := newLocker(t)
	first := l.hold("lock -n 2 app")
	l.hold("lock -n 2 app")
	if _, stderr := l.run(1, "lock -n 2 -try 300ms app echo no"); !strings.Contains(stderr, "not be acquired in time") {
		t.Errorf("stderr %q", stderr)
	}
	if _, stderr := l.run(1, "lock -n 3 app echo no"); !strings.Contains(stderr, "is a lock for 2, not for 3") {
		t.Errorf("stderr %q", stderr)
	}
	key, err := l.agent.Key(t.Context(), "app/.lock", client.Query{})
	var held struct {
		Limit   int
		Holders map[string]bool
	}
	if err != nil || key.Flags != 0xe0f69a2baa414de0 || json.Unmarshal(key.Value, &held) != nil || held.Limit != 2 || len(held.Holders) != 2 {
		t.Fatalf("held %+v, %s, %v", key, key.Value, err)
	}
	pairs, err := l.agent.Keys(t.Context(), "app/", client.Query{})
	if err != nil {
		t.Fatal(err)
	}
	var sessions []string
	for _, p := range pairs {
		if p.Session != "" && "app/"+p.Session == p.Key {
			sessions = append(sessions, p.Session)
		}
	}
	if len(sessions) != 2 {
		t.Fatalf("contenders %v of %+v", sessions, pairs)
	}
	for _, id := range sessions { // one of them belongs to the first command
		if err := l.agent.DestroySession(t.Context(), id); err != nil {
			t.Fatal(err)
		}
	}
	if stderr := testwait.Receive(t, "the command to end", first); !strings.Contains(stderr, "the lock was lost") {
		t.Errorf("a lost slot ended with %q", stderr)
	}
}

// keys describes the keys below a prefix, with their indexes.
func (l *locker) keys(prefix string) string {
	l.t.Helper()
	stdout, _ := l.run(0, "kv get -recurse -detailed "+prefix+"/")
	return stdout
}

func TestRefusedLockChangesNothing(t *testing.T) {
	t.Parallel()
	l := newLocker(t)
	l.hold("lock one")
	l.hold("lock -n 2 two")
	l.run(0, "kv put data/.lock precious")

	for _, tc := range []struct{ prefix, flags string }{
		{"one", "-n 2"}, {"one", "-timeout 1ms"},
		{"two", "-n 1"}, {"two", "-n 3"},
		{"data", "-n 1"}, {"data", "-n 2"},
	} {
		before := l.keys(tc.prefix)
		l.run(1, "lock "+tc.flags+" "+tc.prefix+" true")
		if after := l.keys(tc.prefix); after != before {
			t.Errorf("lock %s %s changed the keys from\n%s\nto\n%s", tc.flags, tc.prefix, before, after)
		}
	}
}

func TestUnusedLockBlocksNobody(t *testing.T) {
	t.Parallel()
	l := newLocker(t)
	l.run(0, "kv put app/setting 1")
	want := l.keys("app")

	for name, leftover := range map[string]string{
		"nothing":                      "kv delete app/.lock",
		"a released lock":              "kv put -flags 0x2ddccbc058a50c18 app/.lock",
		"a semaphore of a dead holder": `kv put -flags 0xe0f69a2baa414de0 app/.lock {"Limit":2,"Holders":{"dead":true}}`,
	} {
		for _, flags := range []string{"-timeout 0", "-timeout 1ns", "-timeout 1ns -n 2", "-timeout 1ns -n 3"} {
			l.run(0, leftover)
			stdout, stderr := l.run(0, "lock -verbose "+flags+" app echo ran")
			if stdout != "ran\n" || !strings.Contains(stderr, "The lock is held") {
				t.Errorf("after %s, lock %s printed %q and %q", name, flags, stdout, stderr)
			}
			if got := l.keys("app"); got != want {
				t.Errorf("after %s, lock %s left\n%s", name, flags, got)
			}
		}
	}
}

func TestSpellingsOfAPrefixShareTheSemaphore(t *testing.T) {
	t.Parallel()
	l := newLocker(t)

	for prefix, key := range map[string]string{"./a": "a/.lock", "b/./c": "b/c/.lock", "d//e": "d/e/.lock", ".": ".lock"} {
		l.run(0, "kv put -flags 0xe0f69a2baa414de0 "+key+` {"Limit":2}`)
		l.hold("lock -n 2 " + prefix)

		if stdout, _ := l.run(0, "kv get "+key); strings.Count(stdout, "true") != 1 {
			t.Errorf("under the lock of %s, %s is %s, want one holder", prefix, key, stdout)
		}
	}
}

func TestLockDelayBindsEveryNumberOfHolders(t *testing.T) {
	t.Parallel()
	l := newLocker(t)
	session, err := l.agent.CreateSession(t.Context(), client.Session{TTL: time.Hour, LockDelay: time.Minute})
	if err != nil {
		t.Fatal(err)
	}

	l.run(0, "kv put -flags 0x2ddccbc058a50c18 -acquire -session "+session+" app/.lock")
	if err := l.agent.DestroySession(t.Context(), session); err != nil {
		t.Fatal(err)
	}

	for _, n := range []string{"1", "2"} {
		if _, stderr := l.run(1, "lock -timeout 1ms -n "+n+" app true"); !strings.Contains(stderr, "not be acquired in time") {
			t.Errorf("-n %s does not wait for the lock delay: %s", n, stderr)
		}
	}
}

func TestAcquireSparesAChangedKey(t *testing.T) {
	t.Parallel()
	l := newLocker(t)
	l.run(0, "kv put theirs value")
	session, err := l.agent.CreateSession(t.Context(), client.Session{TTL: time.Hour})
	if err != nil {
		t.Fatal(err)
	}

	for _, tc := range []struct {
		change, key string
		readAt      uint64
	}{{"created", "theirs", 0}, {"modified", "theirs", 1}, {"deleted", "gone", 1}} {
		_, err := l.agent.AcquireKeyAt(t.Context(), tc.key, tc.readAt, 0, session)
		if !errors.Is(err, client.ErrKeyChanged) {
			t.Errorf("a key that was %s since the read: %v", tc.change, err)
		}
	}
}

// A caller that loses the race for the key has not waited for a holder.
func TestShortTimeoutGetsEveryFreeSlot(t *testing.T) {
	t.Parallel()
	l := newLocker(t)

	var callers sync.WaitGroup
	for range 5 {
		callers.Go(func() { l.run(0, "lock -n 5 -timeout 1ns app true") })
	}
	callers.Wait()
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
	script := fmt.Sprintf("sleep 600 & echo $! >%[1]s.new; mv %[1]s.new %[1]s; wait; true", testenv.Quote(file))
	for i := range args {
		args[i] = strings.ReplaceAll(args[i], "PID", script)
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
	eventually(b.t, "the command", func() (bool, string) { return !testhost.IsRunning(b.pid), "running" })
	state := b.cmd.ProcessState.Sys().(syscall.WaitStatus)
	if state.Signaled() {
		return 128 + int(state.Signal())
	}
	return state.ExitStatus()
}

// The child of lock and watch ends with them, whichever signal stops them.
func TestChildEndsWithCommand(t *testing.T) {
	t.Parallel()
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
	t.Parallel()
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
				t.Errorf("exit code %d, printed %q", code, &b.stderr)
			}
		})
	}
}

// Under nohup, SIGHUP does not end lock.
func TestLockNohup(t *testing.T) {
	t.Parallel()
	l := newLocker(t)
	file := filepath.Join(t.TempDir(), "file")
	script := fmt.Sprintf("touch %[1]s; while [ -e %[1]s ]; do sleep 0.01; done; echo done", testenv.Quote(file))
	cmd := exec.Command("nohup", binary(t), "lock", "app", script)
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
		t.Errorf("%v, printed %q", err, &out)
	}
}

// watch runs the handler for each change on a real agent, until it is interrupted.
func TestWatchProcess(t *testing.T) {
	t.Parallel()
	p := startProcess(t, "-dev", "-node", "n1")
	env := map[string]string{"CONSUL_HTTP_ADDR": p.http}
	eventually(t, "writing", func() (bool, string) {
		_, stderr, code := consoletest.Run(t, program, "", env, "kv", "put", "a", "first")
		return code == 0, stderr
	})
	file := filepath.Join(t.TempDir(), "handled")
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan int, 1)
	go func() {
		args := []string{"muster", "watch", "-http-addr", p.http, "-type", "key", "-key", "a", "sed 's/.*\"Value\":\"\\([^\"]*\\).*/\\1/' >>" + testenv.Quote(file)}
		ended <- program.Run(ctx, args, nil, &bytes.Buffer{}, os.Stderr, func(string) string { return "" })
	}()
	handled := func(want string) {
		eventually(t, "handler", func() (bool, string) {
			text, _ := os.ReadFile(file)
			return string(text) == want, string(text)
		})
	}
	handled("Zmlyc3Q=\n")
	if _, stderr, code := consoletest.Run(t, program, "", env, "kv", "put", "a", "second"); code != 0 {
		t.Fatal(stderr)
	}
	handled("Zmlyc3Q=\nc2Vjb25k\n")
	cancel()
	if code := testwait.Receive(t, "the watch to end", ended); code != 0 {
		t.Errorf("exit code %d", code)
	}
}
