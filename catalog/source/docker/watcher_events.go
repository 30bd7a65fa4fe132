package docker

import (
	"context"
	"reflect"
	"time"

	"muster/catalog/pkg/wait"
)

// handleEvent applies an event. The engine sends several events for one exit, and the first takes effect.
func (w *Watcher) handleEvent(ctx context.Context, event Event) {
	id := event.Actor.ID
	switch event.action() {
	case "start", "restart", "health_status", "pause", "unpause", "rename", "connect", "disconnect":
		w.inspectAsync(ctx, id)
	case "kill":
		e := w.containers[id]
		if e == nil || e.container == nil || e.stopping || event.at().Before(e.container.State.StartedAt) || !e.container.stops(event.Actor.Attributes["signal"]) {
			return
		}
		e.stopping, w.changed = true, true
		startedAt := e.container.State.StartedAt
		// A program may ignore its stop signal and keep running.
		timeout := e.container.stopTimeout() + stopGrace
		w.tasks.Go(func() {
			if wait.Sleep(w.runCtx, timeout) != nil {
				return
			}
			w.send(w.runCtx, func() {
				if e := w.containers[id]; e != nil && e.stopping && e.container != nil && e.container.State.StartedAt.Equal(startedAt) {
					e.stopping, w.changed = false, true
				}
			})
		})
	case "die", "died", "stop", "destroy", "remove":
		w.end(id, event.at())
	}
}

// entry returns a container's entry, and creates it if needed.
func (w *Watcher) entry(id string) *entry {
	e := w.containers[id]
	if e == nil {
		e = &entry{touchedAt: time.Now()}
		w.containers[id] = e
	}
	return e
}

// applyInspection records an inspection that started at began, unless that run has ended or a later inspection is
// known.
func (w *Watcher) applyInspection(c *Container, began time.Time) {
	e := w.entry(c.ID)
	if began.Before(e.inspectedAt) {
		return
	}
	e.inspectedAt, e.backoff = began, nil
	if !c.State.Running || !c.State.StartedAt.After(e.ended) {
		w.drop(e)
		return
	}
	if old := e.container; old == nil || !old.State.StartedAt.Equal(c.State.StartedAt) {
		e.stopping = false
	}
	if !reflect.DeepEqual(e.container, c) {
		e.container, w.changed = c, true
	}
	w.watch(c, e)
}

// end records that every run of a container that started up to at has ended. A later run is unaffected.
func (w *Watcher) end(id string, at time.Time) {
	e := w.entry(id)
	if e.container != nil && at.Before(e.container.State.StartedAt) {
		return
	}
	if at.After(e.ended) {
		e.ended = at
	}
	e.touchedAt = time.Now()
	w.drop(e)
	for id, e := range w.containers {
		if e.container == nil && time.Since(e.touchedAt) > forgetAfter {
			delete(w.containers, id)
		}
	}
}

// drop marks a container as not running and stops watching its process.
func (w *Watcher) drop(e *entry) {
	if e.unwatch != nil {
		e.unwatch()
		e.unwatch, e.pid = nil, 0
	}
	if e.container != nil {
		e.container, w.changed = nil, true
	}
	e.stopping = false
}

// forgetAfter is how long a container's exit is remembered, so that stale responses cannot revive it.
const forgetAfter = 2 * requestTimeout

// watch waits for a container's main process to exit, independently of the engine.
func (w *Watcher) watch(c *Container, e *entry) {
	id, pid, started := c.ID, c.State.Pid, c.State.StartedAt
	if pid == e.pid || pid <= 0 {
		return
	}
	if e.unwatch != nil {
		e.unwatch()
	}
	var ctx context.Context
	ctx, e.unwatch = context.WithCancel(w.runCtx)
	e.pid = pid
	w.tasks.Go(func() {
		err := w.Exited(ctx, id, pid)
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			w.Logger.Info("cannot watch the container's main process, relying on engine events to detect its exit", "container", c.name(), "error", err)
			return
		}
		w.send(ctx, func() {
			if e := w.containers[id]; e != nil && e.pid == pid { // otherwise it was restarted
				w.end(id, started) // not time.Now: the engine may have restarted it already
			}
		})
	})
}
