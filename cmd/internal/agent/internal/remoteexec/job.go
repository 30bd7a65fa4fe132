package remoteexec

import (
	"bytes"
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

const (
	killGrace     = 5 * time.Second
	flushInterval = 250 * time.Millisecond
	chunkSize     = 32 << 10
	maxOutput     = 256 << 10 // per node; all output goes through the raft log
)

// run runs a program until it exits, times out, or the session ends, and reports the result to the caller. If the
// program exits by itself, its background processes keep running, as after ssh.
func (e *execution) run(ctx context.Context, argv []string, timeout time.Duration) (code int, err error) {
	running, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(timeout, func() { cancel(fmt.Errorf("killed after %v", timeout)) })
	defer timer.Stop()
	var helpers sync.WaitGroup
	out := &output{put: func(name string, text []byte) error { return e.put(ctx, name, text) }}
	helpers.Go(func() { e.watchSession(running, cancel) })
	helpers.Go(func() { out.flushPeriodically(running) })
	end, err := child.Run(running, child.Command{Args: argv, Stdout: out, Stderr: out, Grace: killGrace, LeaveRunning: true})
	cancel(nil)
	helpers.Wait()
	code = end.Code()
	if errors.Is(err, errGone) {
		return code, err // the caller is gone
	}
	if err != nil {
		if code == 0 {
			code = 127 // the program did not start
		}
		_, _ = fmt.Fprintf(out, "%v\n", err)
	}
	out.flush()
	return code, errors.Join(err, out.err, e.put(ctx, "exit", []byte(strconv.Itoa(code))))
}

// watchSession cancels the run when the session ends or cannot be checked for retryTimeout.
func (e *execution) watchSession(ctx context.Context, cancel context.CancelCauseFunc) {
	last, backoff := time.Now(), wait.Backoff{Min: minRetryDelay, Max: maxRetryDelay}
	for index := uint64(0); ctx.Err() == nil; {
		_, at, err := e.readJob(ctx, index)
		if errors.Is(err, errGone) || err != nil && time.Since(last) > retryTimeout {
			cancel(errGone)
			return
		}
		if err == nil {
			last = time.Now()
			backoff.Reset()
		}
		if err != nil || at == index {
			_ = wait.Sleep(ctx, backoff.Next())
		}
		index = at
	}
}

// output writes a program's output to keys in chunks.
type output struct {
	put func(name string, text []byte) error

	mu    sync.Mutex
	buf   []byte
	total int
	next  int
	err   error // the write error that ended the output
}

// Write implements io.Writer. It never fails, and drops output beyond maxOutput.
func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	free := max(0, maxOutput-o.total)
	if o.total += len(p); free > 0 {
		o.buf = append(o.buf, p[:min(free, len(p))]...)
		if len(p) > free {
			o.buf = append(o.buf, fmt.Sprintf("\n(more than %d bytes, the rest is left out)\n", maxOutput)...)
		}
	}
	for len(o.buf) >= chunkSize && o.err == nil {
		o.send(chunkSize)
	}
	return len(p), nil
}

// send writes the first n bytes.
func (o *output) send(n int) {
	if o.err = o.put(fmt.Sprintf("out/%05d", o.next), o.buf[:n]); o.err == nil {
		o.buf, o.next = bytes.Clone(o.buf[n:]), o.next+1
	}
}

func (o *output) flush() {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.buf) > 0 && o.err == nil {
		o.send(len(o.buf))
	}
}

// flushPeriodically flushes until ctx ends.
func (o *output) flushPeriodically(ctx context.Context) {
	tick := time.NewTicker(flushInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			o.flush()
		}
	}
}
