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

// errUnread ends a command whose output has no reader any more, as in `muster monitor | head`.
var errUnread = errors.New("nobody reads the output any more")

// Interruptible returns a context that ends when the user ends the command: by a signal, by closing the
// terminal, or by closing the pipe that the command writes to. The command then cleans up, and returns.
func (con *Console) Interruptible(c *cli.Context) (context.Context, context.CancelFunc) {
	ctx, stop := signal.NotifyContext(c.Context, child.TerminationSignals()...)
	ctx, cancel := context.WithCancelCause(ctx)
	if out, is := con.Stdout.(*latchedWriter); is {
		out.unread = func() { cancel(errUnread) }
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

// UnlessInterrupted returns err, or nil when the user ended what failed.
func UnlessInterrupted(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// latchedWriter remembers the first failure, so that output lost to a full disk is not success.
type latchedWriter struct {
	w      io.Writer
	err    error
	unread func() // called when the reader has gone; may be nil
}

func (l *latchedWriter) Write(p []byte) (int, error) {
	n, err := l.w.Write(p)
	if l.err == nil {
		l.err = err
	}
	if errors.Is(err, syscall.EPIPE) && l.unread != nil {
		l.unread()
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
