package docker

import (
	"context"
	"errors"
	"reflect"
	"time"

	"muster/catalog/pkg/wait"
)

// No single event says whether an exit was asked for. The process can be gone before the event of "docker stop" arrives,
// and a container that is killed while it waits for its restart gets no event at all. So the watcher takes every exit
// without a stop signal for a crash, which is out of DNS either way, and keeps asking the engine. An engine starts such
// a container again unless somebody has stopped it.

const (
	// crashPollInterval is the pause between two inspections of a crashed container.
	crashPollInterval = 2 * time.Second
	// podmanRestartTime is how long Podman may take to start a container again. Unlike Docker, it does not say that it is
	// going to.
	podmanRestartTime = 5 * time.Second
)

// crash is a container that has exited unasked.
type crash struct {
	container   *Container
	stopPolling context.CancelFunc

	lastStart time.Time // of the latest run, which may have been too short to be seen running
	seen      time.Time // when the watcher learned that this run had ended
}

// mayRestart reports whether Podman may still start the container again, given an inspection that found it exited.
func (c *crash) mayRestart(exit *State) bool {
	if exit.StartedAt.After(c.lastStart) {
		c.lastStart = exit.StartedAt
		c.seen = time.Now()
	}
	return time.Since(c.seen) < podmanRestartTime
}

// noteExit records a crash if the container of an entry should still be running. Call it before [Watcher.drop].
func (w *Watcher) noteExit(e *entry) {
	if e.container != nil && !e.stopping && e.container.isMeantToRun() {
		w.setCrash(e, e.container.asCrashed(nil))
	}
}

// judgeExit applies the inspection of a container that does not run.
func (w *Watcher) judgeExit(e *entry, c *Container) {
	switch {
	case !c.isMeantToRun(): // its policy may have been changed
		w.endCrash(e)
	case e.crash == nil && c.State.Restarting:
		w.setCrash(e, c.asCrashed(&c.State))
	case e.crash == nil:
	case c.State.Restarting, c.State.Error != "", w.engine == podman && e.crash.mayRestart(&c.State):
		w.setCrash(e, e.crash.container.asCrashed(&c.State))
	default:
		w.endCrash(e)
	}
}

// setCrash reports a container as crashed, until it starts, is stopped or is removed.
func (w *Watcher) setCrash(e *entry, crashed *Container) {
	if e.crash == nil {
		ctx, stop := context.WithCancel(w.runCtx)
		e.crash = &crash{stopPolling: stop, lastStart: crashed.State.StartedAt, seen: time.Now()}
		w.tasks.Go(func() { w.pollCrash(ctx, e, crashed.ID) })
	}

	if !reflect.DeepEqual(e.crash.container, crashed) {
		e.crash.container = crashed
		w.changed = true
	}
}

func (w *Watcher) endCrash(e *entry) {
	if e.crash != nil {
		e.crash.stopPolling()
		e.crash = nil
		w.changed = true
	}
}

// endCrashBy ends a crash if an event says that somebody has stopped or removed that run of the container.
func (w *Watcher) endCrashBy(event Event) {
	e := w.containers[event.Actor.ID]
	if e == nil || e.crash == nil || event.at().Before(e.crash.container.State.StartedAt) {
		return
	}

	if event.action() != "kill" || e.crash.container.stops(event.Actor.Attributes["signal"]) {
		w.endCrash(e)
	}
}

// pollCrash keeps inspecting a crashed container. Like [Watcher.pollHealth], it delays no other container.
func (w *Watcher) pollCrash(ctx context.Context, e *entry, id string) {
	backoff := wait.Backoff{Min: minPause, Max: crashPollInterval} // the engine needs a moment to learn the exit code
	for wait.Sleep(ctx, backoff.Next()) == nil {
		began := time.Now()
		c, err := w.Engine.Inspect(ctx, id)
		_, gone := errors.AsType[notFoundError](err)

		w.send(ctx, func() {
			switch {
			case ctx.Err() != nil: // the crash has ended meanwhile
			case gone:
				w.endCrash(e)
			case err == nil: // after any other error it stays critical, and the loss of the engine is logged elsewhere
				w.applyInspection(c, began)
			}
		})
	}
}
