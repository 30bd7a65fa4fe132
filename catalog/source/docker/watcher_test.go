package docker

import (
	"testing"
	"time"

	"testing/synctest"
)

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

// A container that ignores its stop signal is reported again.
func TestWatcherRestoresContainerThatIgnoresStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		running := false
		w := NewWatcher(WatcherConfig{Tell: func(all map[string]*Container, _ string, _ bool) { running = all["a"] != nil }})
		w.runCtx, w.engine = t.Context(), "docker"
		want := func(when string, want bool) {
			t.Helper()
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
		w.applyFor(t.Context(), c.stopTimeout()+stopGrace-time.Millisecond)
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
	if seconds := 3; (&Container{Config: Config{StopTimeout: &seconds}}).stopTimeout() != 3*time.Second {
		t.Error("the stop time is not the container's")
	}
}
