package console

import (
	"context"
	"errors"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/urfave/cli/v2"

	"muster/probes/child"
)

// errBrokenPipe ends a command whose output is no longer read, as in `muster monitor | head`.
var errBrokenPipe = errors.New("nobody reads the output any more")

// Interruptible returns a context that is cancelled on a signal, when the terminal closes, or when the output pipe
// closes. The command should then clean up and return.
func (con *Console) Interruptible(c *cli.Context) (context.Context, context.CancelFunc) {
	ctx, stop := signal.NotifyContext(c.Context, child.TerminationSignals()...)
	ctx, cancel := context.WithCancelCause(ctx)
	if out, is := con.Stdout.(*stickyErrWriter); is {
		out.onBrokenPipe = func() { cancel(errBrokenPipe) }
	}
	// Without this, a write to a closed pipe would end the process before it has cleaned up.
	pipes := make(chan os.Signal, 1)
	signal.Notify(pipes, syscall.SIGPIPE)
	return ctx, func() {
		cancel(nil)
		stop()
		signal.Stop(pipes)
	}
}

// UnlessInterrupted returns err, or nil if ctx was cancelled.
func UnlessInterrupted(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// stickyErrWriter records the first write error, so that a command whose output was lost does not exit with 0.
type stickyErrWriter struct {
	w            io.Writer
	err          error
	onBrokenPipe func() // called on EPIPE; may be nil
}

func (l *stickyErrWriter) Write(p []byte) (int, error) {
	n, err := l.w.Write(p)
	if l.err == nil {
		l.err = err
	}
	if errors.Is(err, syscall.EPIPE) && l.onBrokenPipe != nil {
		l.onBrokenPipe()
	}
	return n, err
}

// Pause waits for a time. The error is that of a ctx that ended before.
func Pause(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-timer.C:
		return nil
	}
}
