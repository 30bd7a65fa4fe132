package docker

import (
	"context"
	"time"

	"muster/catalog/pkg/wait"
)

// headStart is how long the engine has to list its containers before the recalled ones are reported. The first report
// deregisters all containers that it lacks, and only the engine knows those that were restarted while the agent was down.
const headStart = 500 * time.Millisecond

// resume takes over the containers that the agent's previous process knew, before the engine is asked.
func (w *Watcher) resume() {
	if w.RecalledEngine == "" {
		return
	}

	for _, r := range w.Recalled {
		if r.Container.Crashed {
			w.setCrash(w.entry(r.Container.ID), r.Container)
			continue
		}

		w.applyInspection(r.Container, time.Time{}) // older than any answer of the engine

		e := w.entry(r.Container.ID)
		e.confirmBy = r.Since.Add(maxUnconfirmed)
		if !r.Visible {
			w.limitWait(r.Container.ID, e)
		}
	}

	w.after(w.runCtx, headStart, w.reportRecalled)
}

// reportRecalled has the recalled containers reported, unless the engine has listed its own.
func (w *Watcher) reportRecalled() {
	if w.engine == "" && w.RecalledEngine != "" {
		w.engine = w.RecalledEngine
		w.changed = true
	}
}

// limitWait drops a recalled container unless the engine lists it in time. It is for a container whose process cannot be
// watched, which would otherwise stay in DNS for as long as the engine is broken.
func (w *Watcher) limitWait(id string, e *entry) {
	if e.confirmBy.IsZero() {
		return
	}

	giveUp := func() {
		if e.confirmBy.IsZero() || e.container == nil {
			return
		}
		w.Logger.Warn("container is deregistered: the engine has not answered since the agent's restart, and the agent cannot see its process",
			"container", e.container.name(), "id", id)
		w.drop(e)
	}

	left := time.Until(e.confirmBy)
	if left <= 0 {
		giveUp()
		return
	}
	w.after(w.runCtx, left, giveUp)
}

// after has the goroutine of Run call f after a pause, unless ctx ends first.
func (w *Watcher) after(ctx context.Context, pause time.Duration, f func()) {
	w.tasks.Go(func() {
		if wait.Sleep(ctx, pause) == nil {
			w.send(ctx, f)
		}
	})
}
