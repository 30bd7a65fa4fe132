// Package source tracks the sync status of an agent's sources. A source is an external system whose services muster
// copies into the catalog, such as a container engine or a Consul cluster. A copied service names its source in its
// meta, under catalog.MetaSource.
package source

import (
	"sync"
	"time"
)

// Kind is the type of a source. It is a metrics label.
type Kind string

// The kinds of sources.
const (
	Containers Kind = "containers"
	Consul     Kind = "consul"
)

// Status is the sync status of a source.
type Status struct {
	Name     string    // the catalog.MetaSource of its services
	Kind     Kind      //
	Current  bool      // in sync; otherwise the catalog has the last known state
	Since    time.Time // when Current last changed
	Error    string    // the last failure, kept after recovery; empty if there was none
	Services int       // number of copied instances
}

// Registry holds the sources of one agent. The zero value is ready to use, and it is safe for concurrent use.
type Registry struct {
	mu      sync.Mutex
	sources []*Source
}

// Source is an entry of a Registry. The code that watches the source updates it.
type Source struct {
	registry *Registry
	status   Status // guarded by registry.mu
}

// Add registers a source that is not in sync yet. The name may be set later.
func (b *Registry) Add(kind Kind, name string) *Source {
	s := &Source{registry: b, status: Status{Kind: kind, Name: name, Since: time.Now()}}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.sources = append(b.sources, s)
	return s
}

// Remove unregisters a source, for example when another agent takes it over.
func (b *Registry) Remove(s *Source) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for i, other := range b.sources {
		if other == s {
			b.sources = append(b.sources[:i:i], b.sources[i+1:]...)
			return
		}
	}
}

// All returns the status of every source, in the order they were added.
func (b *Registry) All() []Status {
	b.mu.Lock()
	defer b.mu.Unlock()
	out := make([]Status, len(b.sources))
	for i, s := range b.sources {
		out[i] = s.status
	}
	return out
}

// SetName sets the name, for a source that reports its own.
func (s *Source) SetName(name string) {
	s.registry.mu.Lock()
	defer s.registry.mu.Unlock()
	s.status.Name = name
}

// MarkCurrent records that the source is in sync, with the given number of instances. It reports whether the state
// changed.
func (s *Source) MarkCurrent(services int) bool {
	s.registry.mu.Lock()
	defer s.registry.mu.Unlock()
	s.status.Services = services
	return s.setCurrent(true)
}

// SetServices sets the number of copied instances without changing the sync state.
func (s *Source) SetServices(services int) {
	s.registry.mu.Lock()
	defer s.registry.mu.Unlock()
	s.status.Services = services
}

// MarkStale records why the source is out of sync. It reports whether the state changed or this is the first failure.
func (s *Source) MarkStale(cause error) bool {
	s.registry.mu.Lock()
	defer s.registry.mu.Unlock()
	first := s.status.Error == ""
	s.status.Error = cause.Error()
	return s.setCurrent(false) || first
}

func (s *Source) setCurrent(current bool) bool {
	if s.status.Current == current {
		return false
	}
	s.status.Current, s.status.Since = current, time.Now()
	return true
}
