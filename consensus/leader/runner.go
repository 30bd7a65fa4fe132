package leader

import (
	"context"
	"errors"
	"log/slog"
	"reflect"
	"slices"
	"time"

	"muster/catalog/command"
	"muster/catalog/pkg/wait"
)

// Bounds of the backoff after a pass has failed.
const (
	minRetryDelay = 100 * time.Millisecond
	maxRetryDelay = time.Second
)

// runner repeats the passes of one duty. A pass reads the state, finds out what is due, and commits that.
//
// The runner never repeats a write. It starts another pass, which finds the same work in the rows unless somebody has
// done it meanwhile. So a failed write, a write whose answer was lost, and a change of the leader are all one case.
type runner struct {
	log *slog.Logger
	// failure is the warning for a failed pass. Only the first of several failures in a row is logged.
	failure string
	// noBackoff is for a duty that runs at intervals anyway. Its next pass keeps its time after a failure.
	noBackoff bool
}

// outcome is the result of one pass. It says when the next one starts.
type outcome struct {
	err error
	// next is the time of the next pass if nothing changes. After a failure, the backoff replaces it.
	next time.Time
	// changes start the next pass earlier, also during a backoff. A nil channel never does. The pass gets them together
	// with what it reads, so that it misses no change that happens while it commits.
	changes []<-chan struct{}
	// gap is the least time until the next pass, so that one pass covers a burst of changes.
	gap time.Duration
}

// run calls pass at once, and then as each outcome says, until ctx ends.
func (r runner) run(ctx context.Context, pass func(context.Context) outcome) {
	backoff := wait.Backoff{Min: minRetryDelay, Max: maxRetryDelay}
	failing := false

	for {
		out := pass(ctx)
		if ctx.Err() != nil {
			return // the end of a term fails the writes in flight, which is not worth a warning
		}

		if out.err != nil && !failing {
			r.log.Warn(r.failure, "error", out.err)
		}
		failing = out.err != nil

		if !failing {
			backoff.Reset()
		} else if !r.noBackoff {
			out.next = time.Now().Add(backoff.Next())
		}

		if out.awaitNextPass(ctx) != nil {
			return
		}
	}
}

// awaitNextPass returns when the next pass is due. It returns the context's error if the context ends first.
func (o outcome) awaitNextPass(ctx context.Context) error {
	if err := wait.Sleep(ctx, o.gap); err != nil {
		return err
	}

	timer := time.NewTimer(time.Until(o.next))
	defer timer.Stop()

	// A select statement cannot wait for a list of channels.
	cases := []reflect.SelectCase{receiveFrom(ctx.Done()), receiveFrom(timer.C)}
	for _, changed := range o.changes {
		cases = append(cases, receiveFrom(changed))
	}
	reflect.Select(cases)

	return ctx.Err()
}

func receiveFrom[T any](c <-chan T) reflect.SelectCase {
	return reflect.SelectCase{Dir: reflect.SelectRecv, Chan: reflect.ValueOf(c)}
}

// applyOne commits a command.
func applyOne(ctx context.Context, to applier, c command.Command) (command.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, applyTimeout)
	defer cancel()

	return to.Apply(ctx, c)
}

// applyAll commits commands in batches.
func applyAll(ctx context.Context, to applier, commands []command.Command) error {
	ctx, cancel := context.WithTimeout(ctx, applyTimeout)
	defer cancel()
	var errs []error
	for part := range slices.Chunk(commands, maxBatch) {
		res, err := to.Apply(ctx, &command.Batch{Commands: part})
		if err != nil {
			return err
		}
		for _, out := range res.Batch {
			errs = append(errs, out.Err)
		}
	}
	return errors.Join(errs...)
}
