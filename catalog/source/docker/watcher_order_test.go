package docker

import (
	"testing"
	"time"

	"muster/catalog/pkg/testwait"
)

func TestWatcherRetriesInspections(t *testing.T) {
	if testing.Short() {
		t.Skip("waits 1.4 s for the backoff")
	}
	t.Parallel()
	e := newEngine(t)
	e.run("a", nil)
	e.failures = 3
	follow(t, e.socket, nil).want("docker: a")
}

// A container starts during a resync, after the listing.
func TestWatcherKeepsWhatStartsMeanwhile(t *testing.T) {
	t.Parallel()
	e := newEngine(t)
	e.gate = make(chan struct{})
	e.run("slow", nil)
	f := follow(t, e.socket, nil)
	await := func(request string) {
		t.Helper()
		testwait.Until(t, request, func() bool {
			e.mu.Lock()
			defer e.mu.Unlock()
			return e.requests[request] > 0
		})
	}
	await("GET /containers/slow/json")
	e.run("new", nil)
	e.emit("start", "new", "")
	await("GET /containers/new/json")
	close(e.gate)
	f.want("docker: new slow")
}

// A process exit may be noticed after the engine has restarted the container.
func TestWatcherDistinguishesRestarts(t *testing.T) {
	t.Parallel()
	e := newEngine(t)
	exits := map[string]chan struct{}{"a": make(chan struct{})}
	e.run("a", func(c *Container) { c.State.Pid, c.State.StartedAt = 100, time.Now().Add(-time.Minute) })
	f := follow(t, e.socket, exits)
	f.want("docker: a")
	e.run("a", nil)
	close(exits["a"])
	f.want("docker: ")
	e.emit("start", "a", "")
	f.want("docker: a")
}

func TestWatcherTakesTheLatestInspection(t *testing.T) {
	w, now := NewWatcher(WatcherConfig{}), time.Now()
	for _, in := range []struct {
		began  time.Time
		health string
	}{{now.Add(time.Second), "healthy"}, {now, "starting"}} {
		w.applyInspection(&Container{ID: "a", State: State{Running: true, StartedAt: now, Health: &Health{Status: in.health}}}, in.began)
	}
	if got := w.containers["a"].container.State.Health.Status; got != "healthy" {
		t.Errorf("health is %s, from the older inspection", got)
	}
}

// Another engine's containers do not replace those of an engine that restarts.
func TestWatcherStaysWithItsEngine(t *testing.T) {
	t.Parallel()
	e, other := newEngine(t), newEngine(t)
	e.run("a", nil)
	f := follow(t, e.socket, nil, other.socket)
	f.want("docker: a")
	e.down()
	f.want("behind")
	f.last = ""
	f.want("behind")
	e.run("b", nil)
	e.up()
	f.want("docker: a b")
}
