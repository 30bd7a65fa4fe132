package agent

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"muster/catalog"
	"muster/catalog/local"
	"muster/catalog/source"
	"muster/catalog/source/docker"
	"muster/cmd/internal/agent/internal/cluster"
	"muster/probes"
)

// engineWait is how long the first sync waits for the list of containers. Their services are not saved on disk, so an
// earlier sync would briefly deregister them.
const engineWait = 3 * time.Second

// containerSync registers the services of this host's containers.
type containerSync struct {
	node      *cluster.Node
	store     *local.Store
	registrar *local.Registrar
	log       *slog.Logger
	source    *source.Source
	rules     docker.Rules
	answered  func() // called when the engine has answered or failed

	mu          sync.Mutex
	services    []docker.Service // from the last update
	current     bool             // from the last update
	labelErrors []error          // label errors of the last update
	problems    map[string]bool  // already logged
}

// startContainers starts watching the container engine. The returned channel is closed when the containers are known or
// the engine has failed to answer.
func (a *Agent) startContainers() <-chan struct{} {
	known := make(chan struct{})
	cfg := a.config().Containers
	if len(cfg.Sockets()) == 0 {
		close(known)
		return known
	}
	c := &containerSync{
		node: a.node, store: a.store, registrar: a.registrar,
		log: a.logs.With("component", "containers"), source: a.sourceRegistry.Add(source.Containers, ""),
		answered: sync.OnceFunc(func() { close(known) }),
		rules: docker.Rules{
			Host: a.config().NodeName, Internal: cfg.Internal, Explicit: cfg.Explicit, Names: cfg.Names,
			MetaVariables: cfg.MetaVariables, Own: ownContainer(),
		},
	}
	a.containers = c
	watcher := docker.NewWatcher(docker.WatcherConfig{
		Engine: docker.NewEngine(cfg.Sockets()...), OnChange: c.update, OnError: c.behind, WaitExit: containerExited, Logger: c.log,
	})
	a.background("containers", watcher.Run)
	return known
}

// hostnameMount matches the mount of /etc/hostname. Docker and Podman keep that file in a directory that is named after
// the container.
var hostnameMount = regexp.MustCompile(`/([0-9a-f]{64})/(?:userdata/)?hostname /etc/hostname `)

// ownContainer returns the ID of the container that this process runs in, or "".
func ownContainer() string {
	mounts, _ := os.ReadFile("/proc/self/mountinfo") // systems without it have no such containers
	if found := hostnameMount.FindSubmatch(mounts); found != nil {
		return string(found[1])
	}
	return ""
}

// containerExited waits until a container's process has exited.
func containerExited(ctx context.Context, container string, pid int) error {
	return probes.AwaitExit(ctx, pid, func() bool {
		groups, err := os.ReadFile(fmt.Sprintf("/proc/%d/cgroup", pid))
		return err == nil && strings.Contains(string(groups), container)
	})
}

// update receives the running containers.
func (c *containerSync) update(all map[string]*docker.Container, engine string, current bool) {
	c.source.SetName(engine)
	rules := c.rules
	node := c.node.Row()
	rules.Source, rules.Address = engine, node.Address
	rules.IPv4, rules.IPv6 = node.TaggedAddresses[catalog.TaggedLANIPv4], node.TaggedAddresses[catalog.TaggedLANIPv6]
	services, problems := rules.Services(all)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.services, c.labelErrors, c.current = services, problems, current
	c.register()
	c.answered()
}

// refresh registers the last update again, because a conflicting service ID may have become free. c may be nil.
func (c *containerSync) refresh() {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.services != nil {
		c.register()
	}
}

// register loads the services into the store and logs new problems. The caller holds mu.
func (c *containerSync) register() {
	defs := make([]catalog.ServiceDefinition, len(c.services))
	var verdicts []local.CheckResult
	for i, s := range c.services {
		defs[i] = s.ServiceDefinition
		if h := s.Health; h != nil {
			verdicts = append(verdicts, local.CheckResult(*h))
		}
	}
	refused, err := c.store.LoadCopies(defs, verdicts)
	if err != nil {
		c.log.Error("services of containers could not be registered", "error", err)
		return
	}
	problems := slices.Clone(c.labelErrors)
	for id, why := range refused {
		problems = append(problems, fmt.Errorf("service %s is not registered: %w", id, why))
	}
	now := map[string]bool{}
	for _, p := range problems {
		now[p.Error()] = true
		if !c.problems[p.Error()] {
			c.log.Warn("a container is not registered in full", "problem", p)
		}
	}
	c.problems = now
	c.registrar.SyncProbes()
	c.source.SetServices(len(defs) - len(refused))
	if c.current && c.source.MarkCurrent(len(defs)-len(refused)) {
		c.log.Info("watching containers", "services", len(defs)-len(refused))
	}
}

func (c *containerSync) behind(why error) {
	c.mu.Lock()
	c.current = false
	c.mu.Unlock()
	c.answered()
	if errors.Is(why, fs.ErrPermission) {
		remedy := "run `systemctl enable --now muster-containers`"
		if c.rules.Own != "" {
			remedy = "start this container with --group-add and the number of the socket's group"
		}
		why = fmt.Errorf("%w: %s", why, remedy)
	}
	if c.source.MarkStale(why) {
		c.log.Warn("cannot watch the container engine: running containers stay registered until their processes end", "error", why)
	}
}
