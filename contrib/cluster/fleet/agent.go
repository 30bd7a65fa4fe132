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

	process *Process // nil while it does not run
}

// NewAgent returns an agent that is not started. It listens on ip, and keeps its configuration, data and log in dir.
// args are further flags, which override those.
func NewAgent(muster, dir, name, ip string, args ...string) *Agent {
	a := &Agent{Name: name, Node: name, IP: ip, Settings: map[string]any{}, muster: muster, dir: dir}
	a.args = append([]string{"-bind", ip, "-client", ip, "-data-dir", a.data()}, args...)
	return a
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
func (a *Agent) Running() bool { return a.process != nil }

// PID returns the process ID. The agent must be running.
func (a *Agent) PID() int { return a.process.PID() }

// Process returns the process, or nil if the agent is not running.
func (a *Agent) Process() *Process { return a.process }

// Start starts the process.
func (a *Agent) Start() (err error) {
	if err := a.Configure(); err != nil {
		return err
	}
	cmd := exec.Command(a.muster, append([]string{"agent", "-node", a.Node, "-config-file", a.file()}, a.args...)...)
	a.process, err = StartProcess(cmd, filepath.Join(a.dir, "log"))
	return a.named(err)
}

// named adds the agent's name to an error.
func (a *Agent) named(err error) error {
	if err != nil {
		return fmt.Errorf("%s: %w", a.Name, err)
	}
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

// DataBytes returns the size of the files in the data directory.
func (a *Agent) DataBytes() (sum int64, err error) {
	err = filepath.Walk(a.data(), func(_ string, info os.FileInfo, err error) error {
		if os.IsNotExist(err) {
			return nil // a temporary file
		}
		if err == nil && info.Mode().IsRegular() {
			sum += info.Size()
		}
		return err
	})
	return sum, err
}

// Wipe empties the data directory of an agent that does not run.
func (a *Agent) Wipe() error { return os.RemoveAll(a.data()) }

// MarkDown makes Up false. Call it before asking the agent to leave.
func (a *Agent) MarkDown() { a.setUp(false) }

// Stop sends a signal and waits for the process to exit.
func (a *Agent) Stop(sig syscall.Signal) error {
	a.setUp(false)
	defer func() { a.process = nil }()
	return a.named(a.process.Stop(sig))
}

// Wait is [Process.Wait] for an agent that was asked to stop in another way.
func (a *Agent) Wait(why string) error {
	defer func() { a.process = nil }()
	return a.named(a.process.Wait(why))
}

func (a *Agent) setUp(up bool) {
	a.up.Store(up)
	a.epoch.Add(1)
}
