//go:build linux

package fleet

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"time"
)

// Agent is one muster process. Its address stays the same over restarts.
type Agent struct {
	Name     string
	IP       string
	Node     string         // node name, used from the next start
	Settings map[string]any // configuration, written by Start and Configure
	args     []string
	muster   string
	dir      string

	up    atomic.Bool
	epoch atomic.Uint64

	cmd    *exec.Cmd
	exited chan struct{} // closed when the process has ended
}

// DNS is host:port of the agent's DNS.
func (a *Agent) DNS() string { return a.IP + ":8600" }

// HTTP is the URL of the agent's HTTP API, without a path.
func (a *Agent) HTTP() string { return "http://" + a.IP + ":8500" }

// Up reports whether the agent must answer. That holds from its first answer until it is told to stop.
func (a *Agent) Up() bool { return a.up.Load() }

// Epoch increases with each change of Up. It reveals that an agent stopped during a query.
func (a *Agent) Epoch() uint64 { return a.epoch.Load() }

// Running reports whether the process was started and not ended.
func (a *Agent) Running() bool { return a.cmd != nil }

// PID returns the process ID. The agent must be running.
func (a *Agent) PID() int { return a.cmd.Process.Pid }

// Start starts the process.
func (a *Agent) Start() error {
	if err := a.Configure(); err != nil {
		return err
	}
	log, err := os.OpenFile(filepath.Join(a.dir, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close() // the process has its own descriptor
	a.cmd = exec.Command(a.muster, append([]string{"agent", "-node", a.Node, "-config-file", a.file()}, a.args...)...)
	a.cmd.Stdout, a.cmd.Stderr = log, log
	a.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	if err := a.cmd.Start(); err != nil {
		return fmt.Errorf("%s: %w", a.Name, err)
	}
	a.exited = make(chan struct{})
	go func(cmd *exec.Cmd, exited chan struct{}) {
		defer close(exited)
		_ = cmd.Wait() // the exit status of a killed process is irrelevant
	}(a.cmd, a.exited)
	return nil
}

// Configure writes the configuration file, for a reload.
func (a *Agent) Configure() error {
	text, err := json.Marshal(a.Settings)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(a.dir, 0o700); err != nil {
		return err
	}
	return os.WriteFile(a.file(), text, 0o600)
}

func (a *Agent) file() string { return filepath.Join(a.dir, "agent.json") }

// data is the agent's data directory.
func (a *Agent) data() string { return filepath.Join(a.dir, "data") }

// Wipe empties the data directory of an agent that does not run.
func (a *Agent) Wipe() error { return os.RemoveAll(a.data()) }

// MarkDown makes Up false. Call it before asking the agent to leave.
func (a *Agent) MarkDown() { a.setUp(false) }

// Stop sends a signal and waits for the process to exit.
func (a *Agent) Stop(sig syscall.Signal) error {
	a.setUp(false)
	if a.cmd == nil {
		return nil
	}
	select {
	case <-a.exited:
		a.cmd = nil
		return nil
	default:
	}
	if err := a.cmd.Process.Signal(sig); err != nil {
		return fmt.Errorf("%s: %w", a.Name, err)
	}
	return a.Wait(sig.String())
}

// Wait waits for the process to exit, and kills it after 20 seconds. why names the cause for the error.
func (a *Agent) Wait(why string) error {
	defer func() { a.cmd = nil }()
	select {
	case <-a.exited:
		return nil
	case <-time.After(20 * time.Second):
		_ = a.cmd.Process.Kill()
		<-a.exited
		return fmt.Errorf("%s did not stop within 20 s of %s", a.Name, why)
	}
}

func (a *Agent) setUp(up bool) {
	a.up.Store(up)
	a.epoch.Add(1)
}
