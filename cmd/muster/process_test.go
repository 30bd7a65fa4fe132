package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"muster/contrib/testkit/testenv"
	"muster/contrib/testkit/testwait"
	"muster/probes/child"
)

// built is the real binary. The first test that needs it builds it.
var built struct {
	once sync.Once
	dir  string
	err  error
}

// binary returns the path of the real binary. It skips the test in short mode, because linking takes seconds.
func binary(t *testing.T) string {
	t.Helper()
	if testing.Short() {
		t.Skip("needs the real binary")
	}
	built.once.Do(func() {
		if built.dir, built.err = os.MkdirTemp("", "muster-test-"); built.err != nil {
			return
		}
		// A test binary knows no commit. The program must report the same version.
		// Its commands must not find the files of this machine.
		out, err := testenv.GoCommand("build", "-buildvcs=false", "-ldflags=-X main.hostRoot=", "-o", built.dir, "muster/cmd/muster").CombinedOutput()
		if err != nil {
			built.err = fmt.Errorf("%w: %s", err, out)
		}
	})
	if built.err != nil {
		t.Fatalf("build: %v", built.err)
	}
	return filepath.Join(built.dir, "muster")
}

func TestMain(m *testing.M) {
	if child.IsSupervisor(os.Args) { // `muster lock` runs this executable as its supervisor process
		os.Exit(child.Supervise(os.Args))
	}

	testenv.Clear()
	program.HostRoot = ""

	// doctor asks the machine's resolver. No test may depend on that, or send queries to it.
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		return nil, errors.New("no resolver in tests")
	}}
	code := m.Run()
	if built.dir != "" {
		os.RemoveAll(built.dir)
	}
	os.Exit(code)
}

// agentArgs returns the arguments of an agent on ephemeral ports, so that tests can run in parallel. Flags in args
// override these.
func agentArgs(args ...string) []string {
	return append([]string{
		"agent", "-log-json", "-http-port", "0", "-dns-port", "0", "-server-port", "0", "-serf-lan-port", "0", "-serf-wan-port", "0",
	}, args...)
}

// process is the real binary, running as an agent on ephemeral ports.
type process struct {
	t    *testing.T
	cmd  *exec.Cmd
	http string // host:port
	dns  string
	gone chan struct{} // closed when the process has ended

	mu  sync.Mutex
	log strings.Builder
}

// startProcess runs `muster agent` with args and waits until it listens.
func startProcess(t *testing.T, args ...string) *process {
	t.Helper()
	p := &process{t: t, cmd: exec.Command(binary(t), agentArgs(args...)...), gone: make(chan struct{})}
	stdout, err := p.cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	p.cmd.Stderr = p.cmd.Stdout
	if err := p.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	up := make(chan struct{})
	go p.follow(stdout, up)
	t.Cleanup(func() {
		p.signal(syscall.SIGKILL)
		<-p.gone
		if t.Failed() {
			p.mu.Lock()
			defer p.mu.Unlock()
			t.Logf("log of %v:\n%s", p.cmd.Args, p.log.String())
		}
	})
	select {
	case <-up:
	case <-p.gone:
		t.Fatal("the agent ended at start")
	case <-time.After(testwait.Timeout):
		t.Fatal("the agent did not start listening")
	}
	return p
}

// follow reads the log, extracts the listen addresses, and reaps the process.
func (p *process) follow(out io.Reader, up chan struct{}) {
	defer close(p.gone)
	for lines := bufio.NewScanner(out); lines.Scan(); {
		p.mu.Lock()
		p.log.WriteString(lines.Text() + "\n")
		p.mu.Unlock()
		var line struct{ Msg, Protocol, Address string }
		if json.Unmarshal(lines.Bytes(), &line) != nil || line.Msg != "listening" {
			continue
		}
		switch line.Protocol {
		case "dns":
			p.dns = line.Address
		case "http":
			p.http = line.Address
		}
		if p.dns != "" && p.http != "" && up != nil {
			close(up)
			up = nil
		}
	}
	_ = p.cmd.Wait() // the exit code is in ProcessState
}

func (p *process) signal(s syscall.Signal) { _ = p.cmd.Process.Signal(s) }

// stop sends a signal and waits for the process to end. It returns the exit code, or -1 if it was killed.
func (p *process) stop(s syscall.Signal) int {
	p.t.Helper()
	p.signal(s)
	testwait.Receive(p.t, "the agent to exit", p.gone)
	return p.cmd.ProcessState.ExitCode()
}

// get returns the status and body of a GET request. The status is 0 if the request fails.
func (p *process) get(path string) (int, string) {
	resp, err := http.Get("http://" + p.http + path)
	if err != nil {
		return 0, err.Error()
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return 0, err.Error()
	}
	return resp.StatusCode, string(body)
}

// eventually is testwait.NoError for a condition that describes the current state as text.
func eventually(t *testing.T, what string, ok func() (bool, string)) {
	t.Helper()
	testwait.NoError(t, what, func() error {
		if done, state := ok(); !done {
			return errors.New(state)
		}
		return nil
	})
}
