package remoteexec

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"muster/catalog/pkg/wait"
	"muster/probes/child"
)

// job describes what to run. Its JSON form is Consul's.
type job struct {
	Command string        `json:",omitempty"` // a shell command line
	Args    []string      `json:",omitempty"` // or a program with its arguments
	Script  []byte        `json:",omitempty"` // or a script
	Wait    time.Duration // Consul's; unused
	Timeout time.Duration `json:",omitempty"` // 0: defaultTimeout
	User    string        `json:",omitempty"` // claimed by the caller, not verified
}

// text describes the job for the log.
func (j *job) text() string {
	switch {
	case len(j.Args) > 0:
		return fmt.Sprintf("%.1000q", j.Args)
	case len(j.Script) > 0:
		return fmt.Sprintf("script %.1000q", j.Script)
	}
	return fmt.Sprintf("shell %.1000q", j.Command)
}

func (j *job) timeout() time.Duration {
	if j.Timeout <= 0 {
		return defaultTimeout
	}
	return min(j.Timeout, maxTimeout)
}

// allowed reports whether args matches a command of the allow list word for word. A final "*" matches any further
// arguments.
func allowed(list []string, args []string) bool {
	return slices.ContainsFunc(list, func(line string) bool {
		words := strings.Fields(line)
		if n := len(words) - 1; n > 0 && words[n] == "*" && len(args) >= n {
			return slices.Equal(words[:n], args[:n])
		}
		return slices.Equal(words, args)
	})
}

// argv returns the job's command line and a cleanup function. With an allow list, shell commands and scripts are
// refused, because they cannot be matched against it.
func (j *job) argv(allow []string) (argv []string, cleanup func(), err error) {
	cleanup = func() {}
	switch {
	case len(j.Args) > 0 && (len(allow) == 0 || allowed(allow, j.Args)):
		return j.Args, cleanup, nil
	case len(allow) > 0:
		return nil, cleanup, errors.New("remote_exec_allow of this agent does not have the command")
	case len(j.Script) > 0:
		return j.script()
	case j.Command == "":
		return nil, cleanup, errors.New("there is no command")
	}
	return []string{"/bin/sh", "-c", j.Command}, cleanup, nil
}

// script writes the script to a temporary file. A script without a #! line runs with /bin/sh.
func (j *job) script() (argv []string, cleanup func(), err error) {
	f, err := os.CreateTemp("", "muster-exec-")
	if err != nil {
		return nil, func() {}, err
	}
	cleanup = func() { _ = os.Remove(f.Name()) } // best effort: the file is in the temporary directory
	_, err = f.Write(j.Script)
	if err = errors.Join(err, f.Chmod(0o700), f.Close()); err != nil {
		cleanup()
		return nil, func() {}, err
	}
	if bytes.HasPrefix(j.Script, []byte("#!")) {
		return []string{f.Name()}, cleanup, nil
	}
	return []string{"/bin/sh", f.Name()}, cleanup, nil
}

const killGrace = 5 * time.Second

// Exit codes that the agent reports in place of 0.
const (
	exitNotStarted = 127 // as in a shell
	exitOutputLost = 255 // as ssh does for a broken connection
)

// run runs a program until it exits, times out, or the session ends, and reports the result to the caller. If the
// program exits by itself, its background processes keep running, as after ssh.
func (e *execution) run(ctx context.Context, argv []string, timeout time.Duration) (code int, err error) {
	running, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(timeout, func() { cancel(fmt.Errorf("killed after %v", timeout)) })
	defer timer.Stop()

	var helpers sync.WaitGroup
	out := &output{put: e.put}
	helpers.Go(func() { cancel(e.watchSession(running)) })
	helpers.Go(func() { out.flushPeriodically(running) })
	end, err := child.Run(running, child.Command{Args: argv, Stdout: out, Stderr: out, Grace: killGrace, LeaveRunning: true})
	cancel(nil)
	helpers.Wait()

	code = end.Code()
	if errors.Is(err, errGone) {
		return code, err // the caller is gone
	}
	if err != nil {
		code = cmp.Or(code, exitNotStarted)
		out.note(err.Error())
	}

	return code, errors.Join(err, e.report(ctx, out, code))
}

// report sends the rest of the output, and then the exit code. The caller never gets a 0 after a part of the output.
func (e *execution) report(ctx context.Context, out *output, code int) error {
	err := out.flush(ctx)
	if errors.Is(err, errGone) {
		return err
	}

	if err != nil {
		out.dropUnsent()
		out.note(fmt.Sprintf("\n(the command ended with %d, but the rest of its output could not be delivered: %v)", code, err))
		err = errors.Join(err, out.flush(ctx))
		code = cmp.Or(code, exitOutputLost)
	}

	return errors.Join(err, e.put(ctx, "exit", []byte(strconv.Itoa(code))))
}

// watchSession returns why the command must stop: its session has ended, or could not be checked for retryTimeout.
func (e *execution) watchSession(ctx context.Context) error {
	var index uint64
	for ctx.Err() == nil {
		before := index

		// A failure resets the index. So the next attempt does not block, and ends the outage as soon as it succeeds.
		err := retry(ctx, isGone, func() (err error) {
			_, index, err = e.readJob(ctx, index)
			return err
		})
		if isGone(err) {
			return err
		}
		if err != nil {
			return fmt.Errorf("killed, because this node could not read the request for %v: %w", retryTimeout, err)
		}

		if index == before {
			_ = wait.Sleep(ctx, minRetryDelay) // the loop checks ctx
		}
	}

	return ctx.Err()
}
