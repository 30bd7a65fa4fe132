package docker

import (
	"context"
	"math/rand/v2"
	"time"

	"muster/catalog/pkg/wait"
)

// Bounds of the pause between two inspections of [Watcher.pollHealth]. It varies so that the containers take turns.
const (
	minHealthPause = 15 * time.Second
	maxHealthPause = 25 * time.Second
)

// pollHealth keeps inspecting a container of Podman that has a health check, for as long as it runs. With
// healthcheck_events = false, Podman announces no change of health, and its API does not tell whether that is set.
//
// Each container has its own loop, which neither takes one of the inspectSlots nor starts a retry. So a container whose
// inspection hangs costs one request at a time, and delays no other.
func (w *Watcher) pollHealth(e *entry) {
	if w.engine != podman || e.stopPolling != nil || !e.container.State.Health.exists() {
		return
	}

	id := e.container.ID
	ctx, stop := context.WithCancel(w.runCtx)
	e.stopPolling = stop

	w.tasks.Go(func() {
		failing := false
		for wait.Sleep(ctx, minHealthPause+rand.N(maxHealthPause-minHealthPause)) == nil {
			began := time.Now()
			c, err := w.Engine.Inspect(ctx, id)
			isFirstFailure := err != nil && !failing
			failing = err != nil

			w.send(ctx, func() {
				switch {
				case ctx.Err() != nil: // it has ended meanwhile
				case err == nil:
					w.applyInspection(c, began)
				case isFirstFailure && w.current: // otherwise the loss of the engine is logged
					w.Logger.Warn("container could not be inspected: its health may be out of date", "container", id, "error", err)
				}
			})
		}
	})
}
