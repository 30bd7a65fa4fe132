package agent

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"muster/catalog"
	"muster/catalog/local"
	"muster/catalog/source"
	"muster/catalog/source/docker"
	"muster/probes"
)

// engineWait is how long an agent that starts waits for the list of containers before it brings the catalog in line. Their
// services are on no disk, and would otherwise be gone for a moment.
const engineWait = 3 * time.Second

// copier registers the services of this host's containers.
type copier struct {
	agent  *Agent
	log    *slog.Logger
	source *source.Source
	rules  docker.Rules
	heard  func() // called once the engine has been heard of, or cannot be

	mu       sync.Mutex
	services []docker.Service // as told last
	current  bool             // likewise
	labels   []error          // what was wrong with them then
	problems map[string]bool  // in the log
}

// startContainers begins to watch the container engine. The channel closes once its containers are known, or it does not answer.
func (a *Agent) startContainers() <-chan struct{} {
	known := make(chan struct{})
	cfg := a.config().Containers
	if len(cfg.Sockets()) == 0 {
		close(known)
		return known
	}
	c := &copier{
		agent: a, log: a.logs.With("component", "containers"), source: a.sources.Add(source.Containers, ""),
		heard: sync.OnceFunc(func() { close(known) }),
		rules: docker.Rules{Host: a.config().NodeName, Internal: cfg.Internal, Explicit: cfg.Explicit, Names: cfg.Names},
	}
	a.copier = c
	watcher := docker.NewWatcher(docker.Watching{
		Engine: docker.NewEngine(cfg.Sockets()...), Tell: c.tell, Behind: c.behind, Exited: containerExited, Logger: c.log,
	})
	a.background("containers", watcher.Run)
	return known
}

// containerExited returns when a process has exited that belongs to a container.
func containerExited(ctx context.Context, container string, pid int) error {
	return probes.AwaitExit(ctx, pid, func() bool {
		groups, err := os.ReadFile(fmt.Sprintf("/proc/%d/cgroup", pid))
		return err == nil && strings.Contains(string(groups), container)
	})
}

// tell takes the containers that run.
func (c *copier) tell(all map[string]*docker.Container, engine string, current bool) {
	c.source.SetName(engine)
	rules := c.rules
	rules.Source, rules.Address = engine, c.agent.nodeRow().Address
	services, problems := rules.Services(all)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.services, c.labels, c.current = services, problems, current
	c.register()
	c.heard()
}

// again registers once more what was told last, because what other IDs belong to may have changed.
func (c *copier) again() {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.services != nil {
		c.register()
	}
}

// register has the store hold the services, and logs what is new among the problems.
func (c *copier) register() {
	defs := make([]catalog.ServiceDefinition, len(c.services))
	var told []local.Verdict
	for i, s := range c.services {
		defs[i] = s.ServiceDefinition
		if h := s.Health; h != nil {
			v := local.Verdict(*h)
			if c.agent.config().DiscardCheckOutput {
				v.Output = ""
			}
			told = append(told, v)
		}
	}
	refused, err := c.agent.store.LoadCopies(defs, told)
	if err != nil {
		c.log.Error("services of containers could not be registered", "error", err)
		return
	}
	problems := slices.Clone(c.labels)
	for id, why := range refused {
		problems = append(problems, fmt.Errorf("service %s is not registered: %w", id, why))
	}
	now := map[string]bool{}
	for _, p := range problems {
		now[p.Error()] = true
		if !c.problems[p.Error()] {
			c.log.Warn("labels of a container", "problem", p)
		}
	}
	c.problems = now
	c.agent.watchProbes()
	c.source.Holds(len(defs) - len(refused))
	if c.current && c.source.Current(len(defs)-len(refused)) {
		c.log.Info("watching containers", "services", len(defs)-len(refused))
	}
}

func (c *copier) behind(why error) {
	c.mu.Lock()
	c.current = false
	c.mu.Unlock()
	c.heard()
	if c.source.Behind(why) {
		c.log.Warn("cannot watch the container engine: running containers stay registered until their processes end", "error", why)
	}
}
