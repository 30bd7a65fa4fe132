// Package source keeps how the sources of an agent stand. A source is something that muster
// watches and whose services it keeps in the catalog, such as a container engine or a running Consul.
//
// Services copied from a source have its name in their meta, under catalog.MetaSource.
package source

import (
	"sync"
	"time"
)

// Kind says what is watched. Metrics have it as a label.
type Kind string

// The kinds of sources.
const (
	Containers Kind = "containers"
	Consul     Kind = "consul"
)

// Status is how a source stands.
type Status struct {
	Name     string    // what its services have as catalog.MetaSource
	Kind     Kind      //
	Current  bool      // the catalog follows it; otherwise it has what was last known
	Since    time.Time // since when that has been so
	Error    string    // the last failure, also once it is over; empty: there was none
	Services int       // instances copied from it
}

// Board has the sources of one agent. The zero value is ready and may be used by many at once.
type Board struct {
	mu      sync.Mutex
	sources []*Source
}

// Source is one entry of a board, kept up to date by whoever watches the source.
type Source struct {
	board  *Board
	status Status // guarded by board.mu
}

// Add enters a source that is not current yet. The name may be set later.
func (b *Board) Add(kind Kind, name string) *Source {
	s := &Source{board: b, status: Status{Kind: kind, Name: name, Since: time.Now()}}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.sources = append(b.sources, s)
	return s
}

// Remove takes a source off the board, such as one that another agent watches from now on.
func (b *Board) Remove(s *Source) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for i, other := range b.sources {
		if other == s {
			b.sources = append(b.sources[:i:i], b.sources[i+1:]...)
			return
		}
	}
}

// All returns how all sources stand, in the order in which they were added.
func (b *Board) All() []Status {
	b.mu.Lock()
	defer b.mu.Unlock()
	out := make([]Status, len(b.sources))
	for i, s := range b.sources {
		out[i] = s.status
	}
	return out
}

// SetName sets the name, for a source that tells it itself.
func (s *Source) SetName(name string) {
	s.board.mu.Lock()
	defer s.board.mu.Unlock()
	s.status.Name = name
}

// Current says that the catalog follows the source, with so many instances. It reports whether that is news.
func (s *Source) Current(services int) bool {
	s.board.mu.Lock()
	defer s.board.mu.Unlock()
	s.status.Services = services
	return s.turn(true)
}

// Holds says how many instances the catalog has of the source, followed or not.
func (s *Source) Holds(services int) {
	s.board.mu.Lock()
	defer s.board.mu.Unlock()
	s.status.Services = services
}

// Behind says that the source cannot be followed, and why. It reports whether that is news.
func (s *Source) Behind(why error) bool {
	s.board.mu.Lock()
	defer s.board.mu.Unlock()
	first := s.status.Error == ""
	s.status.Error = why.Error()
	return s.turn(false) || first
}

func (s *Source) turn(current bool) bool {
	if s.status.Current == current {
		return false
	}
	s.status.Current, s.status.Since = current, time.Now()
	return true
}
