package docker

import (
	"context"
	"errors"
	"time"
)

// inspectAsync inspects a container in the background.
func (w *Watcher) inspectAsync(ctx context.Context, id string) {
	w.tasks.Go(func() { w.send(ctx, w.inspect(ctx, id)) })
}

// inspect inspects a container and returns the update to apply.
func (w *Watcher) inspect(ctx context.Context, id string) func() {
	select {
	case w.inspectSlots <- struct{}{}:
		defer func() { <-w.inspectSlots }()
	case <-ctx.Done():
		return func() {}
	}
	began := time.Now()
	c, err := w.Engine.Inspect(ctx, id)
	if gone := (notFoundError{}); errors.As(err, &gone) {
		return func() {
			if e := w.containers[id]; e != nil {
				w.drop(e)
			}
		}
	}
	if err != nil {
		return func() { w.retry(ctx, id, err) }
	}
	return func() { w.applyInspection(c, began) }
}

// retry inspects a container again after a pause, which doubles with each failure.
func (w *Watcher) retry(ctx context.Context, id string, cause error) {
	if ctx.Err() != nil {
		return // the next connection resyncs all containers
	}
	e := w.entry(id)
	if e.failed++; e.failed == 1 {
		w.Logger.Warn("container could not be inspected: its services stay as they are until a retry succeeds", "container", id, "error", cause)
	}
	pause := min(minPause<<min(e.failed, 16), maxRetry)
	w.tasks.Go(func() {
		select {
		case <-ctx.Done():
		case <-time.After(pause):
			w.send(ctx, w.inspect(ctx, id))
		}
	})
}

// maxRetry is the longest pause before a failed inspection is retried.
const maxRetry = time.Minute
