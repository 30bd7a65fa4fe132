package docker

import (
	"context"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/contrib/testkit/testwait"
)

// follower runs a watcher and records its reports.
type follower struct {
	t       *testing.T
	reports chan string // the engine's name and the running containers
	last    string
	exits   map[string]chan struct{} // by container; closing one ends its process
}

func follow(t *testing.T, socket string, exits map[string]chan struct{}, others ...string) *follower {
	f := &follower{t: t, reports: make(chan string, 100), exits: exits}
	ctx, stop := context.WithCancel(context.Background())
	w := NewWatcher(WatcherConfig{
		Engine: NewEngine(append([]string{socket}, others...)...), Logger: slog.New(slog.DiscardHandler),
		Listener: f,
	})
	done := make(chan struct{})
	go func() { defer close(done); w.Run(ctx) }()
	t.Cleanup(func() { stop(); <-done })
	return f
}

func (f *follower) Changed(all map[string]*Container, name string, current bool) {
	if !current {
		name += " left"
	}
	var ids []string
	for id, c := range all {
		if h := c.State.Health; h != nil {
			id += "=" + h.Status
		}
		if c.Crashed {
			id += "!"
		}
		if code := c.State.ExitCode; code != nil {
			id += strconv.Itoa(*code)
		}
		ids = append(ids, id)
	}
	slices.Sort(ids)
	f.reports <- name + ": " + strings.Join(ids, " ")
}

func (f *follower) Failed(error) { f.reports <- "behind" }

func (f *follower) WaitExit(ctx context.Context, id string, _ int) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-f.exits[id]:
		return nil
	}
}

// want waits for a report.
func (f *follower) want(what string) {
	f.t.Helper()
	deadline := time.After(testwait.Timeout)
	for f.last != what {
		select {
		case f.last = <-f.reports:
		case <-deadline:
			f.t.Fatalf("last report %q, want %q", f.last, what)
		}
	}
}

func TestWatcherFollowsEvents(t *testing.T) {
	e := newEngine(t)
	e.run("a", nil)
	f := follow(t, e.socket, nil)
	f.want("docker: a")
	e.run("b", func(c *Container) { c.State.Health = &Health{Status: "starting"} })
	e.emit("start", "b", "")
	f.want("docker: a b=starting")
	e.run("b", func(c *Container) { c.State.Health = &Health{Status: "healthy"} })
	e.emit("health_status: healthy", "b", "")
	f.want("docker: a b=healthy")
	e.emit("kill", "a", `"signal": "1"`) // a reload
	e.emit("exec_die", "a", `"exitCode": "1"`)
	e.emit("kill", "b", `"signal": "15"`)
	f.want("docker: a") // never "docker: " or "docker: b=healthy"
	e.remove("a")
	e.emit("die", "a", `"exitCode": "137"`)
	f.want("docker: ")
	e.run("a", nil)
	e.emit("start", "a", "")
	f.want("docker: a")
	e.emit("rename", "gone", "")
	e.mu.Lock()
	defer e.mu.Unlock()
	if lists := e.requests["GET /containers/json"]; lists != 1 {
		t.Errorf("the list was asked for %d times", lists)
	}
}

// Docker and Podman name the container of a network event in different places.
func TestWatcherFollowsNetworks(t *testing.T) {
	for _, tc := range []struct{ action, actor, attributes string }{{"connect", "net", `"container": "a"`}, {"disconnect", "a", ""}} {
		e := newEngine(t)
		f := follow(t, startProxy(t, e), nil)
		f.want("docker: ")
		e.run("a", nil)
		e.emitFor("network", tc.action, tc.actor, tc.attributes)
		f.want("docker: a")
	}
}

// A container that ignores its stop signal is reported again.
func TestWatcherRestoresContainerThatIgnoresStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		running := false
		f := &follower{reports: make(chan string, 100)}
		w := NewWatcher(WatcherConfig{Listener: f})
		w.runCtx, w.engine = t.Context(), "docker"
		want := func(when string, want bool) {
			t.Helper()
			for len(f.reports) > 0 {
				running = strings.HasSuffix(<-f.reports, ": a")
			}
			if running != want {
				t.Fatalf("%s: running is %t, want %t", when, running, want)
			}
		}
		seconds := 5
		c := &Container{ID: "a", State: State{Running: true, StartedAt: time.Now()}, Config: Config{StopSignal: "SIGRTMIN+3", StopTimeout: &seconds}}
		w.apply(func() { w.applyInspection(c, time.Now()) })
		want("at the start", true)
		kill := Event{Action: "kill", Actor: Actor{ID: "a", Attributes: map[string]string{"signal": "37"}}, TimeNano: time.Now().UnixNano()}
		w.apply(func() { w.handleEvent(t.Context(), kill) })
		want("after the signal", false)
		w.applyFor(t.Context(), 5*time.Minute+stopGrace-time.Millisecond)
		want("before the grace period ends", false)
		w.applyFor(t.Context(), 2*time.Millisecond)
		want("after the grace period", true)
	})
}

// The watcher sees process exits while the engine is down, and resyncs when it returns.
func TestWatcherWithoutEngine(t *testing.T) {
	e := newEngine(t)
	exits := map[string]chan struct{}{}
	for n, id := range []string{"a", "b", "c"} {
		exits[id] = make(chan struct{})
		e.run(id, func(c *Container) { c.State.Pid = 100 + n })
	}
	f := follow(t, e.socket, exits)
	f.want("docker: a b c")
	e.down()
	f.want("behind")
	close(exits["b"])
	f.want("docker left: a c")
	e.remove("a")
	e.remove("b")
	e.run("d", nil)
	e.up()
	f.want("docker: c d")
}

// An engine that is down at startup is found later.
func TestWatcherFindsEngineLate(t *testing.T) {
	e := newEngine(t)
	e.down()
	f := follow(t, e.socket, nil)
	f.want("behind")
	e.up()
	f.want("docker: ")
}

func TestStops(t *testing.T) {
	for _, tc := range []struct {
		stop, got string
		want      bool
	}{
		{"", "15", true}, {"", "SIGTERM", true}, {"", "9", true}, {"", "1", false}, {"", "", false},
		{"SIGQUIT", "3", true}, {"QUIT", "15", false}, {"3", "3", true}, {"SIGRTMIN+3", "37", true}, {"SIGWINCH", "28", true}, {"nonsense", "nonsense", false},
	} {
		c := &Container{Config: Config{StopSignal: tc.stop}}
		if got := c.stops(tc.got); got != tc.want {
			t.Errorf("stop signal %q, got %q: %t", tc.stop, tc.got, got)
		}
	}
	if seconds := 3600; (&Container{Config: Config{StopTimeout: &seconds}}).stopTimeout() != time.Hour {
		t.Error("the stop time is not the container's")
	}
}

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
