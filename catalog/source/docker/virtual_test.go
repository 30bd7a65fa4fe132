package docker

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// virtualPodman is an engine without a socket, for tests in virtual time. It sends no events.
type virtualPodman struct {
	mu         sync.Mutex
	containers map[string]any  // responses to inspections, by ID
	hung       map[string]bool // IDs whose inspections never end; "json" stands for the listing
	waiting    int             // requests that hang now

	posesAsDocker bool
}

func newVirtualPodman() *virtualPodman {
	return &virtualPodman{containers: map[string]any{}, hung: map[string]bool{}}
}

func (p *virtualPodman) engine() *Engine {
	e := NewEngine("virtual")
	e.http.Transport = p
	return e
}

func (p *virtualPodman) locked(f func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f()
}

func (p *virtualPodman) setHealth(id, status string) {
	p.locked(func() { p.containers[id] = running(id, status) })
}

// running returns a container that started before the virtual time did.
func running(id, health string) *Container {
	c := &Container{ID: id, State: State{Running: true, Pid: 7, StartedAt: time.Unix(1, 0).UTC()}}
	if health != "" {
		c.State.Health = &Health{Status: health}
	}
	return c
}

func (p *virtualPodman) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Path == "/events" {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}

	id, _, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/containers/"), "/")
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.hung[id] {
		p.waiting++
		p.mu.Unlock()
		<-r.Context().Done()
		p.mu.Lock()
		p.waiting--
		return nil, r.Context().Err()
	}

	body := p.containers[id]
	if r.URL.Path == listPath {
		list := []struct{ ID string }{}
		for id := range p.containers {
			list = append(list, struct{ ID string }{id})
		}
		body = list
	}

	w := httptest.NewRecorder()
	if !p.posesAsDocker {
		w.Header().Set("Server", "Libpod/5.8.2 (linux)")
	}
	if body == nil {
		w.WriteHeader(http.StatusNotFound)
	}
	err := json.NewEncoder(w).Encode(body)
	return w.Result(), err
}

// startVirtually runs a watcher until the test ends, and waits until it has nothing left to do.
func startVirtually(t *testing.T, cfg WatcherConfig) *Watcher {
	cfg.Logger = slog.New(slog.DiscardHandler)
	w := NewWatcher(cfg)

	ctx, stop := context.WithCancel(t.Context())
	var run sync.WaitGroup
	run.Go(func() { w.Run(ctx) })
	t.Cleanup(func() {
		stop()
		run.Wait()
	})

	synctest.Wait()
	return w
}

func newFollower(t *testing.T) *follower { return &follower{t: t, reports: make(chan string, 1000)} }

// wantAfter lets virtual time pass, and then checks the last report of containers.
func (f *follower) wantAfter(pause time.Duration, want string) {
	f.t.Helper()
	time.Sleep(pause)
	synctest.Wait()

	for len(f.reports) > 0 {
		if report := <-f.reports; report != "behind" {
			f.last = report
		}
	}
	if f.last != want {
		f.t.Fatalf("after %v the report is %q, want %q", pause, f.last, want)
	}
}

func TestHealthFollowsWithoutEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, f := newVirtualPodman(), newFollower(t)
		p.setHealth("a", "healthy")
		p.setHealth("hung", "healthy")
		startVirtually(t, WatcherConfig{Engine: p.engine(), Listener: f})
		f.wantAfter(0, "podman: a=healthy hung=healthy")

		p.locked(func() { p.hung["hung"] = true })
		for range 20 {
			for _, status := range []string{"unhealthy", "healthy"} {
				p.setHealth("a", status)
				f.wantAfter(30*time.Second, "podman: a="+status+" hung=healthy")
			}
			p.locked(func() {
				if p.waiting > 1 {
					t.Fatalf("one hung container has %d requests", p.waiting)
				}
			})
		}
	})
}

func TestEventsOfAHungContainerDelayNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, f := newVirtualPodman(), newFollower(t)
		w := startVirtually(t, WatcherConfig{Engine: p.engine(), Listener: f})
		announce := func(id string) {
			w.send(t.Context(), func() { w.handleEvent(w.runCtx, Event{Action: "start", Actor: Actor{ID: id}}) })
		}

		p.locked(func() { p.hung["hung"] = true })
		for range 100 {
			announce("hung")
			time.Sleep(30 * time.Second)
		}

		p.setHealth("new", "")
		announce("new")
		f.wantAfter(0, "podman: new")
	})
}

func TestWhichContainersAreInfra(t *testing.T) {
	for _, tc := range []struct {
		name, command string
		want          bool
	}{
		{"the pod's own", `"Path": "/catatonit", "Args": ["-P"]`, true},
		{"a program below the same init", `"Path": "/catatonit", "Args": ["--", "nginx"]`, false},
		{"another program", `"Path": "/bin/httpd", "Args": ["-P"]`, false},
	} {
		p := newVirtualPodman()
		p.containers["a"] = json.RawMessage(`{"Id": "a", "Name": "/systemd-shop-infra", ` + tc.command + `}`)

		c, err := p.engine().Inspect(t.Context(), "a")
		if err != nil {
			t.Fatal(err)
		}
		if c.isInfra() != tc.want {
			t.Errorf("%s: isInfra is %t, want %t", tc.name, c.isInfra(), tc.want)
		}
	}
}

// forgetful implements stoppedContainers.
type forgetful struct {
	stopped   []string
	forgotten sync.Map
}

func (f *forgetful) StoppedContainers() []string { return f.stopped }
func (f *forgetful) ForgetContainer(id string)   { f.forgotten.Store(id, true) }

func TestOnlyRemovedContainersAreForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newVirtualPodman()
		p.containers["stopped"] = &Container{ID: "stopped"}
		p.hung["hung"] = true
		f := &forgetful{stopped: []string{"hung", "removed", "stopped"}}

		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		forgetRemoved(ctx, p.engine(), f)

		for _, id := range f.stopped {
			if _, forgotten := f.forgotten.Load(id); forgotten != (id == "removed") {
				t.Errorf("the %s container is forgotten: %t", id, forgotten)
			}
		}
	})
}
