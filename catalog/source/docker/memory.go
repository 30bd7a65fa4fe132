package docker

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"muster/catalog/pkg/restartstate"
)

// A restarted agent would deregister all containers if the engine were slow to list them. So it goes on with the
// containers in its journal until the engine answers. The journal ends with the boot, and so do the containers.

const (
	// maxAway is the longest absence of the agent after which it trusts the journal, as for the results of probes.
	// Containers may have been paused, or become unhealthy.
	maxAway = time.Minute
	// maxUnconfirmed is how long a recalled container stays if neither its process nor the engine shows that it runs.
	maxUnconfirmed = time.Minute
)

// Recalled is a container that was running, or had crashed, when the agent last knew. Its field names, and those of [Container], are
// stored as JSON keys.
type Recalled struct {
	Container *Container
	Visible   bool // the agent could see its main process
	// Since is when an agent first went on without the engine's word for it. Further restarts do not extend the wait.
	Since time.Time `json:",omitzero"`

	hasServices bool // when it was saved
}

// listing names the containers in the journal. Its field names are stored as JSON keys.
type listing struct {
	Engine string
	IDs    []string
}

// memory keeps the running containers in the agent's journal. It is safe for concurrent use.
type memory struct {
	journal       *restartstate.Journal
	listing       restartstate.Section[listing]
	containers    restartstate.Section[Recalled]
	metaVariables []string
	runsIn        func(container string, pid int) bool

	mu     sync.Mutex
	listed listing
	known  map[string]Recalled // with the watcher's own pointers, which change whenever a container does
}

func newMemory(journal *restartstate.Journal, metaVariables []string) *memory {
	return &memory{
		journal:       journal,
		listing:       restartstate.In[listing](journal, "containers"),
		containers:    restartstate.In[Recalled](journal, "container"),
		metaVariables: metaVariables,
		runsIn:        runsIn,
		known:         map[string]Recalled{},
	}
}

// recall returns the engine's name and the containers of the previous process, except those that are seen to have ended.
// The name is empty if there is nothing to go by.
func (m *memory) recall() (engine string, running []Recalled) {
	if m.journal.Away() >= maxAway {
		return "", nil
	}

	m.mu.Lock()
	defer m.mu.Unlock()

	m.listed, _ = m.listing.Previous("")
	for _, id := range m.listed.IDs {
		saved, found := m.containers.Previous(id)
		if !found || saved.Container == nil {
			continue
		}
		if saved.Visible && !m.runsIn(id, saved.Container.State.Pid) {
			m.containers.Forget(id)
			continue
		}

		if saved.Since.IsZero() {
			saved.Since = time.Now()
			m.containers.Keep(id, saved)
		}
		m.known[id] = saved
		running = append(running, saved)
	}
	return m.listed.Engine, running
}

// remember saves the running containers, which have the given services. current says that the engine has confirmed all
// of them.
func (m *memory) remember(all map[string]*Container, services []Service, engine string, current bool) {
	hasServices := map[string]bool{}
	for _, s := range services {
		hasServices[s.Container.ID] = true
	}

	m.mu.Lock()
	defer m.mu.Unlock()

	for id, c := range all {
		last := m.known[id]
		if last.Container == c && last.hasServices == hasServices[id] && last.Since.IsZero() {
			continue
		}
		if last.Container == c && !last.Since.IsZero() && !current { // it is saved as it was recalled
			continue
		}

		saved := c.withoutSecrets(m.metaVariables)
		if !hasServices[id] {
			saved.dropUnpublished()
		}

		visible := m.runsIn(id, c.State.Pid)
		m.known[id] = Recalled{Container: c, Visible: visible, hasServices: hasServices[id]}
		m.containers.Keep(id, Recalled{Container: saved, Visible: visible})
	}

	for id := range m.known {
		if all[id] == nil {
			delete(m.known, id)
			m.containers.Forget(id)
		}
	}

	ids := slices.Sorted(maps.Keys(all))
	if engine != m.listed.Engine || !slices.Equal(ids, m.listed.IDs) {
		m.listed = listing{Engine: engine, IDs: ids}
		m.listing.Keep("", m.listed)
	}
}

// hasEnded reports whether a container's main process was visible, and is gone.
func (m *memory) hasEnded(id string, pid int) bool {
	m.mu.Lock()
	last := m.known[id]
	m.mu.Unlock()

	return last.Visible && last.Container.State.Pid == pid && !m.runsIn(id, pid)
}

// withoutSecrets returns a copy that yields the same services, but lacks the labels and variables that those do not show.
func (c *Container) withoutSecrets(metaVariables []string) *Container {
	kept := *c
	kept.Config.Labels = maps.Clone(c.Config.Labels)
	kept.redact()

	_, withheld := kept.settings().public(metaVariables)
	kept.Config.Env = slices.DeleteFunc(kept.Config.Env, func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")
		return slices.Contains(withheld, name)
	})

	if h := c.State.Health; h != nil && len(h.Log) > 1 {
		kept.State.Health = &Health{Status: h.Status, Log: h.Log[len(h.Log)-1:]}
	}
	return &kept
}

// dropUnpublished removes the meta, the definitions and the health check's output from the copy of a container that has no service. The
// catalog does not get them, so they may be secret.
func (c *Container) dropUnpublished() {
	for _, s := range c.settings() {
		if isMeta(s.key) {
			delete(c.Config.Labels, s.name)
			c.Config.Env = slices.DeleteFunc(c.Config.Env, func(v string) bool { return strings.HasPrefix(v, s.name+"=") })
		}
	}

	// Without the label, a container whose definition is refused would be registered after a restart.
	for _, d := range c.definitions() {
		c.Config.Labels[d.label] = "withheld"
	}

	if h := c.State.Health; h != nil {
		c.State.Health = &Health{Status: h.Status}
	}
}
