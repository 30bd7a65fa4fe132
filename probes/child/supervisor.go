//go:build unix

package child

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// ErrExpired means that a supervised program was terminated because its deadline passed.
var ErrExpired = errors.New("the program's deadline passed")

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
			first = "the program's lock-guard process did not start: " + exit.String()
		}
		return errors.New(first)
	}
	if exit.Signal() != 0 { // the supervisor was killed, and Pdeathsig reached only the program itself
		_ = syscall.Kill(-pid, syscall.SIGKILL)
		return fmt.Errorf("the program's lock-guard process was killed: %v", exit)
	}
	if strings.TrimSpace(second) == "expired" {
		return ErrExpired
	}
	return nil
}

// supervisorName is the process name of a supervisor. It does not contain "muster", so `killall -9 muster` spares it.
const supervisorName = "lock-guard"

// IsSupervisor reports whether [RunSupervised] started this process. If so, it must only call [Supervise].
func IsSupervisor(args []string) bool { return len(args) > 2 && args[0] == supervisorName }

// supervisor is the state of the process between a program and its caller.
type supervisor struct {
	pid       int // of the program, which is a process group leader
	grace     time.Duration
	status    syscall.WaitStatus // of the program; valid once exited is closed
	exited    chan struct{}      // closed when the program has exited
	allExited chan struct{}      // closed when all its descendants have exited too
}

// Supervise is the main function of a supervisor process, and returns the program's exit code. Each line on file
// descriptor 3 gives the milliseconds that the program may still run, and EOF means that it must stop. File descriptor
// 4 takes the report for [RunSupervised].
func Supervise(args []string) int {
	runtime.LockOSThread() // Pdeathsig fires when the thread that started the program ends
	deadlines, report := os.NewFile(3, "orders"), os.NewFile(4, "report")
	syscall.CloseOnExec(3)
	syscall.CloseOnExec(4)
	signals := make(chan os.Signal, 4)
	signal.Notify(signals, TerminationSignals()...)
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // the reader of our messages may be dead
	extended := make(chan time.Duration)
	go readDeadlines(deadlines, extended)
	left, ok := <-extended
	if !ok {
		return 0 // the caller has already exited
	}
	expires := time.NewTimer(left)
	s := &supervisor{exited: make(chan struct{}), allExited: make(chan struct{})}
	if err := s.start(args[1], args[2:]); err != nil {
		fmt.Fprintln(report, err)
		return 127
	}
	fmt.Fprintf(report, "started %d\n", s.pid)
	for {
		select {
		case <-s.exited:
			return s.cleanUp()
		case left, ok := <-extended:
			if !ok {
				return s.terminate()
			}
			expires.Reset(left)
		case <-expires.C:
			fmt.Fprintln(report, "expired")
			return s.terminate()
		case <-signals:
			return s.terminate()
		}
	}
}

// readDeadlines forwards the caller's time limits until it dies or closes the pipe.
func readDeadlines(deadlines *os.File, extended chan<- time.Duration) {
	defer close(extended)
	for lines := bufio.NewScanner(deadlines); lines.Scan(); {
		if ms, err := strconv.Atoi(lines.Text()); err == nil {
			extended <- time.Duration(ms) * time.Millisecond
		}
	}
}

func (s *supervisor) start(grace string, args []string) (err error) {
	if s.grace, err = time.ParseDuration(grace); err != nil {
		return err
	}
	if err := becomeSubreaper(); err != nil {
		return fmt.Errorf("prctl: %w", err)
	}
	path, err := exec.LookPath(args[0])
	if err != nil {
		return err
	}
	s.pid, err = syscall.ForkExec(path, args, &syscall.ProcAttr{Env: os.Environ(), Files: []uintptr{0, 1, 2}, Sys: supervisedAttr()})
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	go s.reap()
	return nil
}

// reap waits for the program and for the orphans that this process adopts.
func (s *supervisor) reap() {
	defer close(s.allExited)
	for {
		var status syscall.WaitStatus
		pid, err := syscall.Wait4(-1, &status, 0, nil)
		switch {
		case err == syscall.EINTR:
		case err != nil: // no children are left
			for !canListProcesses && len(s.remaining()) > 0 {
				time.Sleep(20 * time.Millisecond)
			}
			return
		case pid == s.pid:
			s.status = status
			close(s.exited)
		}
	}
}

// cleanUp terminates what the program left in the background. Processes that are about to exit, such as output filters,
// get a moment first.
func (s *supervisor) cleanUp() int {
	select {
	case <-s.allExited:
	case <-time.After(outputGrace):
		left := s.remaining()
		signalAll(left, syscall.SIGTERM)
		warn("ending what the command left in the background: %s", names(left))
	}
	return s.finish()
}

// terminate stops the program and all its descendants.
func (s *supervisor) terminate() int {
	signalAll(s.remaining(), syscall.SIGTERM)
	return s.finish()
}

// finish waits until all processes have exited, sends SIGKILL after the grace period, and returns the program's exit
// code.
func (s *supervisor) finish() int {
	kill := time.NewTimer(s.grace)
	for tries := 0; ; tries++ {
		select {
		case <-s.allExited:
			if s.status.Signaled() {
				return 128 + int(s.status.Signal())
			}
			return s.status.ExitStatus()
		case <-kill.C:
		}
		left := s.remaining()
		signalAll(left, syscall.SIGKILL)
		if tries == 10 {
			warn("waiting for processes that cannot be killed: %s", names(left))
		}
		kill.Reset(100 * time.Millisecond) // catch processes that started meanwhile
	}
}

// remaining returns the program's running processes. On systems that cannot list them, it returns the group as one
// entry.
func (s *supervisor) remaining() []process {
	if canListProcesses {
		return descendants(os.Getpid(), s.pid)
	}
	if syscall.Kill(-s.pid, 0) != nil {
		return nil
	}
	return []process{{pid: -s.pid, name: "process group"}}
}

// signalAll sends a signal and resumes stopped processes. It ignores errors: the process has exited or belongs to
// another user.
func signalAll(list []process, sig syscall.Signal) {
	for _, p := range list {
		_ = syscall.Kill(p.pid, sig)
		_ = syscall.Kill(p.pid, syscall.SIGCONT)
	}
}

// warn prints to standard error, but does not wait long for a blocked reader.
func warn(format string, args ...any) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		fmt.Fprintf(os.Stderr, "muster: "+format+"\n", args...)
	}()
	select {
	case <-done:
	case <-time.After(time.Second):
	}
}
