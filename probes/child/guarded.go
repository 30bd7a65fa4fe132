//go:build unix

package child

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"
)

// ErrExpired means that a supervised program was terminated because its deadline passed.
var ErrExpired = errors.New("the time of the program was not extended")

// extendInterval is how often the supervisor receives the current deadline.
const extendInterval = time.Second

// RunSupervised runs a program that must not outlive a deadline. It starts this executable again as a supervisor (see
// [Supervise]), which starts the program.
//
// The supervisor terminates the program and all its descendants, in any process group, when the program exits, when ctx
// ends, when this process dies (even by SIGKILL), or when the time returned by until passes. It receives that time
// every second, so the deadline also holds while this process is stopped.
//
// Processes get SIGTERM, and SIGKILL after c.Grace. RunSupervised returns when all have exited.
func RunSupervised(ctx context.Context, c Command, until func() time.Time) (exit Exit, err error) {
	if ctx.Err() != nil {
		return Exit{}, context.Cause(ctx)
	}
	path, err := executable()
	if err != nil {
		return Exit{}, err
	}
	deadlines, control, err := os.Pipe()
	if err != nil {
		return Exit{}, err
	}
	defer control.Close()
	defer deadlines.Close()
	report, reporter, err := os.Pipe()
	if err != nil {
		return Exit{}, err
	}
	defer report.Close()
	defer reporter.Close()
	cmd := &exec.Cmd{
		Path: path, Args: append([]string{supervisorName, c.Grace.String()}, c.Args...), Env: append(os.Environ(), c.Env...),
		ExtraFiles: []*os.File{deadlines, reporter}, SysProcAttr: ownGroup(),
	}
	out, err := attach(cmd, c)
	if err != nil {
		return Exit{}, err
	}
	defer out.finish(false)
	extend := func() { _, _ = fmt.Fprintln(control, time.Until(until()).Milliseconds()) } // a supervisor that has exited has stopped the program
	extend()
	if err := out.start(cmd, c.Stdin); err != nil {
		return Exit{}, err
	}
	_, _ = deadlines.Close(), reporter.Close() // the supervisor has its own copies
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	tick := time.NewTicker(extendInterval)
	defer tick.Stop()
	for running := true; running; {
		select {
		case <-ended:
			running = false
		case <-tick.C:
			extend()
		case <-ctx.Done():
			err = context.Cause(ctx)
			_ = control.Close() // tells the supervisor to stop the program
			<-ended
			running = false
		}
	}
	exit = Exit{state: cmd.ProcessState}
	text, readErr := io.ReadAll(report)
	return exit, errors.Join(err, readErr, reportError(string(text), exit))
}

// reportError interprets a supervisor's report. The first line has the program's PID or a start error. An optional
// second line says why the program was terminated.
func reportError(report string, exit Exit) error {
	first, second, _ := strings.Cut(report, "\n")
	var pid int
	if _, err := fmt.Sscanf(first, "started %d", &pid); err != nil {
		if first == "" {
			first = "the guard of the program did not start: " + exit.String()
		}
		return errors.New(first)
	}
	if exit.Signal() != 0 { // the supervisor was killed, and Pdeathsig reached only the program itself
		_ = syscall.Kill(-pid, syscall.SIGKILL)
		return fmt.Errorf("the guard of the program was ended: %v", exit)
	}
	if strings.TrimSpace(second) == "expired" {
		return ErrExpired
	}
	return nil
}
