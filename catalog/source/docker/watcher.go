package docker

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

// Watching is what a [Watcher] needs.
type Watching struct {
	Engine *Engine
	// Tell takes all containers that run, by ID, whenever that has changed, and the engine's name. It must not keep the map.
	// current is false while the engine cannot be followed.
	Tell func(all map[string]*Container, engine string, current bool)
	// Behind is told why the engine cannot be followed. What was told last still stands, but for containers that die.
	Behind func(error)
	// Exited returns when the main process of a container has ended. An error tells that the process cannot be watched.
	Exited func(ctx context.Context, container string, pid int) error
	Logger *slog.Logger
}

const (
	// inspections is how many containers are looked at at once.
	inspections = 8
	// Pauses between tries to reach the engine.
	minPause = 100 * time.Millisecond
	maxPause = 5 * time.Second
	// late is how long after its last moment a container that should have stopped is looked at again.
	late = 2 * time.Second
)

// Watcher follows the containers of one engine. It compares all of them when it has connected, and goes by events after that.
type Watcher struct {
	Watching
	containers map[string]*entry
	engine     string
	current    bool        // all containers are compared, and the connection stands
	happened   chan func() // what happened elsewhere, for Run to take in
	looking    chan struct{}
	changed    bool
	life       context.Context // of Run
	tasks      sync.WaitGroup  // ends after life
}

// entry is what is known of a container.
type entry struct {
	container *Container // as last inspected; nil: not yet, or it does not run
	looked    time.Time  // when the inspection began that this is from: answers may overtake each other
	failed    int        // inspections in a row
	ended     time.Time  // nothing that started up to then runs any more
	heard     time.Time  // when that was last news
	stopping  bool       // it got its stop signal
	pid       int        // the process watched
	unwatch   context.CancelFunc
}

// NewWatcher returns a Watcher that does nothing yet.
func NewWatcher(w Watching) *Watcher {
	return &Watcher{Watching: w, containers: map[string]*entry{}, happened: make(chan func(), 64), looking: make(chan struct{}, inspections)}
}

// Run follows the engine until ctx ends.
func (w *Watcher) Run(ctx context.Context) {
	var end context.CancelFunc
	w.life, end = context.WithCancel(ctx)
	defer w.Engine.Close()
	defer w.tasks.Wait()
	defer end()
	pause := minPause
	for ctx.Err() == nil {
		began := time.Now()
		err := w.follow(ctx)
		w.current = false
		if ctx.Err() != nil {
			return
		}
		w.Behind(err)
		if time.Since(began) > maxPause {
			pause = minPause
		}
		w.wait(ctx, pause)
		pause = min(2*pause, maxPause)
	}
}

// wait goes on taking in what happens, such as the end of processes, for a time.
func (w *Watcher) wait(ctx context.Context, pause time.Duration) {
	timer := time.NewTimer(pause)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
			return
		case f := <-w.happened:
			w.take(f)
		}
	}
}

// follow compares all containers, then goes by events until the connection ends. Events are asked for from a moment before
// the comparison, so that none is missed; those that it already knows change nothing.
func (w *Watcher) follow(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	began := time.Now()
	ended := make(chan error, 1)
	w.tasks.Go(func() {
		ended <- w.Engine.Events(ctx, began, func(e Event) { w.send(ctx, func() { w.heard(ctx, e) }) })
	})
	compared := make(chan error, 1)
	w.tasks.Go(func() { compared <- w.compare(ctx) })
	for {
		select {
		case err := <-ended:
			return err
		case err := <-compared:
			if err != nil {
				return err
			}
			compared = nil
		case f := <-w.happened:
			w.take(f)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// take takes in what happened, with what has happened meanwhile, and tells the result.
func (w *Watcher) take(f func()) {
	f()
	for range len(w.happened) {
		(<-w.happened)()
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

// send has Run call f.
func (w *Watcher) send(ctx context.Context, f func()) {
	select {
	case w.happened <- f:
	case <-ctx.Done():
	}
}

// compare looks at every container that the engine lists, and drops the others. It returns once all are known.
func (w *Watcher) compare(ctx context.Context) error {
	began := time.Now()
	ids, engine, err := w.Engine.List(ctx)
	if err != nil {
		return err
	}
	listed := make(map[string]bool, len(ids))
	results := make(chan func(), len(ids))
	for _, id := range ids {
		listed[id] = true
		w.tasks.Go(func() { results <- w.look(ctx, id) })
	}
	found := make([]func(), 0, len(ids))
	for range ids {
		found = append(found, <-results)
	}
	done := make(chan struct{})
	w.send(ctx, func() {
		defer close(done)
		w.engine, w.changed = engine, true // the comparison is told, also when it brought nothing new
		w.current = ctx.Err() == nil
		for id, e := range w.containers {
			if !listed[id] && e.looked.Before(began) { // else it started after the list was made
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
