package watch

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"time"

	"muster/catalog/pkg/wait"
)

// Reader performs a blocking read. Index 0 does not wait. The body is nil if the resource does not exist, and belongs
// to the caller.
type Reader func(ctx context.Context, r Request, index uint64) (body []byte, at uint64, err error)

// ErrHidden is what a Reader may return, also wrapped, if ACLs hide everything that is watched. It must return the index
// too. The watch then skips its handler and keeps waiting, without calling Failed.
var ErrHidden = errors.New("ACLs hide everything that is watched")

// Watch runs a plan.
type Watch struct {
	Plan Plan // must be valid
	Read Reader
	// Handle is called with the changed data as JSON, and its index. An error ends the watch, unless LastRun is set.
	Handle func(ctx context.Context, index uint64, data json.RawMessage) error
	// LastRun records the errors of Handle, and may be nil. File keeps such an error for the next Run, which begins with
	// a [LastRun.Repeat].
	LastRun *LastRun
	// File stores what the handler saw last. If it is empty, nothing is stored.
	File string
	// Damaged is called if File cannot be read. The handler then runs for the current data. It is required if File is
	// set.
	Damaged func(error)
	// Failed is called when a read or a save fails, with the number of consecutive failures. If it returns an error,
	// the watch ends. Otherwise the watch retries with backoff.
	Failed func(err error, times int) error
	// Debounce is how long to wait after a change for further changes. 0 does not wait.
	Debounce time.Duration
}

// Bounds of the backoff after a failure.
const (
	firstRetry = time.Second
	lastRetry  = time.Minute
	// idlePause separates reads that return without a change, so that they cannot become a busy loop.
	idlePause = 200 * time.Millisecond
)

// Run watches until ctx ends, and then returns nil. It returns earlier with an error of Handle or Failed.
func (w *Watch) Run(ctx context.Context) error {
	seen := w.restore()
	last := cmp.Or(w.LastRun, new(LastRun))
	last.end(seen.Failure)
	last.Repeat()

	failures := 0
	backoff := wait.Backoff{Min: firstRetry, Max: lastRetry}
	for ctx.Err() == nil {
		// This precedes the poll, so that no request for a repetition gets lost between the poll and the wait.
		waiting, stopWaiting := last.interruptible(ctx)

		index, err := w.poll(ctx, &seen, last)
		hidden := errors.Is(err, ErrHidden)
		if err == nil || hidden {
			failures = 0
			backoff.Reset()
		}

		if hidden {
			err = w.awaitAccess(waiting, index)
		} else if err == nil {
			err = w.await(waiting, index)
		}
		interrupted := waiting.Err() != nil
		stopWaiting()

		switch stopped, isStop := err.(handlerError); {
		case isStop:
			return stopped.error
		case err == nil, interrupted:
			_ = wait.Sleep(ctx, w.Debounce) // the loop checks ctx
		default:
			failures++
			if err := w.Failed(err, failures); err != nil {
				return err
			}
			_ = wait.Sleep(ctx, backoff.Next())
		}
	}
	return nil
}

// restore returns what an earlier watch has stored in File.
func (w *Watch) restore() Seen {
	if w.File == "" {
		return Seen{}
	}

	seen, err := load(w.File)
	if err != nil {
		w.Damaged(err)
		return Seen{}
	}
	return seen
}

// handlerError is an error of Handle.
type handlerError struct{ error }

// poll reads once, and calls the handler if anything is new, or if its failed run is to be repeated.
func (w *Watch) poll(ctx context.Context, seen *Seen, last *LastRun) (index uint64, err error) {
	body, index, err := w.Read(ctx, w.Plan.Request(), 0)
	if errors.Is(err, ErrHidden) {
		return index, cmp.Or(w.startAfresh(seen), err)
	}
	if err != nil {
		return 0, err
	}

	payload, err := w.Plan.payload(body)
	if err != nil {
		return 0, err
	}
	data, after, err := w.Plan.changes(*seen, payload, index)
	if err != nil {
		return 0, err
	}
	if w.Plan.Repeatable() && last.isAskedFor() {
		data = payload
	}

	// A new run clears the failure in the file, so that a handler which dies with its agent is not repeated.
	if data == nil {
		after.Failure = seen.Failure
	}
	if w.File != "" && (data != nil || len(after.Events) != len(seen.Events) || after.Readable != seen.Readable || seen.Index == 0) {
		if err := after.save(w.File); err != nil {
			return 0, err // the handler has not run; it will once saving works again
		}
	}
	*seen = after

	if data == nil {
		return index, nil
	}
	return index, w.call(ctx, seen, last, data)
}

// call runs the handler, and records its failure.
func (w *Watch) call(ctx context.Context, seen *Seen, last *LastRun, data json.RawMessage) error {
	last.begin()
	err := w.Handle(ctx, seen.Index, data)

	switch {
	case err != nil && w.LastRun == nil:
		return handlerError{err}
	case err == nil, ctx.Err() != nil: // a handler that was stopped together with its watch has not failed
		last.end("")
		return nil
	}

	seen.Failure = err.Error()
	last.end(seen.Failure)
	if w.File == "" {
		return nil
	}
	return seen.save(w.File)
}

// awaitAccess waits while ACLs hide everything. One read is enough, because it also returns if the token's rules change.
func (w *Watch) awaitAccess(ctx context.Context, index uint64) error {
	if _, _, err := w.Read(ctx, w.Plan.Request(), index); !errors.Is(err, ErrHidden) {
		return err
	}

	_ = wait.Sleep(ctx, idlePause) // Run checks ctx
	return nil
}

// startAfresh turns a watch of events that has never been able to read them into a new watch, which skips the earlier
// events.
//
// Up to 0.8.0, a watch whose token could read no events recorded that there were none. Once it got a better token, it
// would take all the events of the past months for new ones, and run their deployments again.
func (w *Watch) startAfresh(seen *Seen) error {
	if w.Plan.Type != "event" || seen.Index == 0 || seen.Readable || len(seen.Events) > 0 {
		return nil
	}

	*seen = Seen{}
	if w.File == "" {
		return nil
	}
	return seen.save(w.File)
}

// await blocks until the resource's index differs from index.
func (w *Watch) await(ctx context.Context, index uint64) error {
	for ctx.Err() == nil {
		_, at, err := w.Read(ctx, w.Plan.Request(), index)
		if errors.Is(err, ErrHidden) {
			return nil // the next poll finds out whether that lasts
		}
		if err != nil || at != index {
			return err
		}
		_ = wait.Sleep(ctx, idlePause) // the loop checks ctx
	}
	return nil
}

// Once reads the plan's resource once. It returns the data as a handler would get it, and its index.
func Once(ctx context.Context, p Plan, read Reader) (json.RawMessage, uint64, error) {
	body, index, err := read(ctx, p.Request(), 0)
	if err != nil {
		return nil, 0, err
	}
	payload, err := p.payload(body)
	return payload, index, err
}
