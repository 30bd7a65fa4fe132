package docker

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// crashRig plays steps on one container "a" of an engine in virtual time.
type crashRig struct {
	t        *testing.T
	engine   *virtualPodman
	follower *follower
	watcher  *Watcher
	policy   string
	started  time.Time
}

// set makes the engine report the container in a state.
func (r *crashRig) set(state State) {
	state.StartedAt = r.started
	r.engine.locked(func() {
		r.engine.containers["a"] = &Container{ID: "a", State: state, HostConfig: HostConfig{RestartPolicy: RestartPolicy{r.policy}}}
	})
}

func (r *crashRig) emit(action, signal string) {
	event := Event{Action: action, Actor: Actor{ID: "a", Attributes: map[string]string{"signal": signal}}, TimeNano: time.Now().UnixNano()}
	r.watcher.send(r.t.Context(), func() { r.watcher.handleEvent(r.watcher.runCtx, event) })
}

func (r *crashRig) play(step string) {
	switch verb, arg, _ := strings.Cut(step, " "); verb {
	case "agent":
		r.watcher = startVirtually(r.t, WatcherConfig{Engine: r.engine.engine(), Listener: r.follower})
	case "recalled":
		settings := HostConfig{RestartPolicy: RestartPolicy{r.policy}}
		crashed := (&Container{ID: "a", State: State{StartedAt: r.started}, HostConfig: settings}).asCrashed(nil)
		r.watcher = startVirtually(r.t, WatcherConfig{
			Engine: r.engine.engine(), Listener: r.follower, Recalled: []Recalled{{Container: crashed}}, RecalledEngine: docker,
		})
	case "runs":
		r.started = time.Now()
		r.set(State{Running: true})
	case "waits":
		r.set(State{Running: true, Restarting: true, ExitCode: new(3)})
	case "exited":
		r.set(State{ExitCode: new(3)})
	case "flashes":
		r.started = time.Now()
		r.set(State{ExitCode: new(3)})
	case "cannot-start":
		r.set(State{ExitCode: new(3), Error: "port is already allocated"})
	case "removed":
		r.engine.locked(func() { delete(r.engine.containers, "a") })
	case "hangs":
		r.engine.locked(func() { r.engine.hung["a"], r.engine.hung["json"] = true, true })
	case "event":
		r.emit(arg, "")
	case "signal":
		r.emit("kill", arg)
	default:
		pause, err := time.ParseDuration(verb)
		if err != nil {
			r.t.Fatal(err)
		}
		time.Sleep(pause)
	}

	time.Sleep(time.Millisecond)
	synctest.Wait()
}

func TestCrashes(t *testing.T) {
	const crash = "runs, agent, waits, event die"
	tests := []struct{ name, engine, policy, steps, want string }{
		{"a crash", docker, "always", crash + ", 1h", "a!3"},
		{"it counts before the engine knows", docker, "unless-stopped", "runs, agent, event die, 1s", "a!"},
		{"until it starts", docker, "always", crash + ", runs, event start", "a"},
		{"or is stopped", docker, "always", crash + ", exited, event stop", ""},
		{"or is killed, of which Docker sends no event", docker, "always", crash + ", exited, 5s", ""},
		{"or is removed unseen", docker, "always", crash + ", removed, 5s", ""},
		{"a restart that fails", docker, "always", crash + ", cannot-start, 1h", "a!3"},
		{"an engine that hangs", docker, "always", crash + ", 1s, hangs, 1h", "a!3"},
		{"another signal is no stop", docker, "always", crash + ", signal HUP, 1s", "a!3"},

		{"a stop", docker, "always", "runs, agent, signal TERM, exited, event die", ""},
		{"the exit overtakes the signal", docker, "always", "runs, agent, event die, signal KILL", ""},
		{"a job", docker, "no", "runs, agent, exited, event die", ""},
		{"a job that waits for its next try", docker, "on-failure", "runs, waits, agent", ""},

		{"an agent that starts meanwhile", docker, "always", "runs, waits, agent", "a!3"},
		{"an agent that remembers it", docker, "always", "runs, cannot-start, recalled, 1h", "a!3"},
		{"without an answer from the engine", docker, "always", "runs, hangs, recalled, 1s", "a!"},
		{"although it was stopped meanwhile", docker, "always", "runs, exited, recalled, 5s", ""},

		{"Podman between two runs", podman, "always", "runs, agent, exited, event died, 1s", "a!3"},
		{"Podman does not start it again", podman, "always", "runs, agent, exited, event died, 10s", ""},
		{"its runs are too short to be seen", podman, "always", "runs, agent, exited, event died, 4s, flashes, 4s, flashes, 4s", "a!3"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := &crashRig{t: t, engine: newVirtualPodman(), follower: newFollower(t), policy: tt.policy}
				r.engine.posesAsDocker = tt.engine == docker

				for step := range strings.SplitSeq(tt.steps, ", ") {
					r.play(step)
				}

				for len(r.follower.reports) > 0 {
					if _, containers, isList := strings.Cut(<-r.follower.reports, ": "); isList {
						r.follower.last = containers
					}
				}
				if r.follower.last != tt.want {
					t.Errorf("the watcher reports %q, want %q", r.follower.last, tt.want)
				}
			})
		})
	}
}
