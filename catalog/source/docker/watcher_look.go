package docker

import (
	"context"
	"errors"
	"time"

	"muster/catalog/pkg/wait"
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
	if e.backoff == nil {
		e.backoff = &wait.Backoff{Min: 2 * minPause, Max: maxRetry}
		w.Logger.Warn("container could not be inspected: its services stay as they are until a retry succeeds", "container", id, "error", cause)
	}
	pause := e.backoff.Next()
	w.tasks.Go(func() {
		if wait.Sleep(ctx, pause) == nil {
			w.send(ctx, w.inspect(ctx, id))
		}
	})
}

// maxRetry is the longest pause before a failed inspection is retried.
const maxRetry = time.Minute
