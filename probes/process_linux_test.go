package probes

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"muster/catalog"
	"muster/contrib/testkit/testhost"
	"muster/contrib/testkit/testwait"
)

// sleeper starts an idle process. end kills it and optionally reaps it.
func sleeper(t *testing.T) (pid int, end func(reap bool)) {
	t.Helper()
	cmd := exec.Command("sleep", "1000")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	reaped := sync.OnceFunc(func() { cmd.Wait() })
	end = func(reap bool) {
		cmd.Process.Kill()
		if reap {
			reaped()
		}
	}
	t.Cleanup(func() { end(true) })
	return cmd.Process.Pid, end
}

func writePid(t *testing.T, name string, pid int) {
	t.Helper()
	if err := os.WriteFile(name, []byte(strconv.Itoa(pid)+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
}

// startWatched runs a check with an interval of an hour. Its first probe passes and later ones fail.
func startWatched(t *testing.T, change func(*catalog.CheckDefinition)) (*Runner, *recorder) {
	o := &recorder{}
	r := newRunner(t, o, nil, func(cfg *Config) { cfg.MaxInitialDelay = time.Millisecond })
	r.stubProbe(scripted("PC"))
	def := tcpCheck("c", time.Hour)
	change(&def)
	r.Reconcile([]catalog.CheckDefinition{def}, nil)
	return r, o
}

func TestPidWakes(t *testing.T) {
	for _, reap := range []bool{false, true} {
		pid, end := sleeper(t)
		r, o := startWatched(t, func(d *catalog.CheckDefinition) { d.Pid = pid })
		var got []report
		testwait.Until(t, "the first probe", func() bool { got = append(got, o.take()...); return len(got) == 1 })
		end(reap)
		testwait.Until(t, "a probe before the interval", func() bool { got = append(got, o.take()...); return len(got) == 2 })
		if got[1].status != catalog.Critical {
			t.Errorf("reported %v", got)
		}
		r.Close()
		end(true)
	}
}

func TestDeadPidWakes(t *testing.T) {
	pid, end := sleeper(t)
	end(true)
	o := &recorder{}
	r := newRunner(t, o, nil, func(cfg *Config) { cfg.MaxInitialDelay = time.Hour })
	r.stubProbe(scripted("C"))
	def := tcpCheck("c", time.Hour)
	def.Pid = pid
	r.Reconcile([]catalog.CheckDefinition{def}, nil)
	testwait.Until(t, "a probe without delay", func() bool { return o.statuses() == "critical" })
	r.Close()
}

func TestPidFileIsFollowed(t *testing.T) {
	slow(t)
	name := filepath.Join(t.TempDir(), "pid")
	count := 0
	r, o := startWatched(t, func(d *catalog.CheckDefinition) { d.PidFile = name })
	probed := func(want int) func() bool {
		return func() bool { count += len(o.take()); return count >= want }
	}
	testwait.Until(t, "the first probe", probed(1))
	for round := 2; round <= 3; round++ {
		pid, end := sleeper(t)
		writePid(t, name, pid)
		testwait.Until(t, "the process of the file is open", func() bool { return testhost.CountPidfds(pid) > 0 })
		end(true)
		testwait.Until(t, "a probe for each process", probed(round))
	}
	r.Close()
	if count != 3 {
		t.Errorf("%d probes for two processes, want 3", count)
	}
}

// A zombie, or a PID from a stale file, wakes the check only once.
func TestProcessWatchWakesOnce(t *testing.T) {
	pid, end := sleeper(t)
	other, endOther := sleeper(t)
	endOther(true)
	current, wakes := pid, 0
	w := &processWatch{wake: func() { wakes++ }, pid: func() (int, error) { return current, nil }}
	defer w.release()
	noWait, cancel := context.WithCancel(t.Context()) // a step returns at once for a running process
	cancel()
	steps := func(want int) {
		t.Helper()
		for range 3 {
			if err := w.step(noWait); err != nil {
				t.Fatal(err)
			}
		}
		if wakes != want {
			t.Errorf("%d wakes, want %d", wakes, want)
		}
	}
	end(false)
	waitGone(t, strconv.Itoa(pid))
	steps(1) // zombie
	end(true)
	steps(1) // reaped
	current = other
	steps(2)
	current = os.Getpid()
	steps(2)
	if w.proc == nil || w.proc.pid != os.Getpid() {
		t.Error("a process that runs is not watched")
	}
}

func TestProcessNotWatchedIsLogged(t *testing.T) {
	var log bytes.Buffer
	var mu sync.Mutex
	o := &recorder{}
	r := newRunner(t, o, nil, func(cfg *Config) {
		cfg.MaxInitialDelay = time.Millisecond
		cfg.Logger = slog.New(slog.NewTextHandler(&lockedWriter{mu: &mu, to: &log}, nil))
	})
	r.stubProbe(scripted("P"))
	def := tcpCheck("c", time.Hour)
	def.PidFile = filepath.Join(t.TempDir(), "none")
	r.Reconcile([]catalog.CheckDefinition{def}, nil)
	testwait.Until(t, "a line in the log", func() bool {
		mu.Lock()
		defer mu.Unlock()
		return strings.Contains(log.String(), "process not watched")
	})
	r.Close()
	if n := strings.Count(log.String(), "process not watched"); n != 1 {
		t.Errorf("logged %d times", n)
	}
}

// lockedWriter is a writer that is safe for concurrent use.
type lockedWriter struct {
	mu *sync.Mutex
	to *bytes.Buffer
}

func (l *lockedWriter) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.to.Write(p)
}

func TestAwaitExit(t *testing.T) {
	yes := func() bool { return true }
	pid, end := sleeper(t)
	ended := make(chan error, 1)
	held := make(chan struct{})
	go func() { ended <- AwaitExit(t.Context(), pid, func() bool { close(held); return true }) }()
	<-held
	end(false) // now a zombie
	if err := <-ended; err != nil {
		t.Error(err)
	}
	if err := AwaitExit(t.Context(), pid, yes); !errors.Is(err, errNoProcess) {
		t.Errorf("a dead process: %v", err)
	}
	other, _ := sleeper(t)
	if err := AwaitExit(t.Context(), other, func() bool { return false }); err == nil {
		t.Error("another process was watched")
	}
	ctx, cancel := context.WithCancel(t.Context())
	go func() { ended <- AwaitExit(ctx, other, func() bool { cancel(); return true }) }()
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Errorf("given up: %v", err)
	}
}
