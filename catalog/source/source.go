// Package source connects an agent to external systems whose services it copies into the catalog, such as a container
// engine or a Consul cluster.
//
// Each system has a subpackage that implements [Source]. The agent adds its sources to a [Set], which runs and reloads
// them, and reports their status. A copied service names its source in its meta, under catalog.MetaSource.
//
// A source writes in one of two ways. Services that run on this host go to [Handle.Register]: the agent then probes and
// syncs them like its own. For other nodes, the source applies commands with a writer that its constructor takes. It
// marks those rows as its own, and touches no others.
package source

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/health"
	"muster/catalog/pkg/wait"
	"muster/catalog/state"
)

// A Source copies the services of an external system. Its methods may be called concurrently.
type Source interface {
	// Spec says how the source runs. It never changes.
	Spec() Spec
	// Run copies until ctx ends. It leaves its copies in the catalog when it returns.
	Run(ctx context.Context, h *Handle)
	// Reload is called after the agent has reloaded its configuration, one call at a time. It returns a few words for
	// what has changed in the source's settings, or "".
	Reload(h *Handle) (changed string)
	// Refuse returns an error for another writer's command that would change data which the external system owns. Servers
	// call it for every write, so it must not block.
	Refuse(command.Command) error
	// Copies returns what a catalog says about the copies of this kind, for the agent's status, explanations and gauges.
	// A source that stores no such state returns nil, and reports only through its [Handle].
	Copies(snap *state.Snapshot, now time.Time) []Copy
}

// Spec says how a source runs.
type Spec struct {
	// Kind names the type of source in the API, in metrics and in logs. No two sources of an agent share it.
	Kind string
	// OnLeader runs the source for each term in which this server leads. Its status is hidden until it calls
	// [Handle.Show]. Other sources run for the life of the agent.
	OnLeader bool
	// Local says that the source calls [Handle.Register].
	Local bool
	// Idle says that this agent does not run the source. It still reports the copies of other agents.
	Idle bool
}

// Registrations holds the services of this node. local.Registrar implements it.
type Registrations interface {
	LoadCopies(kind string, services []catalog.ServiceDefinition, results map[string]health.Result) (refused map[string]error, err error)
	// StoppedContainers returns the IDs of the containers that are in maintenance, and have no service now.
	StoppedContainers() []string
	// ForgetContainer ends the maintenance of such a container.
	ForgetContainer(id string)
}

// Set holds the sources of one agent. The zero value is empty. After the last Add, it is safe for concurrent use.
type Set struct {
	handles []*Handle
}

// Add adds a source. Its log lines have its kind as their component.
func (s *Set) Add(src Source, log *slog.Logger) {
	spec, answered := src.Spec(), make(chan struct{})
	h := &Handle{Logger: log.With("component", spec.Kind), source: src, spec: spec, answered: answered, answer: sync.OnceFunc(func() { close(answered) })}
	if !spec.OnLeader && !spec.Idle {
		h.Show("")
	}
	s.handles = append(s.handles, h)
}

// LocalKinds returns the kinds of the sources that register services on this node.
func (s *Set) LocalKinds() (kinds []string) {
	for _, h := range s.handles {
		if h.spec.Local {
			kinds = append(kinds, h.spec.Kind)
		}
	}
	return kinds
}

// Run runs the sources that need no leadership, until ctx ends. Call it once.
func (s *Set) Run(ctx context.Context, local Registrations) {
	var work sync.WaitGroup
	for _, h := range s.handles {
		if !h.spec.OnLeader && !h.spec.Idle {
			h.local = local
			work.Go(func() { h.source.Run(ctx, h) })
		}
	}
	work.Wait()
}

// Lead runs the other sources for one term of leadership.
func (s *Set) Lead(term context.Context) {
	var work sync.WaitGroup
	for _, h := range s.handles {
		if h.spec.OnLeader && !h.spec.Idle {
			work.Go(func() { h.source.Run(term, h) })
		}
	}
	work.Wait()
}

// localTimeout limits how long the agent's first sync waits for its sources.
const localTimeout = 3 * time.Second

// AwaitLocal waits until each local source has registered its services or has failed, for at most localTimeout. An
// earlier sync would briefly deregister the copies. It returns an error only if ctx ends.
func (s *Set) AwaitLocal(ctx context.Context) error {
	deadline := time.Now().Add(localTimeout)
	for _, h := range s.handles {
		if h.spec.Local {
			_ = wait.SleepOrWake(ctx, time.Until(deadline), h.answered) // its error is that of ctx
		}
	}
	return ctx.Err()
}

// Reload reloads every source, and returns what has changed.
func (s *Set) Reload() (changed []string) {
	for _, h := range s.handles {
		changed = append(changed, h.source.Reload(h))
	}
	return slices.DeleteFunc(changed, func(what string) bool { return what == "" })
}

// Refuse returns the first refusal of a command by a source.
func (s *Set) Refuse(c command.Command) error {
	for _, h := range s.handles {
		if err := h.source.Refuse(c); err != nil {
			return err
		}
	}
	return nil
}

// Statuses returns the status of every source that shows one, in the order they were added.
func (s *Set) Statuses() (out []Status) {
	for _, h := range s.handles {
		h.mu.Lock()
		if h.shown {
			out = append(out, h.status)
		}
		h.mu.Unlock()
	}
	return out
}

// Copies returns the copies of all sources in a catalog.
func (s *Set) Copies(snap *state.Snapshot) (out []Copy) {
	for _, h := range s.handles {
		out = append(out, h.source.Copies(snap, time.Now())...)
	}
	return out
}
