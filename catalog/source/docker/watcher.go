package docker

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"muster/catalog/pkg/wait"
)

// WatcherConfig configures a [Watcher].
type WatcherConfig struct {
	Engine *Engine
	// OnChange receives all running containers by ID, and the engine's name, after each change. It must not retain the
	// map. current is false while the engine is unreachable.
	Tell func(all map[string]*Container, engine string, current bool)
	// OnError receives the reason why the engine cannot be watched. The last reported containers stay valid until they
	// exit.
	Behind func(error)
	// WaitExit blocks until a container's main process exits. An error means that the process cannot be watched.
	Exited func(ctx context.Context, container string, pid int) error
	Logger *slog.Logger
}

const (
	// maxInspections bounds concurrent inspect requests.
	maxInspections = 8
	// Bounds of the backoff between connection attempts.
	minPause = 100 * time.Millisecond
	maxPause = 5 * time.Second
	// stopGrace is how long after its stop timeout a container that still runs is reported again.
	stopGrace = 2 * time.Second
)

// Watcher tracks the containers of one engine. It lists them after each connect, and then follows events. Only the
// goroutine of Run changes its state.
type Watcher struct {
	WatcherConfig
	containers   map[string]*entry
	engine       string
	current      bool        // connected, and the full listing is applied
	updates      chan func() // state changes for Run to apply
	inspectSlots chan struct{}
	changed      bool
	runCtx       context.Context // ends with Run
	tasks        sync.WaitGroup  // goroutines that end with runCtx
}

// entry is the watcher's state for one container.
type entry struct {
	container   *Container    // from the last inspection; nil if unknown or not running
	inspectedAt time.Time     // when that inspection began; responses can arrive out of order
	backoff     *wait.Backoff // nil unless the last inspection failed
	ended       time.Time     // every run that started up to this time has ended
	touchedAt   time.Time     // when the entry was created or last ended, for expiry
	stopping    bool          // the container got its stop signal
	pid         int           // the watched process
	unwatch     context.CancelFunc
}

// NewWatcher returns a Watcher. Call Run to start it.
func NewWatcher(w WatcherConfig) *Watcher {
	return &Watcher{WatcherConfig: w, containers: map[string]*entry{}, updates: make(chan func(), 64), inspectSlots: make(chan struct{}, maxInspections)}
}

// Run watches the engine until ctx ends.
func (w *Watcher) Run(ctx context.Context) {
	var end context.CancelFunc
	w.runCtx, end = context.WithCancel(ctx)
	defer w.Engine.Close()
	defer w.tasks.Wait()
	defer end()
	backoff := wait.Backoff{Min: minPause, Max: maxPause}
	for ctx.Err() == nil {
		began := time.Now()
		err := w.follow(ctx)
		w.current = false
		if ctx.Err() != nil {
			return
		}
		w.Behind(err)
		if time.Since(began) > maxPause {
			backoff.Reset()
		}
		w.applyFor(ctx, backoff.Next())
	}
}

// applyFor keeps applying updates, such as process exits, for the given time.
func (w *Watcher) applyFor(ctx context.Context, pause time.Duration) {
	timer := time.NewTimer(pause)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
			return
		case f := <-w.updates:
			w.apply(f)
		}
	}
}

// follow lists all containers and then follows events until the connection ends. It requests events from before the
// listing, so that none is missed. Events that the listing already reflects change nothing.
func (w *Watcher) follow(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	began := time.Now()
	ended := make(chan error, 1)
	w.tasks.Go(func() {
		ended <- w.Engine.Events(ctx, began, func(e Event) { w.send(ctx, func() { w.handleEvent(ctx, e) }) })
	})
	resynced := make(chan error, 1)
	w.tasks.Go(func() { resynced <- w.resync(ctx) })
	for {
		select {
		case err := <-ended:
			return err
		case err := <-resynced:
			if err != nil {
				return err
			}
			resynced = nil
		case f := <-w.updates:
			w.apply(f)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// apply runs f and all queued updates, and then reports any change.
func (w *Watcher) apply(f func()) {
	f()
	for range len(w.updates) {
		(<-w.updates)()
	}
	if !w.changed || w.engine == "" {
		return
	}
	w.changed = false
	all := map[string]*Container{}
	for id, e := range w.containers {
		if e.container != nil && !e.stopping {
			all[id] = e.container
		}
	}
	w.Tell(all, w.engine, w.current)
}

// send queues f for the goroutine of Run.
func (w *Watcher) send(ctx context.Context, f func()) {
	select {
	case w.updates <- f:
	case <-ctx.Done():
	}
}

// resync inspects every listed container and drops the others. It returns when the result is applied.
func (w *Watcher) resync(ctx context.Context) error {
	began := time.Now()
	ids, engine, err := w.Engine.List(ctx)
	if err != nil {
		return err
	}
	listed := make(map[string]bool, len(ids))
	results := make(chan func(), len(ids))
	for _, id := range ids {
		listed[id] = true
		w.tasks.Go(func() { results <- w.inspect(ctx, id) })
	}
	found := make([]func(), 0, len(ids))
	for range ids {
		found = append(found, <-results)
	}
	done := make(chan struct{})
	w.send(ctx, func() {
		defer close(done)
		w.engine, w.changed = engine, true // report a resync even if nothing changed
		w.current = ctx.Err() == nil
		for id, e := range w.containers {
			if !listed[id] && e.inspectedAt.Before(began) { // otherwise it started after the listing
				w.drop(e)
			}
		}
		for _, f := range found {
			f()
		}
	})
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
