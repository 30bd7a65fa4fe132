// Package child runs a program so that it can be terminated together with the processes it started.
package child

import (
	"context"
	"io"
	"os"
	"os/exec"
	"syscall"
	"time"
)

// Command is a program to run in its own process group.
type Command struct {
	Args []string // program and arguments; no shell is involved
	Env  []string // "NAME=value", added to the environment of this process
	// Stdin is copied to the program. One more read may happen after the program exits. Nil means no input.
	Stdin io.Reader
	// Stdout and Stderr receive the output. If they are the same writer, one goroutine writes to it. Nil discards.
	Stdout, Stderr io.Writer
	// Grace is the time between SIGTERM and SIGKILL. With 0, the group is killed at once.
	Grace time.Duration
	// LeaveRunning keeps background processes alive when the program exits by itself, and discards their later output.
	// By default they are killed.
	LeaveRunning bool
}

// Run runs a program and returns how it exited. If ctx ends first, the group gets SIGTERM, and SIGKILL after c.Grace.
// The error is a failure to start, or the cause of ctx.
func Run(ctx context.Context, c Command) (exit Exit, err error) {
	cmd := exec.Command(c.Args[0], c.Args[1:]...)
	cmd.Env = append(os.Environ(), c.Env...)
	cmd.SysProcAttr = ownGroup()
	out, err := attach(cmd, c)
	if err != nil {
		return Exit{}, err
	}
	left := false
	defer func() { out.finish(left) }()
	if err := ctx.Err(); err != nil {
		return Exit{}, context.Cause(ctx)
	}
	if err := out.start(cmd, c.Stdin); err != nil {
		return Exit{}, err
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	select {
	case <-ended:
		left = c.LeaveRunning
	case <-ctx.Done():
		err = context.Cause(ctx)
		stop(cmd, c.Grace, ended)
	}
	exit = Exit{state: cmd.ProcessState}
	if !left && kill(cmd, 0) == nil {
		exit.Killed = names(inGroup(cmd.Process.Pid))
		_ = kill(cmd, syscall.SIGKILL)
	}
	return exit, err
}

// stop terminates the group and waits for the program to exit.
func stop(cmd *exec.Cmd, grace time.Duration, ended <-chan error) {
	if grace > 0 {
		_ = kill(cmd, syscall.SIGTERM)
		timer := time.NewTimer(grace)
		defer timer.Stop()
		select {
		case <-ended:
			return
		case <-timer.C:
		}
	}
	_ = kill(cmd, syscall.SIGKILL)
	<-ended
}

// Exit describes how a program ended. The zero value means that it was not started.
type Exit struct {
	state *os.ProcessState
	// Killed names the background processes that were killed, on systems that can list them.
	Killed string
}

// Code returns the exit code. As in a shell, it is 128 plus the signal number if a signal ended the program. It is 0 if
// the program was not started.
func (e Exit) Code() int {
	switch sig := e.Signal(); {
	case e.state == nil:
		return 0
	case sig != 0:
		return 128 + int(sig)
	}
	return e.state.ExitCode()
}

// Success reports whether the program was started and ended with exit code 0.
func (e Exit) Success() bool { return e.state != nil && e.state.Success() }

// Signal returns the signal that ended the program, or 0.
func (e Exit) Signal() syscall.Signal {
	if e.state == nil {
		return 0
	}
	if w, ok := e.state.Sys().(syscall.WaitStatus); ok && w.Signaled() {
		return w.Signal()
	}
	return 0
}

// String returns a text such as "exit status 3" or "signal: killed".
func (e Exit) String() string { return e.state.String() }
