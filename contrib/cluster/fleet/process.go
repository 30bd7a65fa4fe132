//go:build linux

package fleet

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"time"
)

// stopTimeout is how long a process may take to exit before it is killed.
const stopTimeout = 20 * time.Second

// Process is a running program in its own process group. It dies with the program that started it.
type Process struct {
	cmd    *exec.Cmd
	log    string
	exited chan struct{}
}

// StartProcess starts a command, and appends its output to the file log. An empty log leaves the output as the command
// has it. The process gets SIGKILL when this program ends, unless the command names another Pdeathsig.
func StartProcess(cmd *exec.Cmd, log string) (*Process, error) {
	if log != "" {
		file, err := os.OpenFile(log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
		if err != nil {
			return nil, err
		}
		defer file.Close() // the process has its own descriptor
		cmd.Stdout, cmd.Stderr = file, file
	}
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	}
	cmd.SysProcAttr.Setpgid = true
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	p := &Process{cmd: cmd, log: log, exited: make(chan struct{})}
	go func() {
		defer close(p.exited)
		_ = cmd.Wait() // the exit status of a killed process is irrelevant, and the log explains an early exit
	}()
	return p, nil
}

// PID returns the ID of the process and of its group.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Exited returns a channel that closes when the process has ended.
func (p *Process) Exited() <-chan struct{} { return p.exited }

// Log returns the content of the log file, or why it cannot be read.
func (p *Process) Log() string {
	text, err := os.ReadFile(p.log)
	if err != nil {
		return err.Error()
	}
	return string(text)
}

// Signal sends a signal to the process, but not to its children.
func (p *Process) Signal(sig syscall.Signal) error { return p.cmd.Process.Signal(sig) }

// Stop sends a signal and waits for the process to exit. It does nothing if the process is nil or has ended.
func (p *Process) Stop(sig syscall.Signal) error {
	if p == nil {
		return nil
	}
	if err := p.Signal(sig); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	return p.Wait(sig.String())
}

// Wait waits for the process to exit. After 20 seconds it kills the group. why names the cause for the error.
func (p *Process) Wait(why string) error {
	select {
	case <-p.exited:
		return nil
	case <-time.After(stopTimeout):
		_ = syscall.Kill(-p.PID(), syscall.SIGKILL) // the group may just have exited
		<-p.exited
		return fmt.Errorf("did not stop within %v of %s", stopTimeout, why)
	}
}
